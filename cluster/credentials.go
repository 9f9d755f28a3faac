package cluster

import (
	"crypto"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"math/big"
	"time"
)

// A cluster is protected by its secret. Two keys are derived from it with HKDF (RFC 5869): the key that encrypts
// gossip, and the key of a certificate authority.
//
// Each node creates this authority again, and the result is the same on all nodes. With it, the node signs a
// certificate for itself, which it keeps only in memory. Links use TLS 1.3, and both sides show their certificate.
//
// A node can accept a second secret. So the secret can be changed on one node after the other.
const (
	gossipInfo    = "disqo gossip v1"
	authorityInfo = "disqo authority v1"
	keyBytes      = 32 // AES-256
)

// credentials are the keys and certificates made of the secrets. They are immutable.
type credentials struct {
	keys  [][]byte // of gossip; the first one encrypts, the others only decrypt. Empty: gossip is not encrypted
	links *tls.Config
}

// newCredentials makes the credentials of a secret. The node also accepts the secret also. "" stands for no secret.
func newCredentials(secret, also string) (*credentials, error) {
	a := &credentials{}
	if secret == "" {
		return a, nil
	}
	pool := x509.NewCertPool()
	var pair tls.Certificate
	for _, s := range []string{secret, also} {
		repeated := s == secret && a.keys != nil
		if s == "" || repeated {
			continue
		}
		key, err := hkdf.Key(sha256.New, []byte(s), nil, gossipInfo, keyBytes)
		if err != nil {
			return nil, err
		}
		seed, err := hkdf.Key(sha256.New, []byte(s), nil, authorityInfo, ed25519.SeedSize)
		if err != nil {
			return nil, err
		}
		signer := ed25519.NewKeyFromSeed(seed)
		authority, err := newAuthority(signer)
		if err != nil {
			return nil, err
		}
		if a.keys == nil {
			if pair, err = newCertificate(authority, signer); err != nil {
				return nil, err
			}
		}
		a.keys = append(a.keys, key)
		pool.AddCert(authority)
	}
	a.links = LinkTLS([]tls.Certificate{pair}, pool)
	return a, nil
}

// The certificates are valid for ever: the clocks of nodes may be wrong, and the certificates never leave the nodes'
// memory. They become useless when the secret changes.
var (
	certStart = time.Unix(0, 0)
	certEnd   = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC) // RFC 5280: no end
)

// newAuthority returns the certificate of the authority. It is the same on all nodes, because Ed25519 signatures are
// deterministic.
func newAuthority(signer ed25519.PrivateKey) (*x509.Certificate, error) {
	id := sha256.Sum256(signer.Public().(ed25519.PublicKey))
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: fmt.Sprintf("disqo cluster %x", id[:8])}, SubjectKeyId: id[:20],
		NotBefore: certStart, NotAfter: certEnd, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	return signCertificate(template, template, signer.Public(), signer)
}

// newCertificate returns a certificate for this node, signed by the authority.
func newCertificate(authority *x509.Certificate, signer ed25519.PrivateKey) (tls.Certificate, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	serial, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), 127))
	if err != nil {
		return tls.Certificate{}, err
	}
	template := &x509.Certificate{
		SerialNumber: serial, Subject: pkix.Name{CommonName: "disqo node"}, NotBefore: certStart, NotAfter: certEnd,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}
	leaf, err := signCertificate(template, authority, public, signer)
	if err != nil {
		return tls.Certificate{}, err
	}
	return tls.Certificate{Certificate: [][]byte{leaf.Raw}, PrivateKey: private, Leaf: leaf}, nil
}

func signCertificate(template, parent *x509.Certificate, public crypto.PublicKey, signer ed25519.PrivateKey) (*x509.Certificate, error) {
	der, err := x509.CreateCertificate(rand.Reader, template, parent, public, signer)
	if err != nil {
		return nil, err
	}
	return x509.ParseCertificate(der)
}

// LinkTLS returns a TLS configuration for both sides of a link. A node shows the certificates in own, and accepts
// each certificate that an authority of the pool has signed. Names are not checked, because nodes have none.
func LinkTLS(own []tls.Certificate, authorities *x509.CertPool) *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, Certificates: own, ClientAuth: tls.RequireAnyClientCert, SessionTicketsDisabled: true,
		InsecureSkipVerify: true, // VerifyConnection checks the certificates instead, on both sides
		VerifyConnection: func(s tls.ConnectionState) error {
			if len(s.PeerCertificates) == 0 {
				return errors.New("the other node shows no certificate")
			}
			between := x509.NewCertPool()
			for _, c := range s.PeerCertificates[1:] {
				between.AddCert(c)
			}
			_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
				Roots: authorities, Intermediates: between, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageAny},
			})
			return err
		},
	}
}
