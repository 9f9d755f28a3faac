package route

import "github.com/disqo/disqo/server/node/queuequery"

// Needs is what a node must have from the others before it runs a command. Only writes gather.
type Needs struct {
	Queues   [][]byte          // that the leader must gather
	Reads    []queuequery.Read // that a queue query must answer
	ListKeys bool              // the names of all queues with jobs
	Flushes  bool              // and these queues
}

// Unordered is a value of the argument ordered.
const Unordered = false

// Add adds what a command needs at the leader, apart from what that has already. ordered is as in AtLeaderInExec.
func (w *Needs) Add(v *View, ordered bool, cmd *Traits, args [][]byte) {
	switch {
	case cmd.Lists == ReadsAllLists || cmd.Lists == DeletesAllLists:
		w.ListKeys = true
		w.Flushes = w.Flushes || cmd.Lists == DeletesAllLists
	case cmd.Reads != nil:
		queues, _ := cmd.QueuesIn(args, v.Config)
		queried := false
		for _, name := range queues {
			queried = w.AddRead(v, name) || queried
		}
		if queried {
			w.Reads = append(w.Reads, cmd.Reads(args)...)
		}
	case cmd.Lists == AddsMembers:
		w.AddWholeKey(v.Leader, args[1])
	case cmd.WholeKeys:
		queues, _ := cmd.QueuesIn(args, v.Config)
		for _, name := range queues {
			w.AddWholeKey(v.Leader, name)
		}
	case cmd.Lists != NoLists, ordered && cmd.changesQueuedJobs():
		queues, _ := cmd.QueuesIn(args, v.Config)
		for _, name := range queues {
			w.AddQueue(v.Leader, name)
		}
	}
}

// AddQueue adds a queue unless the leader has gathered it.
func (w *Needs) AddQueue(l Leader, name []byte) {
	if !l.Gathered(name, false) {
		w.Queues = append(w.Queues, name)
	}
}

// AddWholeKey is AddQueue for a command that must also know whether followers keep jobs that are not queued.
func (w *Needs) AddWholeKey(l Leader, name []byte) {
	if !l.Gathered(name, true) {
		w.Queues = append(w.Queues, name)
	}
}

// AddRead notes what a read needs if the queue is a list. Otherwise it reports that a queue query must read it.
func (w *Needs) AddRead(v *View, name []byte) (queried bool) {
	list, gather := v.Queries.ReadsAsList(name)
	if gather {
		w.AddQueue(v.Leader, name)
	}
	return !list
}
