package sim

import (
	"context"
	"encoding/hex"
	"errors"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/aof/memfs"
	"github.com/disqo/disqo/cluster/quorum"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/beanstalk"
	"github.com/disqo/disqo/server/broker"
	errorreply "github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// proc is a process that runs a node. Between two runs only its disk exists.
type proc struct {
	s     *sim
	num   int
	id    nodeset.ID
	zone  string
	disk  *memfs.FS
	node  *node.Node
	links *links

	commands *session.Commands
	tubes    *beanstalk.Service

	broker            *broker.Broker
	conns             []*conn
	forwardedSessions []*forwardedSession
	blocked           []*coroutine // sessions that wait for other nodes

	faults    faultLog
	boot      int         // how often it was started; it identifies a run of the process
	alive     bool        // it runs, or is frozen
	frozen    bool        // it is suspended, and will continue
	since     unit.Millis // when alive or frozen last changed
	emptiedAt unit.Millis // when it last stopped in good order without a log

	recentAcks      [2]int64    // jobs that its clients have acknowledged in this period of watchMemory, and in the one before
	unservedAt      unit.Millis // when it was last seen without a leader, with a new one, or gathering the lists
	leaderEpoch     uint64
	logFailed       bool // its log has failed, so it is about to end
	leaving         bool
	stopping        bool          // it is about to end in good order
	retiring        bool          // it has left the lead to another node, and closes its connections
	postponed       []func()      // what a frozen process does when it continues
	timersAt        unit.Millis   // when it looks at its timers next
	timersNotBefore unit.Millis   // the timers are not looked at before
	diskFaulty      bool          // its disk is made to fail
	atRisk          []*job        // jobs that it had before the fault that may have lost them
	promised        map[*job]bool // copies that it has confirmed since it has its log
	kept            []*job        // those that it had before the crash
	published       map[int]int64 // the latest message that its subscribers have got from each node

	voters     votersFile
	lacksSince unit.Millis // since when it lacks a majority; 0: it has one
	strangers  []*proc     // nodes that it has forgotten, although others have not

	roster      roster // nil if all nodes know the same members
	predecessor *proc  // the node that had its address before, or nil

	logged      bool // it has a log
	policy      aof.Policy
	segment     int64
	diskLag     int64 // longest time of a write or sync, milliseconds
	slowDiskLag int64 // the same while the disk is slow; 0: it is not
	maxMemory   int64 // 0: unlimited

	clockBase   unit.Millis // what its clock showed at startedAt
	startedAt   unit.Millis // simulated time of the last start
	drift       unit.Millis // by how many millionths its clock is fast
	clockOffset unit.Millis // how far its clock is ahead at a start
	clockSteps  []clockStep
}

// clockStep says when a machine has booted with a clock that had gained some milliseconds.
type clockStep struct{ at, by unit.Millis }

// setClock is called before a start.
func (p *proc) setClock(offset unit.Millis) {
	if offset > p.clockOffset {
		p.clockSteps = append(p.clockSteps, clockStep{p.s.now, offset - p.clockOffset})
	}
	p.clockOffset = offset
}

// gainedSince returns how much time the node takes for downtime that has not passed.
func (p *proc) gainedSince(at unit.Millis) (ms unit.Millis) {
	for _, step := range p.clockSteps {
		if step.at >= at {
			ms += step.by
		}
	}
	return ms
}

// never is later than every simulated time.
const never = 1 << 62

// configure draws the properties that a process keeps for the whole simulation.
func (p *proc) configure() {
	s := p.s
	p.disk = memfs.New()
	p.published = map[int]int64{}
	p.logged, p.policy = s.profile.drawLog(s.rng)
	if s.net.hasRosters {
		p.roster = roster{p: isMember}
	}
	p.zone = s.smallestZone()
	p.segment = s.profile.segment
	p.diskLag = s.rng.Int64N(s.profile.diskLag + 1)
	p.clockOffset = s.profile.drawClockJump(s.rng)
	if s.profile.drift > 0 {
		p.drift = unit.Millis(s.rng.Int64N(2*s.profile.drift+1) - s.profile.drift)
	}
}

// clock returns the time that the node's clock shows. While the process runs, only drift changes its error.
func (p *proc) clock() unit.Millis {
	t := p.s.now - p.startedAt
	return p.clockBase + t + t*p.drift/1_000_000
}

// simTime returns the simulated time at which the node's clock shows a time.
func (p *proc) simTime(clock unit.Millis) unit.Millis {
	if clock >= never {
		return never
	}
	t := clock - p.clockBase
	return p.startedAt + t - t*p.drift/1_000_000
}

// start starts the process with the data on its disk.
func (p *proc) start() {
	s := p.s
	p.boot++
	p.alive = true
	p.frozen = false
	p.logFailed = false
	p.stopping = false
	p.since = s.now
	p.blocked = nil
	p.retiring = false
	p.postponed = nil
	p.timersAt = never
	p.timersNotBefore = 0
	p.slowDiskLag = 0
	p.startedAt = s.now
	p.clockBase = startTime + s.now + p.clockOffset
	life := p.boot
	o := node.Options{
		ID: hex.EncodeToString(p.id[:]), Shards: shardCount, MaxMemory: p.maxMemory, Clock: clock.Clock{Now: p.clock}, Rand: s.rng.Uint64, Manual: true,
		OnFail: func(error) {
			if p.boot == life {
				p.logFailed = true
			}
		},
		OnEnd:        func(e *model.Ended) { p.broker.JobEnded(e) },
		Watched:      func(id *jobid.ID) bool { return p.broker.JobWatched(id) },
		ScheduledJob: p.scheduledJob, OnLeader: p.wakeSessions, OnForwarded: p.acceptForwarded,
		OnQuestion: p.acceptQuestion, ErrorText: errorreply.Text, Await: p.await,
		Bus: &peers.Bus{
			Name:      "sim",
			Zone:      p.zone,
			Joins:     max(s.o.Nodes, len(s.procs)) > 1 || s.joinsItself,
			Seeds:     []string{"sim"},
			IsNew:     p.boot == 1,
			Published: p.receivePublished,
			Address:   func() (string, int, int) { return "", 0, 0 },
			Timeout:   func() time.Duration { return nodeTimeout * time.Millisecond },
			Links: func(o replication.Options) peers.Links {
				p.links = newLinks(p, o)
				return p.links
			},
			Probe: p.pingByGossip,
			Rule:  s.rule, Voters: p.voters.text, SaveVoters: p.saveVoters,
		},
	}
	if s.wholeBrokers {
		p.useBroker(&o)
	}
	n, err := node.New(o)
	if err != nil {
		s.fail("start", nil, "node %d: %v", p.num, err)
	}
	p.node = n
	n.Shards.Observe(observer{&s.clients, p})
	n.Shards.SetPolicy(s.sessionConfig().Get().JobPolicy())
	p.chooseStages()
	p.serveSessions()
	n.AOF.SetReclaim(p.num%2*25, 0) // the other nodes compact only on request, or on a full disk
	if p.logged && !p.openLog() {
		return
	}
	p.declareLimits()
	s.clients.writeEvent("node %d starts", p.num)
	p.faults.begin(restarting) // also at its first start
	for _, f := range []fault{nodeDown, frozen, restarting} {
		p.faults.end(f, s.now)
	}
	if !s.wholeBrokers {
		s.clients.checkPromises(p)
		s.clients.countMissing(p)
	}
	n.Departure.SetLeaving(p.leaving)
	n.SetPeers(s.net.peersOf(p))
	p.links.dial()
	p.in(joinTime, p.lookForSeeds)
	p.tickLog()
	p.checkAfterEvent()
}

// openLog reads the log. It reports false if the process has ended because of its disk.
func (p *proc) openLog() bool {
	_, err := p.node.AOF.Open(context.Background(), p.logOptions())
	if err == nil && !p.logFailed {
		return true
	}
	var full *aof.FullError
	if !p.diskFaulty && !errors.As(err, &full) {
		p.s.fail("recovery", nil, "node %d does not start: %v", p.num, err)
	}
	p.restartLater()
	return false
}

func (p *proc) logOptions() persistence.Options {
	return persistence.Options{FS: p.disk, Dir: "log", Policy: p.policy, SegmentSize: p.segment, Peers: true}
}

// tickLog does the periodic work of the log, which has its own goroutines in a real process.
func (p *proc) tickLog() {
	if p.logged {
		p.in(unit.Millis(second/2+p.s.rng.Int64N(second/2)), func() {
			if !p.s.logsRest {
				p.node.AOF.RunDue()
			}
			p.tickLog()
		})
	}
}

// in makes the process call do after some time, unless it has ended by then.
func (p *proc) in(ms unit.Millis, do func()) {
	life := p.boot
	p.s.in(ms, func() { p.on(life, do) })
}

// on makes a run of the process call do. A frozen process does it later. One that has ended never does.
func (p *proc) on(life int, do func()) {
	switch {
	case !p.alive || p.boot != life:
	case p.frozen:
		p.postponed = append(p.postponed, do)
	default:
		do()
		if p.alive && p.boot == life {
			p.checkAfterEvent()
		}
	}
}

// checkAfterEvent checks a process after each event, and schedules its timers.
func (p *proc) checkAfterEvent() {
	s := p.s
	p.resumeBlocked()
	if q := s.clients.limited; q != nil {
		q.watch(p)
	}
	if s.rule != quorum.Never {
		p.watchMajority()
	}
	if s.failure != nil {
		panic(stop{})
	}
	if p.logFailed {
		p.restartLater()
		return
	}
	if s.verify {
		s.checks++
		if err := p.node.Shards.Verify(s.checks%fullCheck == 0); err != nil {
			s.fail("invariant", nil, "node %d: %v", p.num, err)
		}
	}
	p.scheduleTimers()
}

// scheduleTimers adds an event for the next timer of the node.
func (p *proc) scheduleTimers() {
	due := p.node.Due()
	if due >= never {
		return
	}
	at := max(p.simTime(due), p.s.now, p.timersNotBefore)
	if due > p.clock() {
		at = max(at, p.s.now+1)
	}
	if at >= p.timersAt {
		return
	}
	p.timersAt = at
	life := p.boot
	p.s.events.add(at, func() {
		if p.timersAt == at {
			p.on(life, p.runTimers)
		}
	})
}

func (p *proc) runTimers() {
	p.timersAt = never
	wait := p.node.RunDue()
	if p.node.Due() <= p.clock() { // the log is full, so the timers must wait
		p.timersNotBefore = p.s.now + unit.Millis(max(1, wait.Milliseconds()))
	}
}

// restartLater ends a process whose log has failed. A supervisor starts it again.
func (p *proc) restartLater() {
	p.s.faults.kill(p, unit.Millis(1+p.s.rng.Int64N(3*second)))
}

// end ends the process, which leaves disk behind.
func (p *proc) end(disk *memfs.FS) {
	p.s.clients.writeEvent("node %d ends", p.num)
	p.disk.Kill()
	p.disk = disk
	p.alive = false
	p.frozen = false
	p.since = p.s.now
	p.postponed = nil
	p.diskFaulty = false
	p.s.hash.add(uint64(p.s.now), uint64(p.num), 1)
}

// whenSynced calls then when the log is synced up to pos. It never does if the process ends before.
func (p *proc) whenSynced(m shards.AOFPos, then func()) {
	if m == (shards.AOFPos{}) {
		then()
		return
	}
	p.in(p.diskLatency(), func() {
		if m.Wait() == nil {
			then()
		}
	})
}

// diskLatency draws how long a write or sync takes now.
func (p *proc) diskLatency() unit.Millis {
	if p.slowDiskLag > 0 {
		ms := unit.Millis(p.slowDiskLag/2 + p.s.rng.Int64N(p.slowDiskLag))
		p.faults.note(slowDisk, p.s.now+ms+recoveryTime)
		return ms
	}
	return unit.Millis(p.s.rng.Int64N(p.diskLag + 1))
}

// holds reports whether the process runs and its node has a copy of a job.
func (p *proc) holds(j *job) bool { return p.alive && p.get(j, func(*model.Job) {}) }

// getUnfinished calls look with the node's copy of a job. The record that KEEP leaves behind is no copy.
func (p *proc) getUnfinished(id *jobid.ID, look func(*model.Job)) (known bool) {
	p.node.Shards.ByHash(id.Hash()).Read(func(s *store.Shard) {
		var j *model.Job
		j, known = s.Queues.Get(id)
		if known {
			look(j)
		}
	})
	return known
}

// hasLive reports whether the node has a job with this id that is not acknowledged.
func (p *proc) hasLive(id jobid.ID) (live bool) {
	p.getUnfinished(&id, func(v *model.Job) { live = v.State != model.Acked })
	return live
}

// get calls look with what the node knows about a job. A job that was moved has several ids; all but one are
// acknowledged.
func (p *proc) get(j *job, look func(*model.Job)) (known bool) {
	for i := len(j.formerIDs) - 1; i >= 0; i-- {
		if p.hasLive(j.formerIDs[i]) {
			return p.getUnfinished(&j.formerIDs[i], look)
		}
	}
	return p.getUnfinished(&j.id, look)
}
