package store

import "github.com/disqo/disqo/store/internal/protocol"

// Shard has the jobs of the queues whose hash belongs to it, and everything that can be done to them. Its methods that
// change something take the time in milliseconds. Only one goroutine at a time may use a Shard.
type Shard struct{ layers protocol.Shard }

// NewShard returns an empty shard. Its time starts at now, in milliseconds.
func NewShard(now int64, limits Limits) *Shard {
	s := &Shard{}
	s.layers.Start(now, limits)
	return s
}

// SetView says what is known of the other nodes from now on.
func (s *Shard) SetView(v *View) { s.layers.SetView(v) }

// Jobs returns the number of jobs that the shard knows, in whatever state, with acknowledgements of unknown jobs.
func (s *Shard) Jobs() int { return s.layers.Jobs() }

// Next returns when Tick has something to do at the earliest, in milliseconds. See [protocol.Shard.Next].
func (s *Shard) Next() (at int64, ok bool) { return s.layers.Next() }

// Flush drops every job and queue of the shard, whose queues have the hashes low to high. See [protocol.Shard.Flush].
func (s *Shard) Flush(now int64, low, high uint16, fx *Effects) { s.layers.Flush(now, low, high, fx) }

// Tick does what is due at now, for at most budget jobs: TTLs, delays and leases end, and the protocol repeats
// messages. See [protocol.Shard.Tick].
func (s *Shard) Tick(now int64, budget int, fx *Effects) (more bool) {
	return s.layers.Tick(now, budget, fx)
}

// Verify checks everything that must be true between two changes. See [protocol.Shard.Verify].
func (s *Shard) Verify(now int64) error { return s.layers.Verify(now) }

// VerifyCounts checks, without visiting any job, what the queues and the shard count, that no queue has both
// deliverable jobs and waiting consumers, and the list of queues with waiting consumers. See [queues.Registry.VerifyCounts].
func (s *Shard) VerifyCounts() error { return s.layers.VerifyCounts() }

// Observe gives the shard an observer.
func (s *Shard) Observe(o Observer) { s.layers.Observe(o) }
