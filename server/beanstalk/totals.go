package beanstalk

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
)

// Each node knows its own connections, and may have jobs that ADDJOB has added. So the leader asks all nodes for their numbers.
// A node that does not answer is left out.

// totalsPart takes the id of the leader, and a tube or "" for all.
const totalsPart = "tube-census"

// totals has the numbers of a tube, or of all tubes. Nodes exchange it as JSON.
type totals struct {
	Tubes []string // that exist
	tubeCounts
	Urgent, Ready, Reserved, Delayed, Buried, Waiting int

	// Unsettled says that ready jobs of a failed node are changing their node, so the sum may miss them or have them twice.
	Unsettled bool `json:",omitempty"`

	// Only for all tubes.
	Requests                                                  [numVerbs]int64
	Connections, Producers, Workers, AllConnections, Timeouts int64
}

func (c *totals) add(o *totals) {
	c.Tubes = append(c.Tubes, o.Tubes...)
	c.tubeCounts.add(o.tubeCounts)
	c.Unsettled = c.Unsettled || o.Unsettled
	c.Urgent += o.Urgent
	c.Ready += o.Ready
	c.Waiting += o.Waiting
	c.Reserved += o.Reserved
	c.Delayed += o.Delayed
	c.Buried += o.Buried
	for v, n := range o.Requests {
		c.Requests[v] += n
	}
	c.Connections += o.Connections
	c.Producers += o.Producers
	c.Workers += o.Workers
	c.AllConnections += o.AllConnections
	c.Timeouts += o.Timeouts
}

// askNodes adds up the numbers of all nodes.
func askNodes(s *session.Session, tube []byte) (sum totals, err error) {
	var answers []session.Answer
	fanOut, err := s.BeginFanOut()
	if err == nil {
		answers, err = fanOut.AskAll(totalsPart, []byte(s.Node.Self.ID()), tube)
	}
	for i := 0; i < len(answers) && err == nil; i++ {
		var part totals
		_, _, text, _ := resp.CutHead(answers[i].Reply)
		err = json.Unmarshal(text, &part)
		sum.add(&part)
	}
	slices.Sort(sum.Tubes)
	sum.Tubes = slices.Compact(sum.Tubes)
	return sum, err
}

// How long statistics wait for a takeover, and how often they ask meanwhile.
const (
	settleWait  = 20 * time.Second
	settlePause = 50 * time.Millisecond
)

const errUnsettled fault.Reply = "INCOMPLETE the jobs of a failed node are still being taken over; try again"

// collectTotals returns the numbers of the cluster for a tube, or with nil for all. If ok is false, it has replied.
func collectTotals(s *session.Session, tube []byte) (sum totals, ok bool) {
	deadline := s.Node.Waits.DeadlineIn(settleWait)
	sum, err := askNodes(s, tube)
	for err == nil && sum.Unsettled && !deadline.Passed() && !s.Stopping() {
		clock.ReceiveBy[struct{}](s.Node.Waits.DeadlineIn(settlePause), nil)
		sum, err = askNodes(s, tube)
	}
	switch {
	case err != nil:
		s.Fail(err)
	case sum.Unsettled:
		s.Fail(errUnsettled)
	case tube != nil && len(sum.Tubes) == 0:
		s.Reply.BulkString(notFound)
	default:
		ok = true
	}
	return sum, ok
}

// answerTotals replies with the numbers of this node.
func (sv *Service) answerTotals(s *session.Session, args [][]byte) {
	c := totals{Unsettled: s.Node.Recovery.MayFindJobs()}
	if leads := string(args[1]) == s.Node.Self.ID(); len(args[2]) > 0 {
		sv.addTube(s, &c, string(args[2]), leads)
	} else {
		for name := range sv.names(s) {
			sv.addTube(s, &c, name, leads)
		}
		sv.addConnections(&c)
		c.Timeouts = int64(s.Node.Shards.Counts().Events[model.EventRetried])
	}
	text, _ := json.Marshal(&c) // it has only numbers and strings
	s.Reply.Bulk(text)
}

// names returns the queues and tubes for which this node may have numbers.
func (sv *Service) names(s *session.Session) map[string]bool {
	names := map[string]bool{defaultTube: true}
	s.Node.Shards.ScanQueues(0, -1, model.AllQueues, func(q model.QueueStat) bool {
		names[q.Name] = true
		return true
	})
	sv.mu.Lock()
	defer sv.mu.Unlock()
	for name := range sv.tubes {
		names[name] = true
	}
	return names
}

// addTube adds the numbers of a tube.
func (sv *Service) addTube(s *session.Session, c *totals, name string, leads bool) {
	if !maySee(s, name) {
		return
	}
	in := s.Node.Queues.ClusterShare([]byte(name), leads)
	one := totals{Urgent: in.Urgent, Ready: in.Queued + in.Inherited, Waiting: in.Blocked, Reserved: in.Leased, Delayed: in.Delayed, Buried: in.Dead}
	one.Unsettled = in.Unsettled
	sv.mu.Lock()
	if t := sv.tubes[name]; t != nil {
		one.tubeCounts = *t
	}
	sv.mu.Unlock()
	hasJobs := one.Ready+one.Reserved+one.Delayed+one.Buried > 0
	isPaused := leads && in.Paused
	if hasJobs || isPaused || one.isNamed() || name == defaultTube {
		one.Tubes = []string{name}
	}
	c.add(&one)
}

// addConnections completes the numbers for all tubes. A connection waits only once, and puts count after their tube has gone.
func (sv *Service) addConnections(c *totals) {
	for v := range c.Requests {
		c.Requests[v] = sv.requests[v].Load()
	}
	sv.mu.Lock()
	defer sv.mu.Unlock()
	c.Connections = int64(len(sv.conns))
	c.AllConnections = sv.connections
	c.Puts = sv.puts
	c.Waiting = 0
	for conn := range sv.conns {
		if conn.produces.Load() {
			c.Producers++
		}
		if conn.works.Load() {
			c.Workers++
		}
		if conn.s.Client.Blocked.Load() {
			c.Waiting++
		}
	}
}
