package sim

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/unit"
)

// Producers at all nodes replace the jobs of a few keys, while workers finish, fail and abandon them. First the cluster is healthy, and
// then its nodes fail one at a time. These checks have their own cluster, and no exemptions.

const (
	latestCheck      = "latest runs"      // after REPLACE, the latest confirmed job runs, whatever fails
	predecessorCheck = "predecessor ends" // a healthy cluster does not deliver a replaced job again

	editQueue   = "edits"
	editsTime   = 12 * second // of the healthy part
	editFaults  = 3
	editedKeys  = 3           // at a time; each part has others, so that its last edits stay the last
	deliveryLag = 100         // from the start of a lease until the worker has the job
	editsDrain  = 20 * second // after the last back-off

	longestBackoff = 330 * second // by default, with its jitter
)

var editDelays = []string{"", "", "DELAY 1", "DELAY 2 MAXDELAY 3"}

// editProbe has the cluster of these checks, and what its clients have seen.
type editProbe struct {
	*side
	counter *sim // counts the checks
	draws   *rand.Rand
	limited bool // the leader serves the queue
	healthy bool
	ending  bool // the workers finish all jobs
	edits   []*edit
	log     []string // the faults
}

// edit is an ADDJOB REPLACE. Its body is its index in editProbe.edits.
type edit struct {
	key             string
	sentAt, endedAt unit.Millis // it takes effect between these times
	confirmed       bool
	done            bool // a worker has finished its job
}

func (s *sim) probeReplace() {
	r := rand.New(rand.NewPCG(s.o.Seed, 61))
	e := &editProbe{side: newSide(s.o, r, 3+r.IntN(3)), counter: s, draws: r, limited: r.IntN(4) == 0, healthy: true}
	defer e.reportTo(s)
	e.profile.logs = defaultLogs
	e.chooseRule(r.IntN(2) == 0)
	e.startNodes()
	e.advance(firstRound)
	if e.limited {
		e.drawNode().askAndWait("QSET " + editQueue + " GROUPACTIVE 1")
		e.advance(e.now + second)
	}
	for range 1 + r.IntN(4) {
		e.work()
	}
	e.editUntil(0, e.now+editsTime)
	e.advance(e.now + 5*second)
	e.healthy = false
	for part := 1; part <= editFaults; part++ {
		op := drawFrom(r, []Op{opKill, opPowerLoss, opFreeze, opStop, opPartition, opBrokenLink})
		step := Step{At: e.now + 2*second, Op: op, Node: r.IntN(len(e.procs)), For: unit.Millis(r.Int64N(2 * nodeTimeout)), Arg: r.Uint64() &^ 1}
		e.editUntil(part, step.At)
		e.log = append(e.log, step.String())
		e.faults.do(&step, e.procs[step.Node])
		e.editUntil(part, e.now+unit.Millis(r.Int64N(drawFrom(r, []int64{10, second, nodeTimeout}))))
		e.advance(max(e.now, step.At+step.For) + second)
		e.waitForLinks()
	}
	e.checkLatest()
}

// editUntil sends edits in bursts, and returns right after the last one.
func (e *editProbe) editUntil(part int, end unit.Millis) {
	r := e.draws
	for {
		e.edit(fmt.Sprintf("key%d-%d", part, r.IntN(editedKeys)))
		pause := unit.Millis(r.Int64N(drawFrom(r, []int64{3, 30, 600})))
		if e.now+pause >= end {
			return
		}
		e.advance(e.now + pause)
	}
}

