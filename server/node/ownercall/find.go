package ownercall

import (
	"slices"

	"github.com/disqo/disqo/server/node/round"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// One question finds jobs: a request with OpLook, which changes nothing. Its results tell a call who owns each job. Checks of rights
// and commands with CLUSTER also ask for details, such as the queue and the state.

// Search is a round whose answers are results.
type Search = round.Round[*wire.Results]

// AskForDetails sends the question of the Search with a number to a node, and reports whether the link has taken it. It locks no shard.
func (cs *Calls) AskForDetails(number uint64, to nodeset.Node, ids ...jobid.ID) bool {
	request := &wire.Request{Round: number, Op: wire.OpLook, Describe: true, Jobs: make([]wire.Target, len(ids))}
	for i, id := range ids {
		request.Jobs[i].ID = id
	}
	return cs.postCommand(to, request.Append, nil)
}

// Describe returns what this node knows about a job.
func (cs *Calls) Describe(id *jobid.ID) (d wire.Detail) {
	cs.shards.ByHash(id.Hash()).Read(func(s *store.Shard) {
		d.Queue, d.Known = s.Queues.QueueOf(id)
		j, seen, ok := s.Queues.Replica(id)
		if !ok {
			return
		}
		d.Shown = true
		d.Reason = slices.Clone(j.Reason())
		d.Unfit = cs.isUnfit()
		d.State = uint8(seen.State)
		d.Own = seen.Own
		d.Serves = seen.Serves
		d.Generation = seen.Generation
		d.Number = seen.Number
		d.HasFailed = s.Queues.JobHasFailed(id)
		d.Size = uint32(len(j.Queue) + len(j.Body) + len(j.WholeReason()) + len(j.LastError()))
		if j.End != nil {
			d.Size += uint32(len(j.End.Result))
		}
	})
	return d
}

// Missing returns how many nodes do not answer, but may come back with jobs that no other node knows. A node counts until it is lost.
func (cs *Calls) Missing() int {
	v := cs.peers.View()
	return v.Known.Minus(v.Lost).Minus(round.Answering(v)).Len()
}

// MayMiss reports whether such a node may come back with one of some jobs that no other node knows.
func (cs *Calls) MayMiss(ids ...jobid.ID) bool { return cs.Missing() > 0 && cs.absence.MayMiss(ids...) }
