package store

import (
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/wire"
)

// Replay applies a record that is in segment. See [protocol.Shard.Replay].
func (s *Shard) Replay(rec []byte, segment uint32) error { return s.layers.Replay(rec, segment) }

// Settle ends the replay. See [protocol.Shard.Settle].
func (s *Shard) Settle(now, pos int64, n int, trust Trust, fx *Effects, sum *Settled) (next int64) {
	return s.layers.Settle(now, pos, n, trust, fx, sum)
}

// Rewrite writes the records of jobs and queues again that are in segments before below, or not in the AOF yet.
// See [queues.Registry.Rewrite].
func (s *Shard) Rewrite(pos int64, n int, below uint32, most int, fx *Effects) (next int64, need int) {
	return s.layers.Rewrite(pos, n, below, most, fx)
}

// Attach starts recording: changes go to segment, or a later one, of an AOF that begins with the segment since.
// See [table.Table.Attach].
func (s *Shard) Attach(since, segment uint32) { s.layers.Attach(since, segment) }

// Detach stops recording.
func (s *Shard) Detach() { s.layers.Detach() }

// Live calls yield for each segment with records that are needed: the newest record with all of a job or queue.
// See [table.Table.Live].
func (s *Shard) Live(yield func(segment uint32, bytes int64)) { s.layers.Live(yield) }

// SetClock records how the time of the AOF relates to other clocks. See [table.Table.SetClock].
func (s *Shard) SetClock(c record.Clock, fx *Effects) { s.layers.SetClock(c, fx) }

// SetClusterAhead says by how many milliseconds the cluster's time is ahead of this node's.
func (s *Shard) SetClusterAhead(ms int64) { s.layers.SetClusterAhead(ms) }

// ExpectRecord prefetches the index entry for the job of a record that Replay gets next.
func (s *Shard) ExpectRecord(rec []byte) { s.layers.ExpectRecord(rec) }

// CopySize returns the size of the record for taking a copy. See [table.CopySize].
func CopySize(c *wire.Copy) int { return table.CopySize(c) }

// ElementSize returns the size of the record of an element with so many holders, without its body.
func ElementSize(name []byte, holders int) int { return queues.ElementSize(name, holders) }

// FailureSize returns the size of the note of a failure, which may be nil.
func FailureSize(f *wire.Failure) int { return table.FailureSize(f) }

// FinishedSize returns the size of the record that ReceiveFinished writes.
func FinishedSize(m *wire.Finished) int { return table.FinishedSize(m) }

// KeptKeySize returns the size of the record that ReceiveKey writes.
func KeptKeySize(m *wire.KeptKey) int { return protocol.KeptKeySize(m) }

// RemovalSize returns the size of the record that Remove usually writes for a job with so many holders.
func RemovalSize(name []byte, holders int) int { return queues.RemovalSize(name, holders) }

// RevisedSize bounds the records of a job that gets a body of so many bytes, without the name of its queue.
func RevisedSize(body int) int { return table.RevisedSize(body) }
