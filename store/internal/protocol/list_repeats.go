package protocol

import (
	"errors"
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// A follower repeats a push whose leader has failed before its reply. Both attempts make the same ids (jobid.Seed), so a node adds
// only the elements that neither it nor a follower has had. The first leader becomes a holder of these. If it has added them too, it
// hears of their end when it returns.

// ErrInDoubt says that a node cannot tell whether another attempt at a push has added its elements.
var ErrInDoubt = errors.New("store: the push may have been applied before")

// wasPushed reports whether another attempt has added an element. sure is false if this node cannot tell.
func (s *Shard) wasPushed(id *jobid.ID, earlier model.Attempt) (pushed, sure bool) {
	if h := s.Table.Handle(id); h != 0 {
		return true, s.Table.Slot(h).State() != jobstate.Acked || s.wasTaken(h)
	}
	if earlier.At == 0 {
		return false, true
	}
	if taken, found := s.PastElements.Find(id.Rank()); found {
		return true, taken
	}
	if s.orphanAcks[*id] != nil {
		return true, true
	}
	return false, s.PastElements.Covers(earlier.At) && !id.AtMostOnce() // only the first leader would know an at-most-once element
}

// PushOnce pushes elements whose ids come from a seed, except those that an earlier attempt has added. It refuses as Push does. It
// may also refuse with ErrInDoubt. It changes specs.
func (s *Shard) PushOnce(now unit.Millis, specs []model.Spec, existing bool, earlier model.Attempt, fx *model.Effects) (length, waiting int, err error) {
	name := specs[0].Queue
	adder := specs[0].Adder
	count := len(specs)
	sync := specs[0].Sync
	var pushed []jobid.ID
	specs = slices.DeleteFunc(specs, func(spec model.Spec) bool {
		was, sure := s.wasPushed(&spec.ID, earlier)
		if !sure {
			err = ErrInDoubt
		}
		if was {
			pushed = append(pushed, spec.ID)
		}
		return was
	})
	for i := range specs {
		specs[i].FirstLeader = earlier.Leader
	}
	existing = existing && len(pushed) == 0
	if err == nil && len(specs) > 0 {
		length, waiting, err = s.Push(now, specs, existing, fx)
	}
	if err != nil || len(pushed) == 0 {
		return length, waiting, err
	}
	return max(length, s.Queues.Len(name), count), waiting + s.awaitPushed(now, pushed, sync, adder), nil
}

// awaitPushed lets a second producer wait for the copies of elements that an earlier attempt has added. It returns for how many it waits.
func (s *Shard) awaitPushed(now unit.Millis, ids []jobid.ID, sync uint16, second model.Adder) (waiting int) {
	for i := range ids {
		if second == nil || !s.Table.Lives(&ids[i]) {
			continue
		}
		if h := s.Table.Handle(&ids[i]); s.adders[h] != nil {
			s.adders[h] = twoAdders{s.adders[h], second}
			waiting++
		} else if s.reconfirm(now, h, sync, second) {
			waiting++
		}
	}
	return waiting
}

type twoAdders [2]model.Adder

// Added implements Adder.
func (a twoAdders) Added(err error) {
	a[0].Added(err)
	a[1].Added(err)
}

// notePastElement is called before a node of a cluster drops a job, or tells the leader that it has ended.
func (s *Shard) notePastElement(now unit.Millis, id *jobid.ID) {
	if id.MayBeSeeded() {
		s.PastElements.Add(now, id.Rank(), s.wasTaken(s.Table.Handle(id)))
	}
}

// wasTaken reports whether an element was acknowledged or moved. One that was deleted may belong to a push that was refused.
func (s *Shard) wasTaken(h jobid.Handle) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked && !s.Table.WasDeleted(h) {
		return true
	}
	_, moved := s.Table.Successor(j.ID())
	return moved
}
