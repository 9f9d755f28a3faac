package clustered

import (
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

func TestForget(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		c := s.c[0]
		require.Equal(t, "-ERR Invalid node identifier\r\n", c.Do("CLUSTER", "FORGET", "x"))
		require.Equal(t, "-ERR Unknown node "+strings.Repeat("a", 40)+"\r\n", c.Do("CLUSTER", "FORGET", strings.Repeat("a", 40)))
		require.Equal(t, "-ERR I tried hard but I can't forget myself...\r\n", c.Do("CLUSTER", "FORGET", s.ids[0]))
		id := c.Job("q", "b", "REPLICATE", "3")
		s.nodes[2].Stop(t)
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", id))
		for _, c := range s.c[:2] {
			require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "FORGET", s.ids[2]))
			require.Len(t, c.Rows(), 2)
		}
		for _, c := range s.c[:2] {
			servertest.Until(t, "acknowledgements do not wait for a forgotten node", servertest.Timeout, func() bool { return c.InfoNumber("registered_jobs") == 0 })
			require.Equal(t, "2", c.ClusterInfo("cluster_size"))
		}
		id = c.Job("q", "b")
		require.EqualValues(t, 2, c.Fields("SHOW", id, "LOCAL")["repl"])
	})
}

// A node that was forgotten belongs to the cluster again after CLUSTER MEET.
func TestForgetAndMeet(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		for i, c := range s.c {
			c.Send(string(servertest.Command("CLUSTER", "FORGET", s.ids[1-i])) + string(servertest.Command("ADDJOB", "q", "b", "0")))
			require.Equal(t, "+OK\r\n", c.Raw())
			id := strings.Trim(c.Raw(), "+\r\n")
			require.EqualValues(t, 1, c.Fields("SHOW", id, "LOCAL")["repl"], "FORGET works before its reply")
		}
		require.Len(t, s.c[0].Rows(), 1)
		s.c[0].Meet(s.c[1])
		servertest.Whole(t, s.c...)
		require.Equal(t, 2, s.copies(s.c[0].Job("q", "b", "REPLICATE", "2")))
	})
}

// One CLUSTER MEET brings a node back for all nodes that have forgotten it.
func TestForgottenByAllAndMet(t *testing.T) {
	t.Parallel()
	for name, at := range map[string]int{"at one of them": 0, "at the forgotten node": 2} {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			s := cluster(t, 3)
			for _, c := range s.c[:2] {
				require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "FORGET", s.ids[2]))
			}
			servertest.Whole(t, s.c[:2]...)
			s.c[at].Meet(s.c[2-at])
			servertest.Whole(t, s.c...)
			for _, c := range s.c {
				require.Equal(t, 3, s.copies(c.Job("q", "b", "REPLICATE", "3")))
			}
		})
	}
}

// CLUSTER RESET deletes all jobs of a node and removes it from the cluster. With HARD it also gets a new ID.
func TestReset(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"", "SOFT", "HARD"} {
		servertest.RunVirtual(t, kind, func(t *testing.T) {
			s := cluster(t, 3)
			id := s.c[1].Job("q", "b", "REPLICATE", "3")
			servertest.Replied(t, "-ERR syntax error...", s.c[0].Do("CLUSTER", "RESET", "x"))
			require.Equal(t, "+OK\r\n", s.c[0].Do(strings.Fields("CLUSTER RESET "+kind)...))
			require.Len(t, s.c[0].Rows(), 1)
			require.Zero(t, s.c[0].InfoNumber("registered_jobs"))
			servertest.Whole(t, s.c[1], s.c[2])
			if kind == "HARD" {
				require.NotEqual(t, s.ids[0], s.c[0].Self().ID)
			} else {
				require.Equal(t, s.ids[0], s.c[0].Self().ID)
			}
			s.c[0].GetNone("q")
			require.Equal(t, id, s.c[2].GetOne("q").ID, "the other nodes keep their copies")
			require.Equal(t, ":1\r\n", s.c[2].Do("ACKJOB", id))
			s.waitEmpty()
			s.c[2].Meet(s.c[0])
			servertest.Whole(t, s.c...)
			for _, c := range s.c {
				require.Equal(t, 3, s.copies(c.Job("q", "b", "REPLICATE", "3")))
			}
		})
	}
}

