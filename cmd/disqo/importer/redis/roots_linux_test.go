package redis

import (
	"crypto/x509"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/crypto/x509roots/fallback/bundle"
)

func TestRootsOnASystemWithoutAny(t *testing.T) {
	t.Setenv("SSL_CERT_FILE", os.DevNull)
	t.Setenv("SSL_CERT_DIR", t.TempDir())
	useBuiltInRoots()
	trusted := 0
	for root := range bundle.Roots() {
		cert, err := x509.ParseCertificate(root.Certificate)
		require.NoError(t, err)
		if _, err := cert.Verify(x509.VerifyOptions{CurrentTime: cert.NotBefore}); err == nil {
			trusted++
		}
	}
	require.Greater(t, trusted, 50)
}
