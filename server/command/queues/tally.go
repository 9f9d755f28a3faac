package queues

import (
	"slices"
	"time"

	"github.com/disqo/disqo/server/command/fanout"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/planted"
)

// A tally adds up what all nodes have of a queue now. The nodes answer at different moments, so two of them or none may count a job
// that moves. The tally therefore lets the messages in transit arrive, and asks again until no job has moved between two rounds.

const (
	tallyRestarts = 2 // one for a node that stops, and one for its return
	tallyRounds   = 5 // after so many, a tally accepts that busy workers keep drawing jobs from other nodes

	// A takeover, or a handover to the leader, has an end. A tally waits for that, with a pause between two rounds.
	handoverWait  = 2 * time.Second
	handoverPause = 10 * time.Millisecond
)

// TallyPart is the name of CountQueue.
const TallyPart = "count-queue"

// nodeCount is the record of a node in a tally.
type nodeCount struct {
	Stat     queueStat
	Memory   nodeMemory
	Moves    moves
	Handover bool // see wire.Share.Moving
	Serves   bool // the node is the leader, and the queue is one of the leader's
}

// moves changes whenever a job comes from another node or goes to one. Adding and delivering jobs does not change it.
type moves struct{ In, Out uint64 }

const errRejoins fault.Reply = "INCOMPLETE a node is back from a freeze or a partition, and is still locating its jobs; repeat the command"

// CountQueue is the part "count-queue queue allStates [last]". allStates says that jobs which are not queued matter, too. last says that
// the tally waits no longer, and would call its result complete.
func CountQueue(s *session.Session, args [][]byte) {
	allStates, err := fanout.Unpack[bool](args[2], 1)
	if err == nil && fanout.IsSet(args, 3) && s.Node.Queries.Rejoins(args[1]) {
		err = errRejoins
	}
	if err != nil {
		s.Fail(err)
		return
	}
	if allStates[0] {
		s.Node.Stats.RecountDead()
	}
	name := args[1]
	count := nodeCount{Handover: s.Node.Queries.ShareOf(name).Moving, Serves: s.ServesQueue(name)}
	st, memory, known := s.Node.Shards.QueueStatAndMemory(name)
	count.Handover = count.Handover || s.Node.Queries.ShareOf(name).Moving // it may have begun meanwhile
	count.Memory = nodeMemory{memory.Jobs, memory.Finished, st.Held.Jobs, st.Held.Jobs > int64(st.Elements)}
	if known {
		events := &st.Counts.Events
		count.Stat = shareOf(s, &st)
		count.Moves = moves{st.Supplied, events[model.EventLeft] - events[model.EventDelivered]}
	}
	fanout.ReplyRecords(s, []nodeCount{count})
}

// tally is the result of one round.
type tally struct {
	queueStat        // the sum of all nodes
	memory           clusterMemory
	moves            []moves // of each node
	handover, served bool
}

// countOnce asks all nodes once.
func countOnce(q *session.FanOut, name []byte, allStates, last bool) (c tally, err error) {
	answers, err := q.AskAll(TallyPart, name, fanout.Pack(allStates), fanout.Pack(last))
	if err != nil {
		return c, err
	}
	for _, a := range answers {
		n, err := fanout.ReadRecord[nodeCount](a)
		if err != nil {
			return c, err
		}
		c.add(&n.Stat)
		c.memory.add(n.Memory)
		c.moves = append(c.moves, n.Moves)
		c.handover = c.handover || n.Handover
		c.served = c.served || n.Serves
	}
	return c, nil
}

// tallyQueue returns the statistics of a queue in the whole cluster. Unless read is nil, it is called between each two rounds, and at
// least once. Its last call sees each job at one node, as the result does.
func tallyQueue(s *session.Session, q *session.FanOut, name []byte, allStates bool, read func() error) (tally, error) {
	c, err := tallyAtNodes(s, q, name, allStates, read)
	for restarts := 0; err == nil && restarts < tallyRestarts && q.Restart(); restarts++ {
		c, err = tallyAtNodes(s, q, name, allStates, read)
	}
	return c, err
}

// tallyAtNodes is tallyQueue for as long as no node stops or returns.
func tallyAtNodes(s *session.Session, q *session.FanOut, name []byte, allStates bool, read func() error) (tally, error) {
	deadline := s.Node.Waits.DeadlineIn(handoverWait)
	countSettled := func() (tally, error) { // a takeover can begin in any round
		for {
			last := deadline.Passed()
			if c, err := countOnce(q, name, allStates, last && q.Complete()); err != nil || !c.handover || last {
				return c, err
			}
			clock.ReceiveBy[struct{}](s.Node.Waits.DeadlineIn(handoverPause), nil)
		}
	}
	c, err := countSettled()
	quiet := c.Live && c.Idle > 1 // a move counts as a use
	again := !quiet || allStates || read != nil
	if planted.Is(planted.HastyTally) {
		again = read != nil
	}
	for rounds := 1; err == nil && again && rounds < tallyRounds; rounds++ {
		q.Flush()
		if read != nil {
			if err := read(); err != nil {
				return tally{}, err
			}
		}
		before := c.moves
		c, err = countSettled()
		again = !slices.Equal(before, c.moves)
	}
	if c.served && !allStates && !q.KnowsOfGap() { // the leader has all queued jobs, but followers count some of the others
		q.IgnoreSilent()
	}
	return c, err
}
