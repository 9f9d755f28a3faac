package top

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// sampleOf connects to a broker and takes one sample.
func sampleOf(t *testing.T, addr string) *sample {
	t.Helper()
	b := &broker{options: &options{Addr: addr}}
	defer b.drop()
	s, err := b.sample(t.Context())
	require.NoError(t, err)
	return s
}

func TestSampleOfABroker(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	hostile := "\x1b]0;\xff\r\n"
	c.Job(hostile, "x")
	c.Job("mail", "a")
	c.Job("mail", "b")
	c.Job("mail", "later", "DELAY", "100")
	require.Equal(t, "+OK\r\n", c.Do("CLIENT", "SETNAME", "x"))
	require.Contains(t, c.Do("GETJOB", "FROM", "mail"), "mail")
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "mail", "out"))

	got := sampleOf(t, s.Addr)
	require.False(t, got.more)
	queues := make(map[string]queue)
	for _, q := range got.queues {
		queues[q.name] = q
	}
	require.Len(t, queues, 2)
	require.Equal(t, queue{name: hostile, bytes: queues[hostile].bytes, length: 1, in: 1, pause: "none"}, queues[hostile])
	require.Equal(t, queue{name: "mail", bytes: queues["mail"].bytes, length: 1, in: 2, out: 1, active: 1, delayed: 1, pause: "out", waitsFor: "pause"}, queues["mail"])
	require.Equal(t, "0.0.0", got.info["disqo_version"])
	require.EqualValues(t, 2, got.number("connected_clients"))
	require.EqualValues(t, 2, got.number("jobs_queued"))
	for _, key := range []string{"uptime_in_seconds", "blocked_clients", "used_memory", "maxmemory", "memory_level", "aof_state", "aof_rewrite_in_progress",
		"aof_last_write_status", "instantaneous_ops_per_sec", "jobs_active", "jobs_delayed", "jobs_dead", "jobs_wait_repl", "registered_queues"} {
		require.Contains(t, got.info, key, "INFO has what is shown")
	}
	require.Len(t, got.nodes, 1)
	require.True(t, got.nodes[0].self)
}

// A sample has only some of the queues if there are many. more is then true.
func TestSampleIsBounded(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	c := s.Dial(t)
	add := func(from, to int) {
		var pipeline strings.Builder
		for i := from; i < to; i++ {
			pipeline.Write(servertest.Command("ADDJOB", fmt.Sprint("q", i), "x", "0"))
		}
		c.Send(pipeline.String())
		for range to - from {
			c.Raw()
		}
	}
	add(0, queuesMax)
	got := sampleOf(t, s.Addr)
	require.Len(t, got.queues, queuesMax)
	require.False(t, got.more)
	add(queuesMax, queuesMax+500)
	got = sampleOf(t, s.Addr)
	require.Len(t, got.queues, queuesMax)
	require.True(t, got.more)
	require.Equal(t, "1500", got.info["registered_queues"])

	add(queuesMax+400, queuesMax+500)
	require.Eventually(t, func() bool {
		return len(slices.DeleteFunc(sampleOf(t, s.Addr).queues, func(q queue) bool { return q.length < 2 })) == 100
	}, time.Minute, 200*time.Millisecond, "the longest queues are among them")
}

func TestSampleOfACluster(t *testing.T) {
	t.Parallel()
	nodes := servertest.Cluster(t, 3)
	servertest.Until(t, "round trips are known", 30*time.Second, func() bool {
		got := sampleOf(t, nodes[0].Addr)
		require.Len(t, got.nodes, 3)
		for _, n := range got.nodes[1:] {
			require.True(t, n.linked)
			require.Equal(t, stateOK, strings.TrimSuffix(n.state, ",leader"))
			require.True(t, n.fine())
			if n.roundTrip == 0 {
				return false
			}
		}
		return got.nodes[0].self
	})
}

func TestNodes(t *testing.T) {
	t.Parallel()
	info := map[string]string{"peer0": "id=" + idB + ",address=x,rtt_usec=1500,outbox=3", "peer1": "nonsense", "peers": "="}
	got := parseNodes(idB+" 10.0.0.2:7711 noflags,leader 0 1 connected\n"+
		idC+" :0 handshake,noaddr 0 0 disconnected\nnonsense\n"+
		idA+" 10.0.0.1:7711@9 myself,leaving 0 0 connected\n", info)
	require.Equal(t, []node{
		{id: idA, addr: "10.0.0.1:7711@9", state: "myself,leaving", self: true, linked: true},
		{id: idC, addr: ":0", state: "handshake,noaddr"},
		{id: idB, addr: "10.0.0.2:7711", state: "ok,leader", linked: true, roundTrip: 1500 * time.Microsecond},
	}, got)
}

// If another kind of server replies, sample returns an error.
func TestSampleOfSomethingElse(t *testing.T) {
	t.Parallel()
	for _, answer := range []string{":1\r\n", "*0\r\n", "$-1\r\n"} {
		l, b := silentServer(t)
		go func() {
			if nc, err := l.Accept(); err == nil {
				_, _ = io.WriteString(nc, answer)
			}
		}()
		_, err := b.sample(t.Context())
		require.ErrorIs(t, err, errShape)
	}
}
