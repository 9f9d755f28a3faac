package sim

import (
	"fmt"
	"slices"

	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// clients are all producers and consumers of the cluster. They remember what they were told about each job.
type clients struct {
	s             *sim
	jobs          []*job
	openJobs      []*job
	ackedJobs     []*job // acknowledged, but still known to a node
	forgottenJobs []*job // acknowledged, and known to no node
	byID          map[jobid.ID]*job
	kickSentAt    unit.Millis // when the last KICK was sent
	areTenants    bool        // producers and the clients of lists are limited users, and the latter use database 1
	loadOver      bool        // the plan is over: consumers only acknowledge

	waitsSince     map[wait]unit.Millis   // since when each wait has lasted
	waitsForLeader map[wait]bool          // whether its jobs had to come through the leader at the last check
	lostRequests   map[wait]bool          // the network has lost the job that was sent for this wait
	latest         map[jobid.ID]delivery  // the one with the largest token
	byKey          map[string][]*job      // jobs with a key, in the order of their ADDJOBs
	purgedUntil    map[string]unit.Millis // a QPURGE may still delete jobs that are added to the queue before this time
	misdeliveredTo map[*proc]unit.Millis  // when the last message without a job was misdelivered to each node

	schedule   scheduleLog
	jobWaiters []*jobWaiter
	acking     []*conn             // see awaitAcks
	elements   []*element          // of the clients of lists
	byBody     map[string]*element // these, and the jobs of queues with limits
	tubeJobs   tubeJobs
	limited    *limitedQueue   // the queue with limits that is in use; may be nil
	directives []rules.Setting // of all nodes
	probeRuns  map[string]int  // how many jobs each schedule of a probe has added
}

func (c *clients) init(s *sim) {
	c.s = s
	c.byID = map[jobid.ID]*job{}
	c.purgedUntil = map[string]unit.Millis{}
	c.latest = map[jobid.ID]delivery{}
	c.byKey = map[string][]*job{}
	c.schedule.counted = map[unit.Millis]bool{}
	c.lostRequests = map[wait]bool{}
	c.misdeliveredTo = map[*proc]unit.Millis{}
	c.byBody = map[string]*element{}
}

// delivery is a job that a node has delivered.
type delivery struct {
	job       *job
	id        jobid.ID
	queue     string
	token     int64       // 0: none
	withToken bool        // the consumer has asked for it
	popped    bool        // by LPOP or RPOP, so its reply acknowledges it
	sentAt    unit.Millis // when the node delivered it
	by        *proc       // nil: this is no delivery
	boot      int         // of that process

	to       *consumer // nil until it is received
	returned bool      // a node has taken it back, because its consumer had gone
}

// shownToken returns the token that the consumer knows, or 0.
func (d *delivery) shownToken() int64 {
	if d.withToken {
		return d.token
	}
	return 0
}

func (c *clients) queueName(arg uint64) string {
	return fmt.Sprint("q", arg%uint64(c.s.profile.queues))
}

// queues returns the names of all queues.
func (c *clients) queues() (names [][]byte) {
	for i := range c.s.profile.queues {
		names = append(names, []byte(c.queueName(uint64(i))))
	}
	return names
}

// doStep runs a step of the plan.
func (s *sim) doStep(step *Step) {
	c := &s.clients
	p := s.procs[step.Node%len(s.procs)]
	s.hash.add(uint64(s.now), uint64(step.Op), step.Arg)
	if step.Op >= opHeal || step.Op == opRestart || step.Op == opFlush || step.Op == opRewrite || step.Op == opSwitchLog {
		s.faults.do(step, p)
		return
	}
	p.on(p.boot, func() {
		if p.stopping {
			return // a node that stops accepts no connections
		}
		switch step.Op {
		case opAdd:
			c.addJob(p, step)
		case opGet:
			c.getJob(p, c.randomQueues(step.Arg), 1+int(mix(step.Arg, 1)%20), step.For)
		case opPause:
			c.pause(p, step)
		case opMove:
			c.move(p, step)
		case opLimited:
			c.limited.use(p, step.Arg)
		case opList:
			c.useList(p, step)
		case opTube:
			c.useTubes(p, step.Arg)
		case opSet:
			c.useSet(p, step.Arg)
		case opRead:
			c.read(p, step)
		case opKick:
			c.kick(p, c.queueName(step.Arg), []string{"COUNT", fmt.Sprint(1 + mix(step.Arg, 60)%5), "CLUSTER"}[:2+mix(step.Arg, 61)%2]...)
		case opWait:
			if j := c.randomJob(step.Arg); j != nil {
				c.waitJob(p, j)
			}
		case opPurge:
			c.purge(p, step)
		default:
			c.administer(p, step)
		}
	})
}

// administratorOps has the commands of the steps that name jobs.
var administratorOps = map[Op]wire.Op{
	opEnqueue: wire.OpEnqueue, opDequeue: wire.OpDequeue, opDelete: wire.OpDiscard, opBury: wire.OpBury, opPromote: wire.OpPromote, opKickJob: wire.OpKick,
}

// administer sends a command for up to three of the open jobs.
func (c *clients) administer(p *proc, step *Step) {
	op := administratorOps[step.Op]
	count := 1 + mix(step.Arg, 4)%3
	if op == wire.OpPromote || op == wire.OpDiscard {
		count = 1
	}
	var named []*delivery
	for k := range count {
		j := c.randomJob(mix(step.Arg, 5, k))
		if op == wire.OpKick {
			j = c.randomDeadJob(mix(step.Arg, 5, k))
		}
		switch {
		case j == nil || slices.ContainsFunc(named, func(d *delivery) bool { return d.job == j }):
		case op == wire.OpDequeue && j.atMostOnce: // it would never come back
		default:
			named = append(named, j.named())
		}
	}
	if len(named) > 0 {
		c.command(p, op, named...)
	}
}

// randomQueues draws one or two queues.
func (c *clients) randomQueues(arg uint64) []string {
	names := []string{c.queueName(arg)}
	if mix(arg, 2)%4 == 0 {
		names = append(names, c.queueName(mix(arg, 3)))
	}
	return names
}

// randomJob draws one of the open jobs.
func (c *clients) randomJob(arg uint64) *job {
	if len(c.openJobs) == 0 {
		return nil
	}
	return c.openJobs[arg%uint64(len(c.openJobs))]
}

// chance returns true for so many per cent of all words.
func chance(percent int, words ...uint64) bool { return int(mix(words...)%100) < percent }
