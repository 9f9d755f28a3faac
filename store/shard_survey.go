package store

import (
	"bytes"
	"sort"

	"github.com/disqo/disqo/store/wire"
)

// A read of a queue that is no list asks each node for its share, and for pages of its jobs. This file has the answers. They
// change nothing.

const (
	// PageJobs and pageBytes limit a page. It has one job even if that is larger.
	PageJobs  = 4096
	pageBytes = 256 << 10

	// transitTime is how long a job that this node has given away counts as on its way, in milliseconds.
	transitTime = 100
)

// Share returns what this node has of a queue.
func (s *Shard) Share(now int64, name []byte) wire.Share {
	share, q := wire.Share{List: s.IsList(now, name)}, s.lookup(name)
	if q == nil {
		return share
	}
	share.Known, share.List, share.Tail = true, share.List || q.list.isInUse(), uint8(q.list.tail)
	share.Len, share.Inherited = uint32(s.Len(name)), uint32(q.inherited.Queued)
	share.Digest, share.Entered = q.list.version.digest, q.list.version.entered

	passesOn := s.view.Ending || s.isList(q) && !s.view.Role.leads()
	gaveLately := (passesOn || s.view.Leaving) && q.live && now-q.atime < transitTime
	passedLately := now < q.list.passedAt+transitTime // the queue may have stopped being a list since
	aboutToGive := passesOn && share.Len > 0
	share.Moving = gaveLately || passedLately || aboutToGive || s.isTakingOver(q)
	return share
}

// Page adds a page of a queue to an answer.
func (s *Shard) Page(name []byte, p *wire.Page, answer *wire.Surveyed) {
	length, q := s.Len(name), s.lookup(name)
	jobAt := func(i int) (*slot, Place) {
		if p.Backward {
			i = length - 1 - i
		}
		h, _ := q.jobs.GetAt(i)
		j := s.slots.get(h)
		return j, Place{s.priority(h), s.slots.place(h), j.id}
	}
	passed := 0
	if p.After != (wire.Place{}) {
		passed = sort.Search(length, func(i int) bool {
			_, place := jobAt(i)
			return CompareInPage(p, wire.Place(place), p.After) > 0
		})
	}
	stride := int(min(p.Stride, uint32(length+1)))
	next, count := passed+stride-1, int(min(p.Count, PageJobs))
	for size := 0; next < length && len(answer.Jobs) < count && size < pageBytes; next += stride {
		j, place := jobAt(next)
		job := wire.PageJob{Place: wire.Place(place), Equal: p.Compare && bytes.Equal(s.bodyOf(j), p.Wanted)}
		if p.Bodies {
			job.Body = bytes.Clone(s.bodyOf(j))
		}
		answer.Jobs, size = append(answer.Jobs, job), size+len(job.Body)
	}
	answer.Passed, answer.More = uint32(passed), next < length
}

// CompareInPage returns a negative number if a comes before b in the direction of a page.
func CompareInPage(p *wire.Page, a, b wire.Place) int {
	if p.Backward {
		a, b = b, a
	}
	return Place(a).Compare(Place(b))
}
