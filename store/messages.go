package store

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// Receive does what a message of another node says. See [protocol.Shard.Receive].
func (s *Shard) Receive(now int64, from uint16, e wire.Envelope, fx *Effects) error {
	return s.layers.Receive(now, from, e, fx)
}

// Refuse is called instead of Receive if this node has no memory or disk space for a message. See [protocol.Shard.Refuse].
func (s *Shard) Refuse(now int64, from uint16, message wire.Message, fx *Effects) {
	s.layers.Refuse(now, from, message, fx)
}

// HasBody reports whether this node can take a copy without storing its body.
func (s *Shard) HasBody(m *wire.Copy) bool { return s.layers.HasBody(m) }

// ReceiveFinished keeps a finished job for another node, or drops one that has no time left. See [protocol.Shard.ReceiveFinished].
func (s *Shard) ReceiveFinished(now int64, m *wire.Finished, fx *Effects) {
	s.layers.ReceiveFinished(now, m, fx)
}

// ReceiveKey keeps the key of a finished job for another node. See [protocol.Shard.ReceiveKey].
func (s *Shard) ReceiveKey(now int64, m *wire.KeptKey, fx *Effects) { s.layers.ReceiveKey(now, m, fx) }

// NewLink forgets which jobs a node has asked for. See [protocol.Shard.NewLink].
func (s *Shard) NewLink(from uint16) { s.layers.NewLink(from) }

// Relink is called when links to the nodes in changed began or ended. See [protocol.Shard.Relink].
func (s *Shard) Relink(now int64, changed nodeset.Set) { s.layers.Relink(now, changed) }

// CatchUp goes on with sending to the nodes that Relink has named. See [protocol.Shard.CatchUp].
func (s *Shard) CatchUp(now int64, fx *Effects) (more bool) { return s.layers.CatchUp(now, fx) }

// OwesSettings reports whether CatchUp has more to send than the locations of jobs.
func (s *Shard) OwesSettings() bool { return s.layers.OwesSettings() }

// NoteMissed is called when this node has no space for a message that its sender repeats only over a new link.
func (s *Shard) NoteMissed(from uint16) { s.layers.NoteMissed(from) }

// Missed returns the nodes that sent something for which this one had no space. See [protocol.Shard.Missed].
func (s *Shard) Missed() nodeset.Set { return s.layers.Missed() }

// AskAgain asks the nodes that Missed returns to repeat everything, except those that are asked already.
func (s *Shard) AskAgain(asked nodeset.Set, fx *Effects) { s.layers.AskAgain(asked, fx) }

// Owed measures the work that is left until a node has what it has missed: the replicated table, and copies of the jobs that were
// created before a time (ms). See [protocol.Shard.Owed].
func (s *Shard) Owed(node uint16, before, pos int64, n int) (next int64, work int) {
	return s.layers.Owed(node, before, pos, n)
}

// OwesEntries reports whether settings, pauses or schedules have yet to be exchanged with one of some peers.
func (s *Shard) OwesEntries(peers nodeset.Set) bool { return s.layers.OwesEntries(peers) }

// AskForKeys tells nodes that this one has started empty.
func (s *Shard) AskForKeys(to nodeset.Set, fx *Effects) { s.layers.AskForKeys(to, fx) }

// SendKeys goes on with a round for up to n keys and n finished jobs. See [protocol.Shard.SendKeys].
func (s *Shard) SendKeys(now int64, r *KeyRound, n int, fx *Effects) (done bool) {
	return s.layers.SendKeys(now, r, n, fx)
}

// ConfirmKeys tells nodes that they have been sent all keys that they asked for.
func (s *Shard) ConfirmKeys(to nodeset.Set, fx *Effects) { s.layers.ConfirmKeys(to, fx) }
