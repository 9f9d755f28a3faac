// Package netnstest runs a test in a network namespace of its own. There it may listen on all interfaces and name
// outside addresses, because no packet can leave. Such a test needs the build tag integration.
package netnstest

import (
	"os"
	"os/exec"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Address is the only address of the namespace besides the loopback addresses.
const Address = "198.51.100.1"

const (
	insideEnv = "DISQO_TEST_IN_NETNS"
	setUp     = `PATH=$PATH:/usr/sbin:/sbin; ip link set lo up && ip address add ` + Address + `/32 dev lo && exec "$@"`
)

// Delegate runs the calling top-level test in a new process with its own network, and returns true. The caller must
// then return. In that process it returns false. Without namespaces, the test is skipped, or fails if DISQO_CI is set.
func Delegate(t *testing.T) bool {
	t.Helper()
	if os.Getenv(insideEnv) == t.Name() {
		return false
	}
	if out, err := isolated(t, "true").CombinedOutput(); err != nil {
		giveUp := t.Skipf
		if os.Getenv("DISQO_CI") != "" {
			giveUp = t.Fatalf
		}
		giveUp("this test needs unshare, ip and the permission to create a network namespace: %v: %s", err, out)
	}
	self, err := os.Executable()
	require.NoError(t, err)
	out, err := isolated(t, self, "-test.v", "-test.timeout=10m", "-test.run=^"+regexp.QuoteMeta(t.Name())+"$").CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Contains(t, string(out), "--- PASS: "+t.Name()+" ")
	return true
}

func isolated(t *testing.T, command ...string) *exec.Cmd {
	args := []string{"--net"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	args = append(args, "sh", "-c", setUp, "sh")
	cmd := exec.CommandContext(t.Context(), "unshare", append(args, command...)...)
	cmd.Env = append(os.Environ(), insideEnv+"="+t.Name())
	return cmd
}
