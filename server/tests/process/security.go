package process

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/disqo/disqo/server/resp/respconn"
)

// AppUser is the user of applications in docs/operate/production.md.
const AppUser = "app"

// Security is what docs/operate/production.md protects a cluster with: TLS, passwords and a cluster secret. A nil *Security stands for
// a cluster without them.
type Security struct {
	CertFile      string // self-signed, so clients also use it as their CA
	AdminPassword string // of the default user
	AppPassword   string // of AppUser

	keyFile       string
	clusterSecret string
	client        *tls.Config
}

// NewSecurity draws the secrets of one cluster. It writes a certificate for these IP addresses to dir.
func NewSecurity(dir string, ips ...string) (*Security, error) {
	s := &Security{
		CertFile: filepath.Join(dir, "server.pem"), keyFile: filepath.Join(dir, "server.key"),
		AdminPassword: rand.Text(), AppPassword: rand.Text(), clusterSecret: rand.Text() + rand.Text(),
	}
	cert, key, err := selfSigned(ips)
	if err != nil {
		return nil, fmt.Errorf("creating a certificate: %w", err)
	}
	s.client = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: ips[0]}
	s.client.RootCAs.AppendCertsFromPEM(cert)
	return s, errors.Join(os.WriteFile(s.CertFile, cert, 0o600), os.WriteFile(s.keyFile, key, 0o600))
}

// selfSigned returns a certificate and its key as PEM.
func selfSigned(ips []string) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "disqo"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	for _, ip := range ips {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(ip))
	}
	if cert, err = x509.CreateCertificate(rand.Reader, template, template, private.Public(), private); err != nil {
		return nil, nil, err
	}
	if key, err = x509.MarshalPKCS8PrivateKey(private); err != nil {
		return nil, nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), nil
}

// Flags returns the further arguments of a node that has this port for clients. The port then accepts only TLS.
func (s *Security) Flags(port int) []string {
	if s == nil {
		return nil
	}
	return []string{
		"--tls-port", strconv.Itoa(port), "--tls-cert-file", s.CertFile, "--tls-key-file", s.keyFile,
		"--requirepass", s.AdminPassword, "--cluster-secret", s.clusterSecret,
		"--user", AppUser, "on", ">" + s.AppPassword, "~*", "+@produce", "+@consume", "+@inspect", "+deljob", "+schedule", "+unschedule", "+@settings",
	}
}

// LogIn starts TLS on a new connection, and logs in as the administrator. If that fails, it closes the connection.
func (s *Security) LogIn(plain *respconn.Conn) (*respconn.Conn, error) {
	if s == nil {
		return plain, nil
	}
	c := respconn.New(tls.Client(plain.Conn, s.client), plain.Timeout)
	if _, err := c.Do("AUTH", s.AdminPassword); err != nil {
		_ = plain.Close()
		return nil, fmt.Errorf("logging in: %w", err)
	}
	return c, nil
}
