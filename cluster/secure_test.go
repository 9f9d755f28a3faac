package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// busOf returns the address of a node's bus.
func busOf(n *testNode) string {
	return netip.AddrPortFrom(loopback(1), uint16(n.BusPort())).String()
}

func secret(s, also string) func(*Options) {
	return func(o *Options) {
		o.Secret = s
		o.AlsoSecret = also
	}
}

// All credentials are derived from the secret, and are the same on all nodes.
func TestCredentials(t *testing.T) {
	t.Parallel()
	a, err := newCredentials("s3cret", "")
	require.NoError(t, err)
	b, err := newCredentials("s3cret", "")
	require.NoError(t, err)
	require.Equal(t, a.keys, b.keys)
	require.Len(t, a.keys[0], 32)
	require.NotEqual(t, a.links.Certificates[0].Certificate, b.links.Certificates[0].Certificate, "each node has its own")
	both, err := newCredentials("s3cret", "other")
	require.NoError(t, err)
	require.Len(t, both.keys, 2)
	require.Equal(t, a.keys[0], both.keys[0])
	same, err := newCredentials("s3cret", "s3cret")
	require.NoError(t, err)
	require.Len(t, same.keys, 1)
	none, err := newCredentials("", "other")
	require.NoError(t, err)
	require.Nil(t, none.links)
	for _, text := range []string{"s3cret", string(a.keys[0])} {
		require.NotContains(t, string(a.links.Certificates[0].Certificate[0]), text)
	}
}

// Without the secret, no link to a node can be opened.
func TestLinksWithoutTheSecret(t *testing.T) {
	t.Parallel()
	a := startNode(t, secret("s3cret", ""))
	guess, err := newCredentials("guess", "")
	require.NoError(t, err)
	ours, err := newCredentials("s3cret", "")
	require.NoError(t, err)
	other, _ := newCredentials("mallory", "")
	noCert := ours.links.Clone()
	noCert.Certificates = nil
	old := ours.links.Clone()
	old.MinVersion = tls.VersionTLS12
	old.MaxVersion = tls.VersionTLS12
	for name, config := range map[string]*tls.Config{
		"another secret": guess.links, "no certificate": noCert, "an old TLS": old,
		"a certificate of another authority": {InsecureSkipVerify: true, Certificates: other.links.Certificates},
	} {
		nc, err := tls.Dial("tcp", busOf(a), config)
		if err == nil {
			_, err = nc.Read(make([]byte, 1))
		}
		require.Error(t, err, name)
		require.NotContains(t, err.Error(), "timeout", name)
	}
	plain, err := net.Dial("tcp", busOf(a))
	require.NoError(t, err)
	defer plain.Close()
	_, err = io.WriteString(plain, "Dear job")
	require.NoError(t, err)
	require.NoError(t, plain.SetReadDeadline(time.Now().Add(testWait)))
	said, _ := io.ReadAll(plain) // until the node closes the connection
	require.Empty(t, said)
	eventually(t, "they are counted", func() bool { return a.Refused() >= 4 })
	require.Empty(t, a.links, "no link was made of any")
	require.Equal(t, 1, a.log.count("another cluster-secret tried"), "it is logged once a minute")
	eventually(t, "it is logged", func() bool { return a.log.count("without the cluster-secret tried") == 1 })

	nc, err := tls.Dial("tcp", busOf(a), ours.links)
	require.NoError(t, err)
	defer nc.Close()
	_, err = io.WriteString(nc, "D")
	require.NoError(t, err)
	link := <-a.links
	defer link.Close()
	first := make([]byte, 1)
	_, err = io.ReadFull(link, first)
	require.NoError(t, err)
	require.Equal(t, "D", string(first), "who has the secret is let in")
}

// After any change of the secrets, gossip has exactly their keys.
func TestRetiredSecretsLeaveNoKey(t *testing.T) {
	t.Parallel()
	n := startNode(t, secret("a", "b"))
	pairs := [][2]string{{"a", ""}, {"a", "b"}, {"b", "a"}, {"b", "c"}, {"c", ""}, {"c", "d"}, {"d", "d"}}
	for _, from := range pairs {
		for _, to := range pairs {
			require.NoError(t, n.SetSecrets(from[0], from[1]))
			require.NoError(t, n.SetSecrets(to[0], to[1]))
			want, err := newCredentials(to[0], to[1])
			require.NoError(t, err)
			require.Equal(t, want.keys, n.keyring.GetKeys(), "from %q to %q", from, to)
		}
	}
}

// LinkTLS accepts certificates that an authority has signed, and no others.
func TestLinkTLSVerifies(t *testing.T) {
	t.Parallel()
	a, err := newCredentials("a", "")
	require.NoError(t, err)
	err = a.links.VerifyConnection(tls.ConnectionState{})
	require.ErrorContains(t, err, "no certificate")
	leaf, err := x509.ParseCertificate(a.links.Certificates[0].Certificate[0])
	require.NoError(t, err)
	require.NoError(t, a.links.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}))
	b, err := newCredentials("b", "")
	require.NoError(t, err)
	require.Error(t, b.links.VerifyConnection(tls.ConnectionState{PeerCertificates: []*x509.Certificate{leaf}}))
}

// A peer that is killed during its handshake is not blamed for its secret.
func TestInterruptedHandshakes(t *testing.T) {
	t.Parallel()
	reset := &net.OpError{Op: "read", Err: os.NewSyscallError("read", syscall.ECONNRESET)}
	require.True(t, isInterrupted(reset))
	require.True(t, isInterrupted(io.ErrUnexpectedEOF))
	require.False(t, isInterrupted(&net.OpError{Op: "remote error", Err: tls.AlertError(42)}))
}
