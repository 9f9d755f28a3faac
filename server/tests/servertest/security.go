package servertest

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
)

// Secure returns TLS, passwords and a cluster secret for brokers at 127.0.0.1. Give its Flags to each, and set Process.Security.
func Secure(t testing.TB) *process.Security {
	t.Helper()
	security, err := process.NewSecurity(t.TempDir(), "127.0.0.1")
	require.NoError(t, err)
	return security
}

// SecureIfAsked is Secure if the environment variable DISQO_TEST_SECURE is set. Otherwise it returns nil.
func SecureIfAsked(t testing.TB) *process.Security {
	t.Helper()
	if os.Getenv("DISQO_TEST_SECURE") == "" {
		return nil
	}
	return Secure(t)
}
