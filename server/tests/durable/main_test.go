//go:build integration

package durable

import (
	"os"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// TestMain ignores DISQO_TEST_POLICY, because the tests in this package choose the policy of their logs.
func TestMain(m *testing.M) {
	_ = os.Unsetenv("DISQO_TEST_POLICY")
	servertest.MainParallel(m, 8)
}
