package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A limited user has jobs in every state, in queues with defaults and a quota. Then nodes fail, one at a time. While one is gone, and
// after its return, every node must give that user the same exact answers. These checks have their own cluster, and no exemptions.

const (
	countsCheck = "counts by state" // all nodes count each job in its state, while one node is gone and after its return

	tenantDefaults = "TTL 5000 RETRY 900 MAXTRIES 5 BACKOFF 800 800 KEEP 1000" // none of these times ends during the checks

	tenantFaults = 2
	totalsTime   = 3 * second // by which totals and quotas may lag
)

// tenantProbe has the cluster and the queues of these checks.
type tenantProbe struct {
	*side
	counter  *sim // counts the checks
	draws    *rand.Rand
	database int
	away     *proc // nil if all nodes run
	queues   []*tenantQueue
	foreign  string   // the id of a job that the user may not access
	log      []string // the faults, and the commands that have changed something
}

// tenantQueue is what the user knows about a queue.
type tenantQueue struct {
	name                              string
	isList                            bool
	queued, scheduled, retrying, dead int
	leased, finished                  []string // ids
}

func (s *sim) probeTenant() {
	r := rand.New(rand.NewPCG(s.o.Seed, 51))
	t := &tenantProbe{side: newSide(s.o, r, 3+r.IntN(3)), counter: s, draws: r, database: r.IntN(2)}
	defer t.reportTo(s)
	t.startNodes()
	t.advance(firstRound)
	t.foreign = t.drawNode().askAndWait("ADDJOB b:plain foreign 0")[0]
	t.fill(&tenantQueue{name: "a:plain"}, "")
	t.fill(&tenantQueue{name: "a:limited"}, "ACTIVE 20")
	t.fill(&tenantQueue{name: "a:list", isList: true}, "")
	t.checkAll()
	for range tenantFaults {
		back := t.loseNode()
		t.checkAll()
		for _, q := range t.queues {
			t.finish(q)
		}
		t.advance(max(t.now, back))
		t.waitForLinks()
		t.away = nil
		t.log = append(t.log, "the node is back")
		t.advance(t.now + recoveryTime)
		t.checkAll()
	}
}

// fill gives a queue its settings, and as many jobs as its quota allows.
func (t *tenantProbe) fill(q *tenantQueue, settings string) {
	r := t.draws
	q.scheduled = r.IntN(3)
	q.retrying = 1 + r.IntN(3)
	q.dead = r.IntN(3)
	taken := q.retrying + q.dead + tenantFaults + 2
	waiting := 1 + r.IntN(3)
	t.change(fmt.Sprintf("QSET %s %s %s MAXJOBS %d", q.name, tenantDefaults, settings, taken+waiting+q.scheduled))
	t.advance(t.now + newsTime)
	for range taken + waiting {
		t.change(q.add())
	}
	for range q.scheduled {
		t.change("ADDJOB " + q.name + " later 0 DELAY 1000")
	}
	for i := range taken {
		switch id := t.change("GETJOB FROM " + q.name).parts[0].parts[1].text; {
		case i < q.retrying:
			t.change("NACK " + id)
		case i < q.retrying+q.dead:
			t.change("BURY " + id)
		default:
			q.leased = append(q.leased, id)
		}
	}
	q.queued = waiting
	t.queues = append(t.queues, q)
	t.finish(q)
}

// add returns the command that adds a job.
func (q *tenantQueue) add() string {
	if q.isList {
		return "RPUSH " + q.name + " element"
	}
	return "ADDJOB " + q.name + " job 0"
}

// finish acknowledges a leased job with a result, and adds a job in its place.
func (t *tenantProbe) finish(q *tenantQueue) {
	id := q.leased[0]
	t.change("ACKJOB " + id + " RESULT of-" + id)
	t.advance(t.now + totalsTime)
	t.change(q.add())
	q.leased = q.leased[1:]
	q.finished = append(q.finished, id)
	q.queued++
}

// loseNode makes the leader or another node fail, and waits for the takeover. It returns when the node will be back.
func (t *tenantProbe) loseNode() (back unit.Millis) {
	const down = awayTime + 10*second
	p := drawFrom(t.draws, []*proc{t.checkOneLeader(t.procs, 0), drawFrom(t.draws, t.procs)})
	op := drawFrom(t.draws, []Op{opKill, opPowerLoss, opFreeze, opStop, opWipeDisk})
	t.away = p
	t.log = append(t.log, fmt.Sprintf("%9.3f s  %s of node %d; %s", float64(t.now)/second, opNames[op], p.num, t.describeLeaders()))
	t.faults.do(&Step{Op: op, For: down}, p)
	back = t.now + down
	t.advance(t.now + nodeTimeout + takeoverTime)
	return back
}

