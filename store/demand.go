package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
)

// RequestForWaiters asks other nodes for jobs of the queues that have waiting consumers. See [protocol.Shard.RequestForWaiters].
func (s *Shard) RequestForWaiters(now int64, fx *Effects) { s.layers.RequestForWaiters(now, fx) }

// ServeNodes is called when nodes may be able to take jobs again that they need: they get about n. See [protocol.Shard.ServeNodes].
func (s *Shard) ServeNodes(now int64, n int, fx *Effects) (more bool) {
	return s.layers.ServeNodes(now, n, fx)
}

// BeginFetch says that a command has counted the jobs of a queue, and will fetch from it later. See [queues.Registry.BeginFetch].
func (s *Shard) BeginFetch(now int64, name []byte) { s.layers.BeginFetch(now, name) }

// EndFetch does what the upkeep has left out since BeginFetch. See [protocol.Shard.EndFetch].
func (s *Shard) EndFetch(now int64, name []byte, fx *Effects) { s.layers.EndFetch(now, name, fx) }

// HasFairnessWork reports whether RequestEarlier or GiveEarlier has something to do.
func (s *Shard) HasFairnessWork() bool { return s.layers.HasFairnessWork() }

// RequestEarlier ends the rounds that are over, and sends NEEDEARLIER to peers. See [protocol.Shard.RequestEarlier].
func (s *Shard) RequestEarlier(now int64, peers nodeset.Set, messages int, fx *Effects) {
	s.layers.RequestEarlier(now, peers, messages, fx)
}

// GiveEarlier hands up to MaxGiven jobs over to nodes that have sent NEEDEARLIER, and whose link has room.
// See [protocol.Shard.GiveEarlier].
func (s *Shard) GiveEarlier(now int64, hasRoom func(node uint16) bool, fx *Effects) (more bool) {
	return s.layers.GiveEarlier(now, hasRoom, fx)
}

// HandOverKicked gives a job to the holder whose client has just kicked it here, so that this client finds it.
// See [protocol.Shard.HandOverKicked].
func (s *Shard) HandOverKicked(now int64, id *jobid.ID, to uint16, fx *Effects) {
	s.layers.HandOverKicked(now, id, to, fx)
}

// MayHaveJobsInTransit reports whether jobs of a queue may be in no node's queue just now.
// See [queues.Registry.MayHaveJobsInTransit].
func (s *Shard) MayHaveJobsInTransit(now int64, name []byte) bool {
	return s.layers.MayHaveJobsInTransit(now, name)
}

// IsRebalancing reports whether the first jobs of a queue may be on their way to another node.
// See [protocol.Shard.IsRebalancing].
func (s *Shard) IsRebalancing(now int64, name []byte) bool { return s.layers.IsRebalancing(now, name) }

// Offers returns the first jobs of a queue that can be pulled, up to n.
func (s *Shard) Offers(now int64, name []byte, n int) []Offer { return s.layers.Offers(now, name, n) }

// BeginPull prepares a queue for the jobs that this node is about to pull, and reports whether it takes any.
func (s *Shard) BeginPull(now int64, name []byte) bool { return s.layers.BeginPull(now, name) }

// Give hands up to n of the first jobs of a queue over to a node that pulls them, and returns how many.
func (s *Shard) Give(now int64, name []byte, to uint16, n int, fx *Effects) int {
	return s.layers.Give(now, name, to, n, fx)
}
