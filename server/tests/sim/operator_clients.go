package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file has the clients of the operator's cluster, and checks their data.

const (
	jobsPerState = 3
	lasting      = "TTL 90000 RETRY 9000" // no time ends during the checks
	firstPushed  = "a b c d e f"
	sendPeriod   = 2 * second // at most
)

// backlogQueues have jobs in each state, and no consumers. The second one is served by the leader.
var backlogQueues = []string{"backlog", "limited"}

// operatorData is what the clients were promised.
type operatorData struct {
	open     []jobid.ID // all jobs that have not ended
	arrivals []jobid.ID // those that were added during the changes
	elements []string
	leased   []string    // ids
	finished []string    // ids
	keyed    []*question // each ADDJOB whose key must stay taken
	waiting  []*question // consumers without a timeout
	pending  []*question // all other commands, until they are answered
	bodies   int
	paused   bool // the clients send nothing
}

// question is a command on its own connection.
type question struct {
	*conn
	command string
	sentAt  unit.Millis
	pushed  int    // how many elements were confirmed by then
	answer  string // "" until it arrives
}

func (q *question) isOver() bool { return q.answer != "" || q.ended() }

func (q *question) String() string {
	return fmt.Sprintf("node %d replies %q to %s, sent at %d ms", q.p.num, q.answer, q.command, q.sentAt)
}

// complaint is empty if the command has succeeded.
func (q *question) complaint() string {
	if q.answer == "" || isError(q.answer) {
		return q.String()
	}
	return ""
}

// begin sends a command that may wait for ever. confirmed gets the reply unless it is an error, and may be nil.
func (t *operator) begin(p *proc, command string, confirmed func(reply string)) *question {
	q := &question{conn: p.connect(), command: command, sentAt: t.now, pushed: len(t.data.elements)}
	q.onReply = func(reply string) {
		q.answer = reply
		q.hangUp()
		if confirmed != nil && !isError(reply) {
			confirmed(reply)
		}
	}
	q.send(command)
	return q
}

// send sends a command that must be answered within clientTimeout, whatever happens to other nodes.
func (t *operator) send(p *proc, command string, confirmed func(reply string)) *question {
	q := t.begin(p, command, confirmed)
	t.data.pending = append(slices.DeleteFunc(t.data.pending, (*question).isOver), q)
	t.in(clientTimeout, func() { t.require(replyCheck, q.isOver(), "%v", q) })
	return q
}

func (t *operator) await(q *question) *question {
	t.require(replyCheck, t.waitUntil(clientTimeout, q.isOver), "%v", q)
	return q
}

// mismatch sends a command, and returns a complaint unless it gets the wanted reply.
func (t *operator) mismatch(p *proc, command, want string) string {
	if q := t.await(t.send(p, command, nil)); q.answer != want {
		return fmt.Sprintf("%v, and not %q", q, want)
	}
	return ""
}

// insist sends a command to random nodes until it succeeds.
func (t *operator) insist(command string) (q *question) {
	t.eventually(workCheck, changeTime, func() string {
		q = t.await(t.send(t.drawRunning(), command, nil))
		return q.complaint()
	})
	return q
}

func (t *operator) newBody() string {
	t.data.bodies++
	return fmt.Sprint("v", t.data.bodies)
}

// addKeyed adds a job whose key and result outlast it.
func (t *operator) addKeyed(queue, options string) (id string) {
	d := &t.data
	q := t.insist(fmt.Sprintf("ADDJOB %s job 0 %s KEEP 9000 UNIQUE %s FOR 9000 %s", queue, lasting, t.newBody(), options))
	d.open = append(d.open, idsIn(q.answer)...)
	d.keyed = append(d.keyed, q)
	return q.answer
}

// fill adds the data that must survive all changes.
func (t *operator) fill() {
	t.insist("QSET limited ACTIVE 20")
	t.insist("RPUSH list " + firstPushed)
	t.advance(t.now + newsTime)
	for _, queue := range backlogQueues {
		for range jobsPerState {
			copies := drawFrom(t.draws, []string{"", "REPLICATE 3"})
			t.insist("BURY " + t.addKeyed(queue, copies))
			t.addKeyed(queue, copies+" DELAY 9000")
			t.addKeyed(queue, copies)
		}
	}
	t.takeLeases()
	t.finishLeases()
	t.takeLeases()
}

func (t *operator) takeLeases() {
	for range jobsPerState {
		t.data.leased = append(t.data.leased, t.addKeyed("leases", ""))
		t.insist("GETJOB FROM leases")
	}
	t.advance(t.now + newsTime)
}

func (t *operator) finishLeases() {
	d := &t.data
	for _, id := range d.leased {
		t.insist("ACKJOB " + id + " RESULT of-" + id)
		d.open = slices.DeleteFunc(d.open, func(open jobid.ID) bool { return open.String() == id })
	}
	d.finished = append(d.finished, d.leased...)
	d.leased = nil
}

func (t *operator) keepSending() {
	t.sendAny()
	t.in(unit.Millis(t.draws.Int64N(sendPeriod)), t.keepSending)
}

// sendAny sends a command with the timeout 0 to any node.
func (t *operator) sendAny() {
	p := drawFrom(t.draws, t.members)
	if t.data.paused || !p.runs() || p.stopping {
		return
	}
	if t.draws.IntN(3) == 0 {
		t.push(p)
		return
	}
	t.add(p, drawFrom(t.draws, []string{"", "SYNC 2", "REPLICATE 3", "UNIQUE " + t.newBody()}))
}

func (t *operator) addPlain(p *proc) *question { return t.add(p, "") }

