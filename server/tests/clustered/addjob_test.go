package clustered

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// For each combination of options, the job is queued at the node that got ADDJOB, and gets the number of copies that
// the client wants.
func TestCopiesAreMade(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 4)
		for options, want := range map[string]struct{ repl, atOnce int }{
			"":                           {3, 2},
			"REPLICATE 1":                {1, 1},
			"REPLICATE 1 RETRY 0":        {1, 1},
			"REPLICATE 2":                {2, 2},
			"REPLICATE 4":                {4, 4},
			"REPLICATE 4 SYNC 1":         {4, 1},
			"REPLICATE 4 SYNC 3":         {4, 3},
			"REPLICATE 4 SYNC 4":         {4, 4},
			"SYNC 1":                     {3, 1},
			"SYNC 3":                     {3, 3},
			"ASYNC":                      {3, 1},
			"REPLICATE 4 ASYNC":          {4, 1},
			"REPLICATE 4 SYNC 1 ASYNC":   {4, 1},
			"REPLICATE 3 DELAY 100":      {3, 3},
			"REPLICATE 3 RETRY 7 TTL 99": {3, 3},
		} {
			id := s.c[0].Job("q", "b", strings.Fields(options)...)
			require.GreaterOrEqual(t, s.copies(id), want.atOnce, "%q: copies at the time of the reply", options)
			s.waitCopies(id, want.repl)
			state := "queued"
			if strings.Contains(options, "DELAY") {
				state = "active"
			}
			require.Equal(t, state, s.state(0, id), options)
			s.eventually("the first node knows that all copies are confirmed: "+options, func() bool {
				m := s.c[0].Fields("SHOW", id, "LOCAL")
				return len(m["nodes-delivered"].([]any)) >= want.repl && len(m["nodes-confirmed"].([]any)) == 0
			})
			for i, c := range s.c {
				m := c.Fields("SHOW", id, "LOCAL")
				if m == nil {
					continue
				}
				require.EqualValues(t, want.repl, m["repl"], options)
				require.Equal(t, "b", m["body"])
				require.Equal(t, "q", m["queue"])
				require.Contains(t, m["nodes-delivered"], s.ids[i], options)
				if i > 0 {
					require.Equal(t, "active", m["state"], options)
				}
			}
		}
	})
}

// CONFIG SET default-replicate and default-sync work at once.
func TestDefaultCopies(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		copies := func() int {
			id := s.c[0].Job("q", "b")
			n := s.copies(id)
			repl := s.c[0].Fields("SHOW", id, "LOCAL")["repl"].(int64)
			s.waitCopies(id, int(repl))
			return int(repl)*10 + min(n, int(repl))
		}
		require.Contains(t, []int{32, 33}, copies())
		s.c[0].ConfigSet("default-sync", "3")
		require.Equal(t, 33, copies())
		s.c[0].ConfigSet("default-replicate", "2")
		require.Equal(t, 22, copies(), "default-sync counts only up to default-replicate")
		s.c[0].ConfigSet("default-replicate", "9")
		require.Equal(t, 33, copies(), "there are three nodes")
		s.c[0].ConfigSet("default-replicate", "1")
		require.Equal(t, 11, copies())
		require.Regexp(t, `^\+D-`, s.c[0].Do("ADDJOB", "q", "b", "0", "RETRY", "0"), "RETRY 0 is allowed if one copy is the default")
		s.c[0].ConfigSet("default-replicate", "3")
		s.c[0].ConfigSet("default-sync", "1")
		require.Contains(t, []int{31, 32, 33}, copies())
		for _, name := range []string{"default-replicate", "default-sync"} {
			for _, value := range []string{"0", "65536", "x", ""} {
				require.Regexp(t, "^-ERR Invalid argument", s.c[0].Do("CONFIG", "SET", name, value))
			}
		}
		require.Equal(t, "*2\r\n$12\r\ndefault-sync\r\n$1\r\n1\r\n", s.c[0].Do("CONFIG", "GET", "default-sync"))
	})
}

