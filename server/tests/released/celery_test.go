//go:build integration

package released

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// Celery's chains, retries and failures work whether the workers or the nodes are upgraded first.
func TestCeleryDuringAnUpgrade(t *testing.T) {
	t.Parallel()
	const transcript = `plain: first 0, first 1, fails 0, fails 1, fails 2
ordered: first 0, first 1, fails 0, fails 1, fails 2
full: fails 0, fails 1, fails 2
`
	old := releasedBinary(t)
	current := servertest.Binary(t)
	for _, tc := range []struct {
		name, packages string
		brokers        []string
	}{
		{"old package", releasedSources(t), []string{current}},
		{"old broker", checkout, []string{old}},
		{"mixed cluster", checkout, []string{current, old}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			n := startCluster(t, withoutLog, tc.brokers...)[0]
			c := n.dial(t)
			require.Equal(t, "+OK\r\n", c.Do("QSET", "ordered", "ORDERED"))
			require.Equal(t, "+OK\r\n", c.Do("QSET", "full", "MAXJOBS", "1"))
			require.Equal(t, transcript, interpret(t, "/usr/bin/python3", tc.packages, "testdata/frameworks/celery_app.py", n.Addr))
		})
	}
}
