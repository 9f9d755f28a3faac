package sim

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// This file is model.go for the clients of tubes. Between some rounds the cluster loses its leader, and the single node loses nothing. Their
// replies must still be the same. So jobs keep their numbers, states, order and counters, and connections their reservations and waits.

const (
	tubeCheck         = "one tube"      // a cluster answers beanstalkd's clients as a single node does
	tubeFailoverCheck = "tube failover" // the same after the first loss of a leader

	tubeRounds      = 6
	tubeRoundPeriod = 40 * second
	tubeRoundSteps  = 40
	tubeTwins       = 4
	lossWindow      = 15 * second // after a round, the leader ends within this time
)

// tubeSeconds are the leases, delays and pauses. They end between two rounds, and far from those of another length.
var tubeSeconds = []int{10, 65, 1000}

// A request that delays a job ends its pipeline. A copy knows the end of a delay only to within the latency of its link, so a new leader
// may swap two that end together.
var delaysJob = regexp.MustCompile(`^(put|release \w+) \d+ [1-9]`)

// These parts of statistics depend on the moment, or count what one process has done.
var unstableStats = regexp.MustCompile(`^OK \d+| (age|time-left|pause-time-left|total-jobs|cmd-[a-z-]+): \d+`)

// tubeComparison calls each job by its body, because its number differs between the two systems.
type tubeComparison struct {
	*comparison
	check string
	twins []*tubeTwin
}

// tubeTwin is a client of both systems.
type tubeTwin struct {
	tubeProgram
	one, cluster *tubeConn
}

// compareTubes runs the comparison of the seed. It has its own nodes.
func (s *sim) compareTubes() {
	m := &tubeComparison{comparison: newComparison(s, rand.New(rand.NewPCG(s.o.Seed, 31))), check: tubeCheck}
	defer m.end()
	if s.hasDefaultTTL() {
		m.one.clients.declare("*", defaultTTL)
		m.cluster.clients.declare("*", defaultTTL)
	}
	m.start()
	for round := range unit.Millis(tubeRounds) {
		m.advance(firstRound + round*tubeRoundPeriod)
		m.runRound()
		if round%3 == 1 {
			m.loseLeader()
		}
	}
	m.advance(firstRound + tubeRounds*tubeRoundPeriod)
	m.compareOrder()
}

func (m *tubeComparison) runRound() {
	for len(m.twins) < tubeTwins {
		m.twins = append(m.twins, m.connect(nil))
	}
	m.compareAllJobs()
	for range tubeRoundSteps {
		i := m.rng.IntN(len(m.twins))
		c := m.twins[i]
		if m.rng.IntN(20) == 0 {
			m.hangUp(c)
			m.twins[i] = m.connect(nil)
			continue
		}
		pipeline := []string{c.draw(m.jobs)}
		if m.rng.IntN(2) == 0 && !delaysJob.MatchString(pipeline[0]) {
			pipeline = append(pipeline, c.draw(m.jobs))
		}
		m.compare(c, pipeline...)
	}
}

// connect returns a new client, at any node but one, which may be nil.
func (m *tubeComparison) connect(avoid *proc) *tubeTwin {
	open := slices.DeleteFunc(slices.Clone(m.cluster.procs), func(p *proc) bool { return p == avoid || !p.alive })
	c := &tubeTwin{one: m.one.procs[0].connectToTubes(), cluster: drawFrom(m.rng, open).connectToTubes()}
	c.tubeProgram = tubeProgram{rng: m.rng, seconds: tubeSeconds, newBody: func() string {
		m.words++
		return fmt.Sprint("job", m.words)
	}}
	m.compare(c, c.greeting()...)
	return c
}

func (m *tubeComparison) hangUp(c *tubeTwin) {
	m.note(c.cluster.p, "a client hangs up")
	c.one.hangUp()
	c.cluster.hangUp()
	m.advance(m.cluster.now + spreadTime)
}