func (e *editProbe) edit(key string) {
	r := e.draws
	p := e.drawRunning()
	ed := &edit{key: key, sentAt: e.now, endedAt: math.MaxInt64}
	options := drawFrom(r, editDelays) + " " + drawFrom(r, []string{"", "", "REPLICATE 2", "REPLICATE 3", "MAXTRIES 1"})
	command := fmt.Sprintf("ADDJOB %s %d 1000 RETRY 2 GROUP %s UNIQUE %[3]s REPLACE %s", editQueue, len(e.edits), key, options)
	e.edits = append(e.edits, ed)
	healthy := e.healthy
	p.ask(func(reply string) {
		ed.confirmed = !isError(reply)
		if ed.confirmed || !e.limited { // a leader that has not answered may still run it
			ed.endedAt = e.now
		}
		if healthy && !ed.confirmed {
			e.failAfterEvent("answered", nil, "node %d answers %q with %s", p.num, command, reply)
		}
	}, strings.Fields(command)...)
}

func (e *editProbe) drawRunning() *proc {
	return drawFrom(e.draws, slices.DeleteFunc(slices.Clone(e.procs), func(p *proc) bool { return !p.alive }))
}

// work begins a worker, which gets each job at another node.
func (e *editProbe) work() {
	r := e.draws
	const wait = 500
	e.drawRunning().ask(func(reply string) {
		if words := wordsIn(reply); !isError(reply) && reply != "nil" {
			ed := e.editOf(words[2])
			e.checkDelivery(ed)
			e.in(unit.Millis(r.Int64N(drawFrom(r, []int64{5, 800}))), func() { e.finish(ed, words[1]+":"+words[4]) })
		}
	}, "GETJOB", "TIMEOUT", fmt.Sprint(wait), "WITHTOKEN", "FROM", editQueue)
	e.in(wait, e.work)
}

func (e *editProbe) editOf(body string) *edit {
	var i int
	_, _ = fmt.Sscan(body, &i) // edit has written it
	return e.edits[i]
}

func (e *editProbe) finish(ed *edit, delivery string) {
	command := "ACKJOB %s"
	if !e.ending {
		command = drawFrom(e.draws, []string{command, command, "NACK %s", "NACK %s DELAY 1", "NACK %s FREE", "BURY %s", "WORKING %s"})
	}
	ed.done = ed.done || strings.HasPrefix(command, "ACKJOB")
	e.drawRunning().ask(nil, strings.Fields(fmt.Sprintf(command, delivery))...)
}

// checkDelivery checks that a healthy cluster delivers no job after the confirmation of a later one with its key.
func (e *editProbe) checkDelivery(ed *edit) {
	if !e.healthy {
		return
	}
	i := slices.IndexFunc(e.edits, func(later *edit) bool {
		return later.key == ed.key && later.confirmed && later.sentAt > ed.endedAt && later.endedAt < e.now-deliveryLag
	})
	if e.counter.violates(predecessorCheck, nil, i >= 0) {
		e.failAfterEvent(predecessorCheck, nil, "edit %d is delivered, but %d has replaced it at %d ms", slices.Index(e.edits, ed), i, e.edits[i].endedAt)
	}
}

// checkLatest lets the workers finish all jobs, also the dead ones. Then each confirmed edit must be done, or one that may be later.
func (e *editProbe) checkLatest() {
	e.ending = true
	isCovered := func(ed *edit) bool {
		return !ed.confirmed || slices.ContainsFunc(e.edits, func(other *edit) bool { return other.key == ed.key && other.done && other.endedAt >= ed.sentAt })
	}
	isOpen := func(ed *edit) bool { return !isCovered(ed) }
	began := e.now
	for end := e.now + editsDrain; e.now < end && slices.ContainsFunc(e.edits, isOpen); e.advance(e.now + second) {
		e.drawRunning().ask(nil, "KICK", editQueue, "COUNT", "100", "CLUSTER")
		if slices.ContainsFunc(e.procs, (*proc).awaitsBackoff) {
			end = min(e.now, began+longestBackoff) + editsDrain
		}
	}
	for i, ed := range e.edits {
		if e.counter.violates(latestCheck, nil, isOpen(ed)) {
			e.fail(latestCheck, nil, "neither edit %d of %s has run, nor a later one; the faults were %q", i, ed.key, e.log)
		}
	}
}
