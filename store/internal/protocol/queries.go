package protocol

import (
	"bytes"
	"sort"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A read of a queue that is no list asks each node for its share, and for pages of its jobs. This file has the answers. They
// change nothing.

// pageBytes limits a page, as model.PageJobs does. A page has one job even if that is larger.
const pageBytes = 256 << 10

// Share returns what this node has of a queue.
func (s *Shard) Share(now unit.Millis, name []byte) wire.Share {
	share := s.Queues.ShareOf(now, name)
	if q := s.Queues.Lookup(name); q != nil && !share.Moving {
		share.Moving = s.Rejoins(now, name) || s.Takeover.concerns(q)
	}
	return share
}

// passingTime is how long after a takeover its jobs may still be on their way to the leader, in milliseconds.
const passingTime = 2000

// ClusterShare counts those jobs of a queue that no other node counts. Jobs move all the time, so only a takeover unsettles it.
func (s *Shard) ClusterShare(now unit.Millis, name []byte, leads bool) model.Inventory {
	in := s.Queues.ClusterShare(now, name, leads)
	if in.Inherited > 0 || s.Takeover.hasQueuedSince(now-passingTime) {
		in.Unsettled = s.Share(now, name).Moving
	}
	return in
}

// Page adds a page of a queue to an answer.
func (s *Shard) Page(name []byte, p *wire.Page, answer *wire.SurveyReply) {
	length := s.Queues.Len(name)
	q := s.Queues.Lookup(name)
	jobAt := func(i int) (*table.Slot, model.Place) {
		if p.Backward {
			i = length - 1 - i
		}
		h := q.Queued(i)
		j := s.Table.Slot(h)
		return j, model.Place{Priority: s.Table.Priority(h), Created: s.Table.PlaceOf(h), ID: *j.ID()}
	}
	passed := 0
	if p.After != (wire.Place{}) {
		passed = sort.Search(length, func(i int) bool {
			_, place := jobAt(i)
			return model.CompareInPage(p, wire.Place(place), p.After) > 0
		})
	}
	stride := int(min(p.Stride, uint32(length+1)))
	next := passed + stride - 1
	count := int(min(p.Count, model.PageJobs))
	for size := 0; next < length && len(answer.Jobs) < count && size < pageBytes; next += stride {
		j, place := jobAt(next)
		job := wire.PageJob{Place: wire.Place(place), Equal: p.Compare && bytes.Equal(s.Table.BodyOf(j), p.Wanted)}
		if p.Bodies {
			job.Body = bytes.Clone(s.Table.BodyOf(j))
		}
		answer.Jobs = append(answer.Jobs, job)
		size += len(job.Body)
	}
	answer.Passed = uint32(passed)
	answer.More = next < length
}