// loseLeader kills or stops the leader while a client of another node waits. It returns before the next round, or after it.
func (m *tubeComparison) loseLeader() {
	s := m.cluster
	leader := s.checkOneLeader(s.procs, 0)
	for i, c := range m.twins {
		if c.cluster.p == leader {
			m.hangUp(c)
			m.twins[i] = m.connect(leader)
		}
	}
	waiter := m.connect(leader)
	producer := m.connect(leader)
	m.compare(waiter, "watch idle", "ignore "+tubes[0], "ignore "+tubes[1], "ignore "+tubes[2])
	waiter.one.send("reserve")
	waiter.cluster.send("reserve")
	m.advance(s.now + spreadTime + unit.Millis(m.rng.Int64N(2)*m.rng.Int64N(lossWindow)))

	m.check = tubeFailoverCheck
	if down := drawFrom(m.rng, []unit.Millis{second, tubeRoundPeriod + 5*second}); m.rng.IntN(2) == 0 {
		m.note(leader, fmt.Sprintf("is killed for %d ms", down))
		s.faults.kill(leader, down)
	} else {
		m.note(leader, fmt.Sprintf("stops for %d ms", down))
		s.faults.stop(leader, down, leader.start)
	}
	m.advance(s.now + leader.killTime())
	body := producer.newBody()
	m.compare(producer, "use idle", fmt.Sprintf("put 0 0 10 %d\r\n%s", len(body), body))
	m.compareReplies(waiter, "reserve")
	m.compare(waiter, "delete "+body)
	m.hangUp(waiter)
	m.hangUp(producer)
}

// compareAllJobs compares each job, and the totals of each tube.
func (m *tubeComparison) compareAllJobs() {
	var requests []string
	for _, job := range m.jobs {
		requests = append(requests, "stats-job "+job)
	}
	for _, tube := range tubes {
		requests = append(requests, "use "+tube, "peek-ready", "peek-delayed", "peek-buried", "stats-tube "+tube)
	}
	m.compare(drawFrom(m.rng, m.twins), requests...)
}

// compareOrder deletes the jobs of each tube and state, from the first to the last.
func (m *tubeComparison) compareOrder() {
	c := drawFrom(m.rng, m.twins)
	for _, tube := range tubes {
		m.compare(c, "use "+tube)
		for _, peek := range []string{"peek-ready", "peek-delayed", "peek-buried"} {
			for first := m.compare(c, peek); first != "NOT_FOUND"; {
				first = m.compare(c, "delete "+strings.Fields(first)[1], peek)
			}
		}
	}
}

// compare sends a pipeline to both systems, and returns the last reply.
func (m *tubeComparison) compare(c *tubeTwin, requests ...string) string {
	for _, request := range requests {
		c.one.send(replaceWords(request, m.one.ids))
		c.cluster.send(replaceWords(request, m.cluster.ids))
	}
	return m.compareReplies(c, requests...)
}

// compareReplies checks that a cluster and a single node reply alike to requests that were sent.
func (m *tubeComparison) compareReplies(c *tubeTwin, requests ...string) string {
	want := m.replies(m.one, c.one, requests)
	got := m.replies(m.cluster, c.cluster, requests)
	for i, request := range requests {
		m.note(c.cluster.p, fmt.Sprintf("%q: %s", request, want[i]))
		if m.s.violates(m.check, nil, got[i] != want[i]) {
			m.s.fail(m.check, nil, "node %d of %d replies to %q\n\t%s\nbut a single node replies\n\t%s\nThe requests, with the replies of that node:\n%s",
				c.cluster.p.num, len(m.cluster.procs), request, got[i], want[i], strings.Join(m.log, "\n"))
		}
		c.noteReply(want[i])
		if job, ok := strings.CutPrefix(want[i], "INSERTED "); ok {
			m.jobs = append(m.jobs, job)
		}
	}
	m.advance(max(m.one.now, m.cluster.now) + spreadTime)
	return want[len(want)-1]
}

// replies waits for the replies of one system, and returns the part that must be the same in both.
func (m *tubeComparison) replies(of *side, c *tubeConn, requests []string) []string {
	replies := c.await(m.check, requests...)
	for i, reply := range replies {
		if number, ok := strings.CutPrefix(reply, "INSERTED "); ok {
			_, body, _ := strings.Cut(requests[i], crlf)
			of.names[number] = body
			of.ids[body] = number
		}
		replies[i] = replaceWords(unstableStats.ReplaceAllString(reply, ""), of.names)
	}
	return replies
}

func (m *tubeComparison) note(p *proc, what string) {
	m.log = append(m.log, fmt.Sprintf("%9.3f s  node %d: %s", float64(m.cluster.now)/second, p.num, what))
}

func replaceWords(text string, with map[string]string) string {
	words := strings.Split(text, " ")
	for i, word := range words {
		if other, ok := with[word]; ok {
			words[i] = other
		}
	}
	return strings.Join(words, " ")
}
