package search

import (
	"cmp"
	"runtime"
	"slices"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// Claim is what a node has of a job. The values are part of the protocol between nodes.
type Claim uint8

// The claims, the weakest first.
const (
	Copy       Claim = iota
	LeaderCopy       // a copy of a job that the leader serves
	Owned
	Omitted // the job has ended, or is exported at the position of its origin
	Origin  // this node has replaced the job, and has its successor or has saved it
)

// Entry is a job that a node has found for an export.
type Entry struct {
	Position   uint64
	ID         jobid.ID
	Revision   uint64
	Generation uint32
	Size       uint32 // about that of its line, in bytes
	Claim      Claim
	Holder     uint16 // for the node that compares entries: who has sent this one
}

const (
	lineOverhead = 200       // about what a line has besides the texts of its job, in bytes
	exportVisits = 1 << 16   // jobs after which Find stops, even if none was wanted
	fetchBytes   = 256 << 10 // of bodies that are read under one lock
)

// Compare orders entries by position and id.
func (a *Entry) Compare(b *Entry) int {
	if a.Position != b.Position {
		return cmp.Compare(a.Position, b.Position)
	}
	return jobid.Compare(a.ID, b.ID)
}

// Outranks reports whether a knows more than b about the same job.
func (a *Entry) Outranks(b *Entry) bool {
	switch {
	case a.Claim >= Omitted || b.Claim >= Omitted:
	case a.Generation != b.Generation:
		return a.Generation > b.Generation
	case a.Revision != b.Revision:
		return a.Revision > b.Revision
	}
	return a.Claim > b.Claim
}

// Find calls yield with the entries from one position to just before next, in order. It stops at the position end, or when they
// have about so many bytes. An id may have several entries. wanted runs under a shard's lock.
func (e *Export) Find(from, end uint64, bytes int, wanted func(queue string) bool, yield func(*Entry)) (next uint64) {
	var batch []Entry
	var order []uint64 // the Sum of each entry, and its index; numbers sort much faster
	for visits := 0; from < end && bytes > 0 && visits < exportVisits; visits += indexBatch {
		runtime.Gosched()
		next = min(end, e.batchEnd(from))
		batch = e.appendOrigins(e.appendHeld(batch[:0], from, next, wanted), from, next) // in this order, no replacement is missed
		order = sortedOrder(order[:0], batch)
		for _, i := range order {
			bytes -= int(batch[uint32(i)].Size)
			yield(&batch[uint32(i)])
		}
		from = next
	}
	return from
}

// sortedOrder appends a number for each entry of one section, in their order. Its low half is the index of the entry.
func sortedOrder(order []uint64, batch []Entry) []uint64 {
	for i := range batch {
		order = append(order, batch[i].Position<<sumBits|uint64(i))
	}
	slices.Sort(order)
	for i := 1; i < len(order); i++ {
		if order[i]>>sumBits == order[i-1]>>sumBits {
			slices.SortFunc(order, func(a, b uint64) int { return batch[uint32(a)].Compare(&batch[uint32(b)]) })
			break
		}
	}
	return order
}

// batchEnd returns the position that is about indexBatch jobs after another one, or the end of its section.
func (e *Export) batchEnd(from uint64) uint64 {
	jobs := 0
	first, last := e.searcher.shardsAt(from)
	for _, sh := range e.searcher.shards.All()[first:last] {
		sh.Read(func(s *store.Shard) { jobs += s.Jobs() })
	}
	e.searcher.tracker.mu.Lock()
	defer e.searcher.tracker.mu.Unlock()
	return min(sectionEnd(from), from+indexBatch<<sumBits/uint64(max(indexBatch, jobs, len(e.origins), e.savedBytes/savedOverhead)))
}

// appendHeld appends the jobs in a range of positions of one section.
func (e *Export) appendHeld(found []Entry, from, to uint64, wanted func(queue string) bool) []Entry {
	first, last := e.searcher.shardsAt(from)
	for _, sh := range e.searcher.shards.All()[first:last] {
		sh.Read(func(s *store.Shard) {
			before := len(found)
			s.Queues.Holdings(model.Sums{Low: uint32(from), High: uint32(to - 1)}, func(queue string, h model.Holding) {
				if at := PositionOf(&h.ID); at >= from && at < to && wanted(queue) {
					found = append(found, Entry{
						Position: at, ID: h.ID, Revision: h.Revision, Generation: h.Generation, Size: h.Size + lineOverhead, Claim: claimOf(&h),
					})
				}
			})
			e.omitSuccessors(found[before:])
		})
	}
	return found
}

func claimOf(h *model.Holding) Claim {
	switch {
	case h.Ended:
		return Omitted
	case h.Own:
		return Owned
	case h.LeaderServes:
		return LeaderCopy
	}
	return Copy
}

// Fetch calls yield with each of some jobs or with what has taken its place, perhaps under the shard's lock. It returns the ids for
// which this node has neither.
func (e *Export) Fetch(now unit.Millis, ids []jobid.ID, yield func(model.Exported)) (missing []jobid.ID) {
	for all := e.searcher.shards; len(ids) > 0; {
		runtime.Gosched()
		sh := all.ByHash(ids[0].Hash())
		sh.Read(func(s *store.Shard) {
			for bytes := 0; len(ids) > 0 && bytes < fetchBytes && all.ByHash(ids[0].Hash()) == sh; ids = ids[1:] {
				bytes += fetchBytes / indexBatch
				if job, ok := s.Queues.Export(now, &ids[0]); ok {
					bytes += len(job.Body)
					yield(job)
				} else {
					missing = append(missing, ids[0])
				}
			}
		})
	}
	return slices.DeleteFunc(missing, func(id jobid.ID) bool { return e.fetchSuccessor(now, id, yield) || e.fetchSaved(id, yield) })
}

// fetchSuccessor follows a job that was replaced. It tries again if the job has just moved on to another shard.
func (e *Export) fetchSuccessor(now unit.Millis, origin jobid.ID, yield func(model.Exported)) (found bool) {
	all := e.searcher.shards
	for id, movedOn := e.presentID(origin), true; id != origin && movedOn; {
		sh := all.ByHash(id.Hash())
		sh.Read(func(s *store.Shard) {
			id = e.presentID(origin)
			movedOn = all.ByHash(id.Hash()) != sh
			if job, ok := s.Queues.Export(now, &id); ok {
				found = true
				yield(job)
			}
		})
	}
	return found
}
