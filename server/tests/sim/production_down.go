package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// While one node is down, a cluster answers as a single node does. This is the comparison of production.go, in
// which one node after another stops or is killed between two rounds, and returns before a later one.

const (
	nodeDownCheck = "node down" // a cluster replies as a single node does while one node is down

	nodeDownRounds = 9
	downTime       = 3 * second // from the end of a round until a node stops or starts; the next round begins much later
)

// nodeDownChanges leaves out the jobs with one copy, because commands about those are rightly incomplete; see probeSilentNode. It also leaves out
// MAXTRIES: a lease that outlives its node is no failed try, whereas the single node never stops.
var nodeDownChanges = slices.Concat([]form{
	{30, "ADDJOB $plain $body 0 RETRY 5|25 TTL,63? PRIORITY,1|KEEP,1000|KEEP,1000?"},
	{6, "ADDJOB $plain $body 0 RETRY 25 DELAY,4|DELAY,24|BACKOFF,5,6"},
}, slices.DeleteFunc(slices.Clone(productionChanges), func(f form) bool { return strings.HasPrefix(f.command, "ADDJOB") }))

// compareWithNodeDown runs that comparison. It has its own nodes.
func (s *sim) compareWithNodeDown() {
	rng := rand.New(rand.NewPCG(s.o.Seed, 67))
	m := production{newComparison(s, rng)}
	m.cluster = m.newSide(3 + rng.IntN(4))
	m.cluster.profile.logs = defaultLogs
	m.check = nodeDownCheck
	m.one.losesLeases = true
	m.cluster.losesLeases = true
	defer m.end()
	m.begin()
	var down *proc
	at := unit.Millis(firstRound)
	for round := range nodeDownRounds {
		at = m.awaitBackoffs(at)
		m.runStrictRound(at, nodeDownChanges)
		m.compareAtOnce(m.clients[0], strings.Fields("JSCAN 0 BUSYLOOP STATE FINISHED"))
		m.advance(at + downTime)
		if down != nil {
			m.bringBack(down)
			down = nil
		} else if round < nodeDownRounds-2 {
			down = m.takeDown()
		}
		at += roundPeriod
	}
}

// takeDown stops or kills a node, and moves its clients to others.
func (m production) takeDown() *proc {
	s := m.cluster
	p := drawFrom(m.rng, s.procs)
	others := slices.DeleteFunc(slices.Clone(s.procs), func(other *proc) bool { return other == p })
	for i, c := range m.clients {
		if c.cluster.p != p {
			continue
		}
		database := argv{"SELECT", strconv.Itoa(int(c.cluster.client.Database.Load()))}
		m.hangUp(c)
		m.clients[i] = m.connectTo(drawFrom(m.rng, others), c.user)
		m.compareAtOnce(m.clients[i], database)
	}
	step := Step{At: s.now, Op: drawFrom(m.rng, []Op{opStop, opKill}), Node: p.num, For: 60 * minute}
	m.log = append(m.log, step.String())
	s.faults.do(&step, p)
	return p
}

func (m production) bringBack(p *proc) {
	m.log = append(m.log, fmt.Sprintf("node %d starts", p.num))
	m.cluster.faults.restart(p)
}