func (t *operator) add(p *proc, options string) *question {
	d := &t.data
	return t.send(p, "ADDJOB arrivals job 0 "+lasting+" "+options, func(reply string) {
		if t.endsAlone(p) {
			return
		}
		d.open = append(d.open, idsIn(reply)...)
		d.arrivals = append(d.arrivals, idsIn(reply)...)
	})
}

// endsAlone reports whether the operator is about to destroy a node to which no other one responds. Without the majority rule, such a node
// confirms a job without a second copy.
func (t *operator) endsAlone(p *proc) bool {
	return !slices.Contains(t.members, p) && !p.needsMajority() && p.node.Peers.View().Responsive().Empty()
}

func (t *operator) push(p *proc) *question {
	body := t.newBody()
	return t.send(p, "RPUSH list "+body, func(string) { t.data.elements = append(t.data.elements, body) })
}

// block adds a consumer that waits during all further changes.
func (t *operator) block() {
	d := &t.data
	format := drawFrom(t.draws, []string{"GETJOB FROM empty%d", "BLPOP empty%d 0"})
	d.waiting = append(d.waiting, t.begin(t.drawRunning(), fmt.Sprintf(format, len(d.waiting)), nil))
}

// quiesce stops the clients and the fault, and waits until all data has its copies.
func (t *operator) quiesce() {
	t.data.paused = true
	t.endOutage()
	for _, q := range slices.Clone(t.data.pending) {
		t.await(q)
	}
	t.advance(t.now + newsTime)
	t.awaitSafety()
}

// describeJobs returns a line for each unfinished job of a node, in the queues whose names have a prefix.
func (p *proc) describeJobs(prefix string) (text string) {
	p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
		if strings.HasPrefix(j.Queue, prefix) && j.State != model.Finished {
			var holders []int
			for _, id := range p.node.Peers.Names(j.Holders) {
				holders = append(holders, p.s.procByID(peers.ParseID(id)).num)
			}
			text += fmt.Sprintf("\nnode %d: %v in %s is %v, holders %v", p.num, j.ID, j.Queue, j.State, holders)
		}
		return true
	})
	return text
}

// checkSpareCopies checks that the loss of any one node would lose no job.
func (t *operator) checkSpareCopies() {
	for _, id := range t.data.open {
		copies := 0
		for _, p := range t.members {
			if p.hasLive(id) {
				copies++
			}
		}
		t.require(safeCheck, copies > 1, "CLUSTER CANSTOP passes while %v has %d copies", id, copies)
	}
}

// checkData checks with the commands of clients that everything is still there.
func (t *operator) checkData() {
	d := &t.data
	expect := func(command, want string) {
		complaint := t.mismatch(t.drawRunning(), command, want)
		t.require(keptCheck, complaint == "", "%s", complaint)
	}
	t.checkList()
	for _, q := range d.keyed {
		expect(q.command, q.answer)
	}
	for _, id := range d.finished {
		expect("WAITJOB "+id+" 2000 WITHRESULT", "[done of-"+id+"]")
	}
	for _, queue := range backlogQueues {
		t.checkStates(queue, map[string]int{"len": jobsPerState, "delayed": jobsPerState, "dead": jobsPerState})
	}
	t.checkStates("leases", map[string]int{"active": len(d.leased)})
	for _, id := range d.leased {
		expect("WORKING "+id, "9000")
	}
	t.checkArrivals()
	for i, q := range d.waiting {
		add := "RPUSH empty%d element"
		if strings.HasPrefix(q.command, "GETJOB") {
			add = "ADDJOB empty%d job 0"
		}
		t.insist(fmt.Sprintf(add, i))
		t.await(q)
	}
}

// checkList checks that the list has each element once, and that none has overtaken those from before the changes.
func (t *operator) checkList() {
	q := t.insist("LRANGE list 0 -1")
	first := strings.Fields(firstPushed)
	got := wordsIn(q.answer)
	t.require(keptCheck, slices.Equal(first, got[:min(len(got), len(first))]), "%v, which should begin with %s", q, first)
	for i, body := range t.data.elements {
		at := slices.Index(got, body)
		if at < 0 && i >= q.pushed { // its push may have run after the read
			continue
		}
		t.require(keptCheck, at >= 0 && !slices.Contains(got[at+1:], body), "%v, which should have %s once", q, body)
	}
}

// checkStates checks that each job of a queue is counted once, in its state.
func (t *operator) checkStates(queue string, want map[string]int) {
	t.eventually(keptCheck, settleTime, func() string {
		var stat reply
		q := t.send(t.drawRunning(), "QSTAT "+queue+" CLUSTER", nil)
		q.onBytes = func(b []byte) { stat, _ = parseReply(b) }
		t.await(q)
		for _, state := range []string{"len", "active", "delayed", "dead"} {
			if got := stat.field(state); got != fmt.Sprint(want[state]) {
				complaint := fmt.Sprintf("QSTAT %s CLUSTER at node %d has %s %q, and not %d", queue, q.p.num, state, got, want[state])
				for _, p := range t.members {
					complaint += p.describeJobs(queue)
				}
				return complaint
			}
		}
		return ""
	})
}

// checkArrivals checks that consumers get each job that was confirmed during the changes.
func (t *operator) checkArrivals() {
	missing := t.data.arrivals
	t.eventually(keptCheck, settleTime, func() string {
		for _, p := range t.members {
			got := idsIn(t.await(t.send(p, "GETJOB NOHANG COUNT 1000 FROM arrivals", nil)).answer)
			missing = slices.DeleteFunc(missing, func(id jobid.ID) bool { return slices.Contains(got, id) })
		}
		if len(missing) > 0 {
			return fmt.Sprint("no consumer gets ", missing)
		}
		return ""
	})
}
