package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Drain asks other nodes to take over the copies of this one, which leaves the cluster. See [protocol.Shard.Drain].
func (s *Shard) Drain(now, pos int64, n int, fx *Effects) (next int64) {
	return s.layers.Drain(now, pos, n, fx)
}

// Forget takes a node that has left the cluster out of the holders of all jobs.
func (s *Shard) Forget(now int64, node uint16, pos int64, n int, fx *Effects) int64 {
	return s.layers.Forget(now, node, pos, n, fx)
}

// Retire lets other nodes go on with the jobs of this one, which is about to stop (View.Ending). See [protocol.Shard.Retire].
func (s *Shard) Retire(now, pos int64, n int, keeps, first bool, fx *Effects) (next int64, left int) {
	return s.layers.Retire(now, pos, n, keeps, first, fx)
}

// TakeBack ends Retire. See [protocol.Shard.TakeBack].
func (s *Shard) TakeBack(now, pos int64, n int, fx *Effects) (next int64) {
	return s.layers.TakeBack(now, pos, n, fx)
}

// AskWhoStays tells nodes that this one stops. See [protocol.Shard.AskWhoStays].
func (s *Shard) AskWhoStays(to nodeset.Set, round uint8, fx *Effects) {
	s.layers.AskWhoStays(to, round, fx)
}

// AnswerStopping tells a node that stops whether this one stays. See [protocol.Shard.AnswerStopping].
func (s *Shard) AnswerStopping(to uint16, m *wire.Stopping, fx *Effects) {
	s.layers.AnswerStopping(to, m, fx)
}

// LeaveCopies copies the jobs that none of the nodes in stay holds to one of them. See [protocol.Shard.LeaveCopies].
func (s *Shard) LeaveCopies(now, pos int64, n int, stay nodeset.Set, last *LastCopies, fx *Effects) (waiting int) {
	return s.layers.LeaveCopies(now, pos, n, stay, last, fx)
}

// OnlyHere counts the jobs that may still be delivered, and that none of the nodes in stay holds. See [protocol.Shard.OnlyHere].
func (s *Shard) OnlyHere(pos int64, n int, stay nodeset.Set) (next int64, jobs int) {
	return s.layers.OnlyHere(pos, n, stay)
}