func (t *tenantProbe) running() []*proc {
	return slices.DeleteFunc(slices.Clone(t.procs), func(p *proc) bool { return p == t.away })
}

// checkAll checks the answers of the nodes that run:
//
//	"access"    a limited user cannot reach a job of another queue
//	"quota"     a queue at its quota refuses a job
//	"result"    WAITJOB returns the kept result of a finished job
//	"database"  a queue does not show in another database
//	"defaults"  a job has the RETRY of its queue's settings
func (t *tenantProbe) checkAll() {
	t.advance(t.now + totalsTime)
	for _, p := range t.running() {
		for _, q := range t.queues {
			t.checkCounts(p, q)
		}
	}
	for _, p := range t.running() {
		t.expect("access", p, "ACKJOB "+t.foreign, "-NOPERM")
		for _, q := range t.queues {
			t.expect("quota", p, q.add(), "-MAXLEN")
			for _, id := range q.finished {
				t.expect("result", p, "WAITJOB "+id+" 2000 WITHRESULT", "[done of-"+id+"]")
			}
			t.require("database", p, "LLEN "+q.name+" in the other database", t.askIn(1-t.database, p, "LLEN "+q.name).text, "0")
		}
	}
	for _, q := range t.queues { // last, because the job may change its owner, which the totals learn late
		t.expect("defaults", drawFrom(t.draws, t.running()), "WORKING "+q.leased[0], "900")
	}
	t.advance(t.now + newsTime)
}

func (t *tenantProbe) checkCounts(p *proc, q *tenantQueue) {
	const format = "len %v, active %v, delayed %v, retrying %v, dead %v"
	command := "QSTAT " + q.name + " CLUSTER"
	r := t.askIn(t.database, p, command)
	got := fmt.Sprintf(format, r.field("len"), r.field("active"), r.field("delayed"), r.field("retrying"), r.field("dead"))
	t.require(countsCheck, p, command, got, fmt.Sprintf(format, q.queued, len(q.leased), q.scheduled+q.retrying, q.retrying, q.dead))
	if q.isList {
		t.expect(countsCheck, p, "LLEN "+q.name, fmt.Sprint(q.queued))
	}
}

// expect checks the reply to a command. Of an error, it compares the first word.
func (t *tenantProbe) expect(check string, p *proc, command, want string) {
	got := t.askIn(t.database, p, command).String()
	if isError(got) {
		got, _, _ = strings.Cut(got, " ")
	}
	t.require(check, p, command, got, want)
}

func (t *tenantProbe) require(check string, p *proc, command, got, want string) {
	if t.counter.violates(check, nil, got != want) {
		t.noteCounts()
		t.fail(check, nil, "node %d of %d replies to %s with %q, and not %q, after:\n%s", p.num, len(t.procs), command, got, want, strings.Join(t.log, "\n"))
	}
}

// noteCounts adds to the log what each node counts.
func (t *tenantProbe) noteCounts() {
	for _, p := range t.running() {
		p.node.Shards.ScanQueues(0, -1, model.AllQueues, func(st model.QueueStat) bool {
			t.log = append(t.log, fmt.Sprintf("node %d counts in %s: %d queued, %d leased, %d delayed, %d dead, inherited %+v",
				p.num, st.Name, st.Len, st.Leased, st.Counts.Jobs[model.ClassDelayed], st.DeadHere, st.Inherited))
			return true
		})
	}
}

// change sends a command that must succeed to any node that runs.
func (t *tenantProbe) change(command string) reply {
	p := drawFrom(t.draws, t.running())
	r := t.askIn(t.database, p, command)
	if isError(r.text) || r.text == "0" {
		t.require("obeyed", p, command, r.text, "a success")
	}
	t.log = append(t.log, fmt.Sprintf("%9.3f s  node %d: %s: %v", float64(t.now)/second, p.num, command, r))
	return r
}

// askIn sends a command as the limited user.
func (t *tenantProbe) askIn(database int, p *proc, command string) (r reply) {
	c := p.connectAs(tenant)
	c.onBytes = func(b []byte) { r, _ = parseReply(b) }
	c.send(fmt.Sprint("SELECT ", database), command)
	if !t.waitUntil(answerTime, func() bool { return len(c.replies) == 2 }) {
		t.fail("answered", nil, "node %d does not answer %s, after:\n%s", p.num, command, strings.Join(t.log, "\n"))
	}
	c.hangUp()
	return r
}