func TestMeetByName(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		a := servertest.Start(t).Dial(t)
		named := servertest.Start(t)
		servertest.Network(t).Name("broker.example", named.IP())
		b := named.Dial(t)
		r := b.Self()
		require.Equal(t, "-ERR Invalid TCP port specified: x\r\n", a.Do("CLUSTER", "MEET", "broker.example", "x"))
		require.Equal(t, "-ERR Invalid node address specified: 127.0.0:7711\r\n", a.Do("CLUSTER", "MEET", "127.0.0", "7711"))
		require.Equal(t, "-ERR Invalid node address specified: broker.example:0\r\n", a.Do("CLUSTER", "MEET", "broker.example", "0"))
		require.Equal(t, "-ERR Invalid node address specified: broker.example:55536\r\n", a.Do("CLUSTER", "MEET", "broker.example", "55536"))
		require.Equal(t, "+OK\r\n", a.Do("CLUSTER", "MEET", "broker.example", r.Port, r.Bus))
		servertest.Whole(t, a, b)
		require.Equal(t, "+OK\r\n", a.Do("CLUSTER", "MEET", "no.such.name.invalid", "7711"), "the node tries it later, and logs the failure")
	})
}

// The other node is stopped, so that the MEETs stay in progress.
func TestHelloDuringMeet(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 2)
		c := s.c[0]
		member := s.c[1].Self()
		require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "cluster-node-timeout", "600000"))
		s.nodes[1].Stop(t)
		listed := func() (ids []string) {
			for _, node := range servertest.Decode(t, c.Do("HELLO")).([]any)[2:] {
				ids = append(ids, node.([]any)[0].(string))
			}
			return ids
		}

		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "MEET", member.Host, member.Port, member.Bus))
		require.Len(t, c.Rows(), 3, "CLUSTER NODES shows the MEET")
		require.Equal(t, s.ids, listed(), "a member has only its real ID")

		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "MEET", member.Host, "1", member.Bus))
		require.Len(t, listed(), 3, "a new address is listed, as in Disque")
	})
}

// Nodes behind a port mapping show and save the addresses at which the others reach them.
func TestPortMapping(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		var nodes []*servertest.Server
		var fronts []netip.AddrPort
		for i := range 3 {
			front := netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, byte(100 + i)}), uint16(20000+i))
			n := servertest.Start(t, "--advertise-addr", front.Addr().String(), "--advertise-bus-port", fmt.Sprint(front.Port()))
			servertest.Network(t).Forward(front, netip.AddrPortFrom(n.IP(), 17711))
			nodes = append(nodes, n)
			fronts = append(fronts, front)
		}
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		for _, c := range s.c {
			require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"))
			dir := servertest.Decode(t, c.Do("CONFIG", "GET", "dir")).([]any)[1].(string)
			text, err := os.ReadFile(filepath.Join(dir, "nodes.conf"))
			require.NoError(t, err)
			for _, r := range c.Rows() {
				at := fronts[slices.Index(s.ids, r.ID)].String()
				require.Equal(t, at, net.JoinHostPort(r.Host, r.Bus))
				require.Contains(t, string(text), r.ID+" "+r.Host+":"+r.Port+"@"+r.Bus+" ")
			}
		}
		require.Equal(t, 3, s.copies(s.c[0].Job("q", "b", "REPLICATE", "3")))
	})
}

// With the directive join, nodes find the cluster.
func TestJoinDirective(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		a := servertest.Start(t)
		servertest.Network(t).Name("broker.example", a.IP())
		at := a.Dial(t).Self()
		join := "broker.example:" + at.Port + "@" + at.Bus
		b := servertest.Start(t, "--join", join)
		c := servertest.Start(t, "--join", join)
		servertest.Whole(t, a.Dial(t), b.Dial(t), c.Dial(t))
	})
}

