package sim

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

// withThreeNodes runs a test on a cluster without faults.
func withThreeNodes(t *testing.T, test func(s *sim, leader, follower *proc)) {
	s := newSim(Options{Seed: 1, Nodes: 3})
	defer s.endCoroutines()
	s.wholeBrokers = true
	s.profile.loss = 0
	s.profile.misdelivered = 0
	s.recoverPanics(func() {
		for range s.o.Nodes {
			s.addNode()
		}
		s.gossip()
		s.advance(settleTime)
		s.procs[0].askAndWait("RPUSH log x")
		i := slices.IndexFunc(s.procs, func(p *proc) bool { return p.broker.Node.Leader.Leads() })
		test(s, s.procs[i], s.procs[(i+1)%3])
	})
	require.Nil(t, s.failure)
}

// A pipeline gets the replies that its commands get one by one. If they are independent, it takes a few round trips of virtual time.
func TestPipelinesWaitTogether(t *testing.T) {
	t.Parallel()
	ids := regexp.MustCompile(`D-[^] ]+`)
	for mix, together := range map[string]bool{
		"RPUSH log x, EXPIRE log 600, LTRIM log -3 -1, LLEN log":  true,
		"RPUSH log x y z, LPOP log, BLPOP log 1, LSET log -1 w":   true,
		"RPUSH log x, LMOVE log other LEFT RIGHT, LREM other 1 x": true,
		"MULTI, RPUSH log x, LTRIM log -3 -1, EXEC, PING":         true,
		"RPUSH log x, PUBLISH news x, NONSENSE, ECHO y":           true,
		"RPUSH log x, ADDJOB mail x 0, LLEN log":                  true,
		"MULTI, ADDJOB mail x 0, EXEC, PING, QLEN other LOCAL":    true,
		"MULTI, RPUSH log x, PUBLISH news x, EXEC":                true,
		"ADDJOB mail x 0, QLEN mail":                              false,
		"RPUSH log x, ADDJOB mail x 0, LLEN mail":                 false,
		"RPUSH log x, ADDJOB log y 0, RPOP log":                   false,
	} {
		commands := slices.Repeat(strings.Split(mix, ", "), 40)
		run := func(atLeader bool, depth int) (replies string, took unit.Millis) {
			withThreeNodes(t, func(s *sim, leader, p *proc) {
				if atLeader {
					p = leader
				}
				cn := p.connect()
				began := s.now
				cn.send(commands[:depth]...)
				cn.onReply = func(string) {
					took = s.now - began
					if depth < len(commands) {
						cn.send(commands[depth])
						depth++
					}
				}
				require.True(t, s.waitUntil(minute, func() bool { return len(cn.replies) == len(commands) }), mix)
				replies = ids.ReplaceAllString(strings.Join(cn.replies, " "), "id")
			})
			return replies, took
		}
		for _, atLeader := range []bool{true, false} {
			want, oneByOne := run(atLeader, 1)
			got, took := run(atLeader, len(commands))
			require.Equal(t, want, got, "%s; at the leader: %v", mix, atLeader)
			if together {
				require.Less(t, took, oneByOne/4, "%s; at the leader: %v", mix, atLeader)
			}
		}
	}
}
