package shards

import (
	"bytes"
	"slices"

	"github.com/disqo/disqo/store"
)

// Jobs can enter and leave a locked queue while its TxLock pauses. The positions that the owner has read are then stale.

// readSet has the queues whose positions the owner of a TxLock relies on.
type readSet struct {
	queues []readQueue
	stale  bool
}

type readQueue struct {
	name    []byte
	version store.Version // at the beginning of the latest pause
}

// NoteRead says that the owner relies on the present positions in a queue. The name must stay valid until End.
func (h *TxLock) NoteRead(queue []byte) {
	h.reads.queues = append(h.reads.queues, readQueue{name: queue})
}

// HasRead reports whether NoteRead was called for a queue.
func (h *TxLock) HasRead(queue []byte) bool {
	return slices.ContainsFunc(h.reads.queues, func(q readQueue) bool { return bytes.Equal(q.name, queue) })
}

// ReadsAreStale reports whether others have changed a queue since NoteRead.
func (h *TxLock) ReadsAreStale() bool { return h.reads.stale }

// saveVersions is called before a pause, while the gates are closed.
func (h *TxLock) saveVersions() {
	for i := range h.reads.queues {
		q := &h.reads.queues[i]
		h.outer.ByQueue(q.name).Read(func(s *store.Shard) { q.version = s.Version(q.name) })
	}
}

// compareVersions is called after a pause, when the gates are closed again.
func (h *TxLock) compareVersions() {
	for _, q := range h.reads.queues {
		h.outer.ByQueue(q.name).Read(func(s *store.Shard) {
			if s.HasQueue(q.name) && s.ChangedSince(q.name, q.version) {
				h.reads.stale = true
			}
		})
	}
}