// After a restart at another address, a node is still the same node. It finds the others, and they find it.
func TestRestartElsewhere(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		dir := t.TempDir()
		nodes := []*servertest.Server{servertest.Start(t, "--dir", dir, "--appendonly", "yes"), servertest.Start(t), servertest.Start(t)}
		servertest.Join(t, nodes...)
		s := connect(t, nodes)
		require.Equal(t, "+OK\r\n", s.c[0].Do("CLUSTER", "SAVECONFIG"))
		text, err := os.ReadFile(filepath.Join(dir, "nodes.conf"))
		require.NoError(t, err)
		for _, id := range s.ids {
			require.Contains(t, string(text), id)
		}
		id := s.c[0].Job("q", "b", "REPLICATE", "3")
		was := s.nodes[0].Addr
		nodes[0].Stop(t)
		nodes[0] = servertest.Start(t, "--dir", dir, "--appendonly", "yes")
		require.NotEqual(t, was, nodes[0].Addr)
		s2 := connect(t, nodes)
		servertest.Whole(t, s2.c...)
		require.Equal(t, s.ids, s2.ids)
		require.Equal(t, 3, s2.copies(id))
		s2.eventually("the other nodes know the new address", func() bool {
			return slices.ContainsFunc(s2.c[1].Rows(), func(r servertest.Row) bool {
				return r.ID == s.ids[0] && net.JoinHostPort(r.Host, r.Port) == nodes[0].Addr
			})
		})
		require.Equal(t, ":1\r\n", s2.c[1].Do("ACKJOB", id))
		s2.waitEmpty()
	})
}

// CLUSTER SAVECONFIG returns an error if it cannot write the file.
func TestSaveConfigFails(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		dir := filepath.Join(t.TempDir(), "dir")
		require.NoError(t, os.Mkdir(dir, 0o755))
		c := servertest.Start(t, "--dir", dir, "--appendonly", "no").Dial(t)
		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"))
		require.NoError(t, os.Rename(dir, dir+" moved"))
		require.Regexp(t, "^-ERR error saving the cluster node config: .*no such file or directory\r\n$", c.Do("CLUSTER", "SAVECONFIG"))
	})
}

// If CLUSTER RESET ends a waiting ADDJOB, the copies of its job are deleted.
func TestResetTakesBackWhatWaits(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.isolate(2)
		c := s.nodes[0].Dial(t)
		c.Send(string(servertest.Command("ADDJOB", "q", "b", "0", "REPLICATE", "3")))
		id := s.waitingJob(0)
		s.eventually("a copy", func() bool { return s.state(1, id) == "active" })
		require.Equal(t, "+OK\r\n", s.c[0].Do("CLUSTER", "RESET", "SOFT"))
		require.Equal(t, jobRemoved, c.Raw())
		s.eventually("the copy is deleted", func() bool { return s.copies(id) == 0 })
	})
}

// A node that is killed before it has saved its peers in nodes.conf joins the cluster again after its restart, because
// the others know it.
func TestKilledSoonAfterItWasMet(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		s := cluster(t, 3)
		s.nodes[2].Kill(t)
		require.NoError(t, os.WriteFile(filepath.Join(s.nodes[2].Dir, "nodes.conf"), confWithoutPeers(t, s.nodes[2].Dir), 0o644))
		time.Sleep(2500 * time.Millisecond) // for 2 s after a node joins, gossip is more frequent
		s.restart(2)
		servertest.Until(t, "the node takes copies", 5*time.Second, func() bool {
			return s.c[2].Linked(2) && s.c[0].Do("ADDJOB", "q", "b", "100", "REPLICATE", "3")[0] == '+'
		})
	})
}

// confWithoutPeers returns a nodes.conf without the other nodes, as a new node has it.
func confWithoutPeers(t *testing.T, dir string) []byte {
	text, err := os.ReadFile(filepath.Join(dir, "nodes.conf"))
	require.NoError(t, err)
	var b []byte
	for line := range strings.Lines(string(text)) {
		if !strings.Contains(line, "noflags") {
			b = append(b, line...)
		}
	}
	return b
}
