package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A node is away while jobs in each state get new bodies, and others end with a result. It returns to a slow repair, and the operator
// asks CLUSTER CANSTOP from that moment on. The check has its own cluster, and no exemptions.

const (
	outdatedCheck = "latest copies" // when CLUSTER CANSTOP passes, each copy that it counts has the latest confirmed body, or the result

	savedSize   = 2000 // bytes of a new body or a result
	renewalRate = 2000 // bytes per second, so that the copies are outdated for longer than anything else keeps the stop check waiting
	absences    = 2
)

// absentee has the cluster of that check.
type absentee struct {
	*operator
	bodies   map[jobid.ID]string // the latest confirmed ones
	jobs     []jobid.ID          // the keys of bodies
	finished []jobid.ID
}

// probeOutdated runs that check. It has its own nodes.
func (s *sim) probeOutdated() {
	r := rand.New(rand.NewPCG(s.o.Seed, 134))
	t := &absentee{operator: &operator{side: newSide(s.o, r, 2+r.IntN(3)), counter: s, draws: r}, bodies: map[jobid.ID]string{}}
	defer t.reportTo(s)
	t.profile.logs = drawFrom(r, []logging{syncedLogs, defaultLogs})
	t.startNodes()
	t.members = slices.Clone(t.procs)
	t.advance(firstRound)
	t.insist("QSET limited0 ACTIVE 20")
	t.insist("QSET limited1 ACTIVE 20")
	t.advance(t.now + newsTime)
	for round := range absences {
		t.missChanges(round)
	}
}

// missChanges lets one node miss changes, and checks the copies as soon as the stop check passes.
func (t *absentee) missChanges(round int) {
	queue := fmt.Sprint(drawFrom(t.draws, []string{"plain", "limited"}), round)
	away := t.drawMember()
	others := without(t.members, away)
	worker := drawFrom(t.draws, others)
	changes := []func(*proc, jobid.ID, string){t.sleep, t.requeue, t.saveStep, t.bury, t.finish}
	leases := t.lease(worker, queue, 2*len(changes))
	t.awaitSafety()

	comeBack := t.takeAway(away)
	t.advance(t.now + workTime)
	for i, l := range leases {
		changes[i%len(changes)](worker, l.id, l.withToken)
	}
	t.advance(t.now + syncedTime)
	if t.draws.IntN(3) == 0 {
		t.note("node %d restarts", worker.num)
		t.faults.kill(worker, never)
		t.faults.restart(worker)
		t.pause()
	}
	comeBack()
	for _, p := range t.members {
		p.node.Recovery.SetRepair(time.Minute, renewalRate)
	}
	if t.draws.IntN(4) == 0 {
		t.note("node %d is full", away.num)
		setMaxMemory([]*proc{away}, 1)
		t.awaitLatest(2 * nodeTimeout)
		setMaxMemory([]*proc{away}, 0)
	}
	complaint := t.awaitLatest(changeTime)
	t.require(progressCheck, complaint == "", "%s", complaint)
	for _, p := range t.members {
		p.node.Recovery.SetRepair(time.Minute, 20<<20)
	}
}

// takenJob is a job that a worker has.
type takenJob struct {
	id        jobid.ID
	withToken string
}

// lease adds jobs, and lets a worker take them.
func (t *absentee) lease(worker *proc, queue string, jobs int) (leases []takenJob) {
	for range jobs {
		t.insistAt(worker, "ADDJOB "+queue+" old 0 KEEP 9000 "+lasting)
		words := wordsIn(t.insistAt(worker, "GETJOB WITHTOKEN FROM "+queue))
		leases = append(leases, takenJob{idsIn(words[1])[0], words[1] + ":" + words[4]})
	}
	return leases
}

// insistAt sends a command to a node until it succeeds, and returns the reply.
func (t *absentee) insistAt(p *proc, command string) (reply string) {
	t.eventually(workCheck, changeTime, func() string {
		q := t.await(t.send(p, command, nil))
		reply = q.answer
		return q.complaint()
	})
	return reply
}

// takeAway begins the absence of a node, and returns the function that ends it.
func (t *absentee) takeAway(p *proc) (comeBack func()) {
	op := drawFrom(t.draws, []Op{opFreeze, opPartition, opKill})
	t.note("fault: %s, node %d", opNames[op], p.num)
	switch op {
	case opFreeze:
		t.faults.freeze(p, never)
		return func() { t.faults.unfreeze(p) }
	case opPartition:
		return t.net.separate([]*proc{p}, without(t.procs, p))
	}
	t.faults.kill(p, never)
	return func() { t.faults.restart(p) }
}

// changeBody sends a command that ends with a new body.
func (t *absentee) changeBody(p *proc, id jobid.ID, command string) {
	body := t.newBody() + strings.Repeat("s", savedSize)
	t.insistAt(p, command+" BODY "+body)
	t.jobs = append(t.jobs, id)
	t.bodies[id] = body
}

func (t *absentee) sleep(p *proc, id jobid.ID, lease string) {
	t.changeBody(p, id, "NACK "+lease+" FREE DELAY 9000")
}

func (t *absentee) requeue(p *proc, id jobid.ID, lease string) {
	t.changeBody(p, id, "NACK "+lease+" FREE")
}

func (t *absentee) saveStep(p *proc, id jobid.ID, lease string) {
	t.changeBody(p, id, "WORKING "+lease)
}

func (t *absentee) bury(p *proc, id jobid.ID, lease string) {
	t.saveStep(p, id, lease)
	t.insistAt(p, "BURY "+lease)
}

func (t *absentee) finish(p *proc, id jobid.ID, lease string) {
	t.insistAt(p, "ACKJOB "+lease+" RESULT "+strings.Repeat("r", savedSize))
	t.finished = append(t.finished, id)
}

// awaitLatest asks any node for the stop check until it passes, and then checks the copies. It returns the last refusal if the time ends first.
// The pauses begin with a millisecond, because the first moments after a return are the riskiest.
func (t *absentee) awaitLatest(within unit.Millis) (complaint string) {
	until := t.now + within
	for pause := unit.Millis(1); t.now < until; pause = min(pause+5, pollTime) {
		complaint = t.mismatch(t.drawRunning(), "CLUSTER CANSTOP", "OK")
		if complaint == "" {
			t.checkLatest()
			break
		}
		t.advance(t.now + pause)
	}
	return complaint
}

// checkLatest checks that each job has all its copies without the outdated ones, and that no node still has a finished job.
func (t *absentee) checkLatest() {
	for _, id := range t.jobs {
		var latest []int
		for _, p := range t.members {
			p.getUnfinished(&id, func(v *model.Job) {
				if string(v.Body) == t.bodies[id] {
					latest = append(latest, p.num)
				}
			})
		}
		enough := len(latest) >= min(defaultCopies, len(t.members))
		t.require(outdatedCheck, enough, "CLUSTER CANSTOP passes while only the nodes %v have the latest body of %v", latest, id)
	}
	for _, id := range t.finished {
		for _, p := range t.members {
			t.require(outdatedCheck, !p.hasLive(id), "CLUSTER CANSTOP passes while node %d lacks the result of %v", p.num, id)
		}
	}
}
