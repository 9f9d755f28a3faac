package sentinel_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestEventsAboutNodes(t *testing.T) {
	t.Parallel()
	old, others := startCluster(t)
	c := servertest.Dial(t, others[0].sentinel)
	require.Contains(t, c.Do("PSUBSCRIBE", "*"), ":1\r\n")
	words := strings.NewReplacer(":", " ").Replace
	await := func(channel, subject string, master node) {
		t.Helper()
		want := bulks("pmessage", "*", channel, subject+" @ mymaster "+words(master.Addr))
		servertest.Until(t, want, waitTimeout, func() bool { return c.Raw() == want })
	}

	joiner := servertest.Exec(t, "--sentinel-port", "any")
	data := joiner.Dial(t)
	subject := "sentinel " + servertest.Decode(t, data.Do("CLUSTER", "MYID")).(string) + " 127.0.0.1 " + data.Info("server", "sentinel_port")
	servertest.JoinAt(t, old.Addr, others[0].Addr, others[1].Addr, joiner.Addr)
	await("+sentinel", subject, old)
	joiner.Kill(t)
	await("+sdown", subject, old)

	require.Equal(t, okReply, old.data.Do("CLUSTER", "LEAVING", "yes"))
	await("+slave", "slave "+old.Addr+" "+words(old.Addr), agreedLeader(t, others))
}

func TestHandshakeOfRueidis(t *testing.T) {
	t.Parallel()
	_, addr := start(t)
	c := servertest.Dial(t, addr)
	require.Contains(t, c.Do("HELLO", "3"), "sentinel")
	for _, option := range []string{"TRACKING ON OPTIN", "NO-TOUCH ON", "NO-EVICT ON"} {
		require.Equal(t, okReply, c.Do(strings.Fields("CLIENT "+option)...))
	}
}