// ADDJOB with REPLICATE r and SYNC s returns when s nodes have the job, even if the others cannot be reached. They get
// their copies later.
func TestSyncDoesNotWaitForTheRest(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := clusterWithoutRule(t, 4)
		s.isolate(2)
		s.isolate(3)
		var ids []string
		for range 8 {
			ids = append(ids, s.c[0].Job("q", "b", "REPLICATE", "4", "SYNC", "2"))
		}
		for _, id := range ids {
			require.Equal(t, 2, s.copies(id))
			require.Equal(t, "queued", s.state(0, id), "it can be delivered before all copies exist")
		}
		s.reconnect(2)
		s.reconnect(3)
		for _, id := range ids {
			s.eventually("four copies", func() bool { return s.copies(id) == 4 })
		}
	})
}

// If fewer nodes than SYNC have the job in time, ADDJOB returns an error with the missing nodes, and no copy remains.
func TestSyncTimesOut(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.isolate(2)
		start := time.Now()
		reply := s.c[0].Do("ADDJOB", "q", "b", "2000", "REPLICATE", "3")
		took := time.Since(start)
		require.Equal(t, "-NOREPL Timeout reached before replicating to the requested number of nodes: copies on 2, no answer from "+s.ids[2]+"\r\n", reply)
		require.InDelta(t, 2*time.Second, took, float64(atOnce))
		s.c[0].GetNone("q")
		s.c[1].GetNone("q")
		s.reconnect(2)
		servertest.Whole(t, s.c...)
		s.waitEmpty()
		for i := range s.c {
			s.c[i].GetNone("q")
		}
	})
}

// A node whose queue is paused takes no copies. Another node takes them. If there is none, ADDJOB fails at once.
func TestPausedReplicaRefuses(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 4)
		s.c[1].Do("PAUSE", "q", "in", "LOCAL")
		for range 10 {
			id := s.c[0].Job("q", "b", "REPLICATE", "3")
			require.Empty(t, s.state(1, id))
			require.Equal(t, 3, s.copies(id))
		}
		require.Regexp(t, noSpace, s.c[0].Do("ADDJOB", "q", "b", "0", "REPLICATE", "4"))
		require.Equal(t, "+none\r\n", s.c[1].Do("PAUSE", "q", "none", "LOCAL"))
		id := s.c[0].Job("q", "late", "REPLICATE", "4")
		require.Equal(t, 4, s.copies(id), "the node is asked again after the pause")
	})
}

// PAUSE with bcast changes the queue on all nodes.
func TestPauseBroadcast(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3, "--profile", "disque")
		for _, pause := range []string{"all", "in", "out", "none"} {
			want := servertest.Decode(t, s.c[0].Do("PAUSE", "q", pause, "bcast"))
			require.Equal(t, pause, want)
			for _, c := range s.c {
				s.eventually(pause, func() bool { return servertest.Decode(t, c.Do("PAUSE", "q", "state")) == pause })
			}
			switch pause {
			case "all", "in":
				require.Equal(t, "-PAUSED Queue paused in input, try later\r\n", s.c[2].Do("ADDJOB", "q", "b", "0"))
			case "none":
				s.c[2].Job("q", "b", "REPLICATE", "3")
				require.Equal(t, "b", s.c[1].GetOne("q").Body)
			}
		}
		require.Equal(t, "in", servertest.Decode(t, s.c[0].Do("PAUSE", "q", "in")))
		require.Equal(t, "none", servertest.Decode(t, s.c[1].Do("PAUSE", "q", "state")), "without bcast only one node has the pause")
	})
}

// If a node does not confirm its copy within 50 ms, another node gets one.
func TestOneNodeMore(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 5)
		for _, c := range s.c {
			c.ConfigSet("cluster-node-timeout", "600000") // the replies must come although no node has failed
		}
		s.isolate(1)
		s.isolate(2)
		for range 10 {
			start := time.Now()
			id := s.c[0].Job("q", "b", "REPLICATE", "3")
			require.Less(t, time.Since(start), time.Second, "the pauses before it asks further nodes double from 50 ms")
			require.Equal(t, 3, s.copies(id))
			require.Empty(t, s.state(1, id)+s.state(2, id))
		}
	})
}
