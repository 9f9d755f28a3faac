package protocol

import (
	"bytes"
	"sort"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// A read of a queue that is no list asks each node for its share, and for pages of its jobs. This file has the answers. They
// change nothing.

const (
	// PageJobs and pageBytes limit a page. It has one job even if that is larger.
	PageJobs  = 4096
	pageBytes = 256 << 10
)

// Share returns what this node has of a queue.
func (s *Shard) Share(now int64, name []byte) wire.Share {
	share := s.ShareOf(now, name)
	if q := s.Lookup(name); q != nil && !share.Moving {
		share.Moving = s.isTakingOver(q)
	}
	return share
}

// Page adds a page of a queue to an answer.
func (s *Shard) Page(name []byte, p *wire.Page, answer *wire.SurveyReply) {
	length, q := s.Len(name), s.Lookup(name)
	jobAt := func(i int) (*table.Slot, model.Place) {
		if p.Backward {
			i = length - 1 - i
		}
		h := q.Queued(i)
		j := s.Slot(h)
		return j, model.Place{Priority: s.Priority(h), Created: s.PlaceOf(h), ID: *j.ID()}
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
		job := wire.PageJob{Place: wire.Place(place), Equal: p.Compare && bytes.Equal(s.BodyOf(j), p.Wanted)}
		if p.Bodies {
			job.Body = bytes.Clone(s.BodyOf(j))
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
	return model.Place(a).Compare(model.Place(b))
}
