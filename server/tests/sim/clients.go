package sim

import (
	"cmp"
	"fmt"

	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/rules"
	"github.com/disqo/disqo/store"
)

// clients are all producers and consumers of the cluster. They remember what they were told about each job.
type clients struct {
	s             *sim
	jobs          []*job
	openJobs      []*job
	ackedJobs     []*job // acknowledged, but still known to a node
	forgottenJobs []*job // acknowledged, and known to no node
	newcomer      *job   // is about to get an id, which nodes may use before the command returns it
	byID          map[store.ID]*job
	loadOver      bool // the plan is over: consumers only acknowledge

	waitsSince     map[wait]int64        // since when each wait has lasted
	lostRequests   map[wait]bool         // the network has lost the job that was sent for this wait
	deliveredAt    map[store.ID][]int64  // when nodes delivered each job; without deliveries that were returned
	latest         map[store.ID]delivery // the one with the largest token
	byKey          map[string][]*job     // jobs with a key, in the order of their ADDJOBs
	purgedUntil    map[string]int64      // a QPURGE may still delete jobs that are added to the queue before this time
	misdeliveredTo map[*proc]int64       // when the last message without a job was misdelivered to each node

	schedule   scheduleLog
	jobWaiters []*jobWaiter
	elements   []*element      // of the clients of lists
	limited    *limitedQueue   // the queue with limits that is in use; may be nil
	directives []rules.Setting // of all nodes
	probeRuns  map[string]int  // how many jobs each schedule of a probe has added
}

func (c *clients) init(s *sim) {
	c.s, c.byID, c.purgedUntil, c.deliveredAt = s, map[store.ID]*job{}, map[string]int64{}, map[store.ID][]int64{}
	c.latest, c.byKey, c.schedule.counted = map[store.ID]delivery{}, map[string][]*job{}, map[int64]bool{}
	c.lostRequests, c.misdeliveredTo = map[wait]bool{}, map[*proc]int64{}
}

// delivery is a job as a client receives it.
type delivery struct {
	id          store.ID
	queue, body string
	lease       int64
	turn        uint8
	token       int64 // 0: none
	sentAt      int64 // when the node delivered it
	by          *proc // nil: this is no delivery
	boot        int   // of that process
	number      int   // among the deliveries of the job
}

// newDelivery checks a job that a node is about to deliver. That can happen before the producer knows the job's ID. The
// node holds a lock.
func (c *clients) newDelivery(p *proc, v *store.Job) delivery {
	c.deliveredAt[v.ID] = append(c.deliveredAt[v.ID], c.s.now)
	d := delivery{id: v.ID, queue: v.Queue, body: string(v.Body), lease: v.NextQueue, turn: v.DeliverySeq, token: v.Token, sentAt: c.s.now, by: p, boot: p.boot}
	j := cmp.Or(c.find(v.ID), c.newcomer)
	if j == nil {
		return d // checkDelivery fails
	}
	c.writeHistory(j, "node %d delivers it, token %d, lease until %.3f s", p.num, d.token, float64(p.simTime(d.lease))/second)
	d.number = j.lease.number + 1
	j.holder(p)
	c.checkOver(p, j, d.id, "delivers")
	c.checkQueue(p, j, &d)
	c.checkLease(j, &d)
	c.checkToken(j, &d)
	return d
}

// named returns how a command at a node names the delivery: by its token, or by the connection that got it.
func (d *delivery) named(p *proc) node.Delivery {
	return node.Delivery{Known: d.by == p && d.boot == p.boot, Turn: d.turn, Token: d.token}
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
	c, p := &s.clients, s.procs[step.Node%len(s.procs)]
	s.hash.add(uint64(s.now), uint64(step.Op), step.Arg)
	if step.Op >= opHeal || step.Op == opRestart || step.Op == opFlush || step.Op == opRewrite || step.Op == opSwitchLog {
		s.faults.do(step, p)
		return
	}
	if step.Op == opMove || step.Op == opAdd && chance(s.profile.lists, step.Arg, 36) {
		p = s.leaderOf(p)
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
		case opRead:
			c.read(p, step)
		case opKick:
			c.kick(p, c.queueName(step.Arg), 1+int(mix(step.Arg, 60)%5))
		case opWait:
			if j := c.randomJob(step.Arg); j != nil {
				c.waitJob(p, j)
			}
		case opPurge:
			c.purge(p, step)
		default:
			if j := c.randomJob(step.Arg); j != nil {
				c.command(p, step.Op, j, delivery{id: j.id})
			}
		}
	})
}

// randomQueues draws one or two queues.
func (c *clients) randomQueues(arg uint64) [][]byte {
	names := [][]byte{[]byte(c.queueName(arg))}
	if mix(arg, 2)%4 == 0 {
		names = append(names, []byte(c.queueName(mix(arg, 3))))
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
