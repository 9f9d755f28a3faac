package protocol

import (
	"bytes"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Clients can wait for the end of a job (WAITJOB, or its channel). Their node asks all others to say when the job ends
// there, and repeats that as long as a client waits. Any node may have the job, or get it later.
//
// A job is gone if no node knows it. But it may move from a node that has not answered yet to one that has. So all nodes
// are asked twice, and a node that gets a watched job in between says so before its second answer.

// watch is a job whose end somebody waits for.
type watch struct {
	own    bool        // a client of this node does
	silent nodeset.Set // nodes that have not said yet whether they know the job
	again  bool        // they are asked for the second time
	nodes  nodeset.Set // nodes whose clients do
	until  unit.Millis // when these are forgotten, unless they ask again
}

// watches has the jobs whose end somebody waits for.
type watches struct {
	named.Table[watch]              // by id
	renewed            named.Cursor // how far RenewWatches is
	nextAt             unit.Millis  // when it begins again
	responsive, needed nodeset.Set  // the nodes that could answer, and that had to, when it last ran
}

// hurry lets RenewWatches visit all watches as soon as it can.
func (w *watches) hurry() { w.nextAt = 0 }

// of returns the watch of a job, or nil.
func (w *watches) of(id *jobid.ID) *watch {
	if w.Len() == 0 { // each job that ends comes here
		return nil
	}
	return w.Find(string(id[:]))
}

const (
	watchCost  = named.EntryCost + 96 + 24 // bytes that Used counts for a watch
	watchRenew = 30_000                    // milliseconds until other nodes are asked again
	watchLasts = 3 * watchRenew            // milliseconds until a node is forgotten that does not ask again
	watchesMax = 1 << 16                   // of a shard; beyond that, only jobs that are here are watched
)

// Watch lets the end of a job be reported in Effects.Ended. It returns at once how the job ended if that is known. ok is
// false if the job is not here, and there is no space for another watch.
func (s *Shard) Watch(id *jobid.ID, fx *model.Effects) (outcome wire.Outcome, ok bool) {
	outcome = s.outcome(id)
	if outcome != wire.Lives && outcome != wire.Unknown {
		return outcome, true
	}
	w := s.watchOf(id)
	if w == nil {
		return wire.Lives, false
	}
	if s.askOutcome(id, w, firstQuestion, fx) {
		w.own = true
		return wire.Lives, true
	}
	if w.own { // other clients have waited before
		fx.Ended = append(fx.Ended, model.Ended{ID: *id, Outcome: wire.Gone, Watched: true})
	}
	s.dropWatch(id)
	return wire.Gone, true
}

// The values of the argument again.
const (
	repeatedQuestion = true
	firstQuestion    = false
)

// askOutcome asks the other nodes to say how a job ends. It returns false if the job is gone, because there is none to ask.
func (s *Shard) askOutcome(id *jobid.ID, w *watch, again bool, fx *model.Effects) bool {
	w.silent = s.Table.View().Responsive().Or(s.Table.View().Known.Minus(s.Table.View().Lost))
	w.again = again
	if s.gone(id, w) {
		return false
	}
	s.send(s.Table.View().Responsive(), &wire.Watch{ID: *id}, fx)
	if s.outcome(id) != wire.Unknown {
		w.silent = nodeset.Set{}
	}
	return true
}

// noteArrival is called when this node gets a copy of a job. Those who wait for it must not take it for gone.
func (s *Shard) noteArrival(id *jobid.ID, fx *model.Effects) {
	if w := s.watches.of(id); w != nil {
		w.silent = nodeset.Set{}
		s.send(w.nodes, &wire.Ended{ID: *id, Outcome: wire.Lives}, fx)
	}
}

// gone reports whether no node knows a job. One that is down may come back with it, until it counts as lost.
func (s *Shard) gone(id *jobid.ID, w *watch) bool {
	return s.outcome(id) == wire.Unknown && w.silent.Empty() && s.Table.View().Known.Minus(s.Table.View().Lost).In(s.Table.View().Responsive())
}

// watchOf returns the watch of a job. It makes one if there is none, unless the job is not here and there is no space.
func (s *Shard) watchOf(id *jobid.ID) *watch {
	w := s.watches.of(id)
	space := s.watches.Len() < watchesMax && s.Table.MayGrowOther()
	if allowed := space || s.Table.Lives(id); w == nil && allowed {
		w = &watch{}
		s.watches.Set(string(id[:]), w)
		s.Table.AccountOther(watchCost)
	}
	return w
}

func (s *Shard) dropWatch(id *jobid.ID) {
	s.watches.Delete(string(id[:]))
	s.Table.AccountOther(-watchCost)
}

// outcome returns what this node knows about the end of a job.
func (s *Shard) outcome(id *jobid.ID) wire.Outcome {
	if f := s.Table.Finished().Find(id); f != nil {
		return f.Outcome()
	}
	h := s.Table.Handle(id)
	if h == 0 {
		return wire.Unknown
	}
	switch s.Table.Slot(h).State() {
	case jobstate.Acked:
		if s.Table.WasDeleted(h) && !planted.Is(planted.DoneForDeleted) {
			return wire.Gone
		}
		if s.remembersFailure(id) {
			return wire.Died
		}
		return wire.Done
	case jobstate.Dead:
		return wire.Died
	}
	return wire.Lives
}

// RenewWatches goes on with asking the other nodes again about the jobs that clients of this node wait for, and with
// forgetting the others. It begins anew when a node answers again, or need not answer any more.
func (s *Shard) RenewWatches(now unit.Millis, waits func(*jobid.ID) bool, fx *model.Effects) {
	all := &s.watches
	responsive := s.Table.View().Responsive()
	needed := s.Table.View().Known.Minus(s.Table.View().Lost)
	if !responsive.In(all.responsive) || !all.needed.In(needed) {
		all.hurry()
	}
	all.responsive = responsive
	all.needed = needed
	if all.renewed.Done() && now >= all.nextAt {
		all.renewed = named.Cursor{}
		all.nextAt = now + watchRenew
	}
	all.Step(&all.renewed, func(name string, w *watch) bool {
		id := jobid.ID([]byte(name))
		if w.until <= now {
			w.nodes = nodeset.Set{}
		}
		w.own = w.own && waits(&id)
		if w.own && !s.askOutcome(&id, w, firstQuestion, fx) {
			w.own = false
			fx.Ended = append(fx.Ended, model.Ended{ID: id, Outcome: wire.Gone, Watched: true})
		}
		if !w.own && w.nodes.Empty() {
			s.dropWatch(&id)
		}
		return true
	})
}

// flushWatches is called before all jobs are dropped. Those that no other node holds are gone. The other watches stay.
func (s *Shard) flushWatches(fx *model.Effects) {
	for _, name := range s.watches.Keys() {
		id := jobid.ID([]byte(name))
		if h := s.Table.Handle(&id); h != 0 && s.Table.Others(h).Empty() {
			s.end(h, wire.Gone, noDeathHere, fx)
		}
	}
	s.watches.hurry()
}

// onWatch is called when a client of another node waits for the end of a job.
//
// Invariant: the sender gets an answer now. Unless the job has ended, it gets another one at the end, or is asked to
// repeat.
func (s *Shard) onWatch(now unit.Millis, from nodeset.Node, id *jobid.ID, fx *model.Effects) {
	outcome := s.outcome(id)
	if outcome == wire.Lives || outcome == wire.Unknown {
		if w := s.watchOf(id); w != nil {
			w.nodes = w.nodes.With(from)
			w.until = now + watchLasts
		} else {
			s.NoteMissed(from)
		}
	}
	s.sendEnded(id, nodeset.Of(from), outcome, fx)
}

// sendEnded tells nodes how a job has ended. An acknowledgement waits for the AOF, so that no restart takes it back.
func (s *Shard) sendEnded(id *jobid.ID, to nodeset.Set, outcome wire.Outcome, fx *model.Effects) {
	m, acknowledged := s.describeEnd(id, outcome)
	s.post(to, m, acknowledged, fx)
}

// describeEnd returns what those who wait for a job are told. To them, a job that was acknowledged as a failure is dead. The
// texts belong to the store.
func (s *Shard) describeEnd(id *jobid.ID, outcome wire.Outcome) (m *wire.Ended, acknowledged bool) {
	m = &wire.Ended{ID: *id, Outcome: outcome}
	if f := s.Table.Finished().Find(id); f != nil {
		m.Queue = []byte(f.Job.Queue)
	}
	if h := s.Table.Handle(id); h != 0 {
		m.Queue = []byte(s.Queues.JobQueue(s.Table.Slot(h)).Name()) // not every user may hear of every queue
		if a := s.Table.AttributesOf(h); a != nil && outcome == wire.Died {
			m.Reason = a.Reason
		}
	}
	if end := s.endOf(0, id); end != nil && end.Fate == wire.Failed {
		m.Outcome = wire.Died
		m.Reason = wire.CutText(end.Result, wire.MaxReason)
		return m, true
	}
	if outcome == wire.Done {
		m.Result = s.resultOf(id)
	}
	return m, outcome == wire.Done
}

// onEnded is called when another node says how a job has ended there.
//
// Invariant: "I do not know the job" ends a wait only when every member has said so twice.
func (s *Shard) onEnded(from nodeset.Node, m *wire.Ended, fx *model.Effects) {
	w := s.watches.of(&m.ID)
	if w == nil || !w.own {
		return
	}
	outcome := m.Outcome
	switch outcome {
	case wire.Lives:
		w.silent = nodeset.Set{}
		return
	case wire.Unknown:
		knew := w.silent.Has(from)
		w.silent = w.silent.Without(from)
		if !knew || !s.gone(&m.ID, w) {
			return
		}
		if !w.again && s.askOutcome(&m.ID, w, repeatedQuestion, fx) {
			return
		}
		outcome = wire.Gone
	}
	e := model.Ended{ID: m.ID, Queue: string(m.Queue), Outcome: outcome, Reason: string(m.Reason), Result: bytes.Clone(m.Result), Watched: true}
	w.own = false
	if w.nodes.Empty() {
		s.dropWatch(&m.ID)
	}
	fx.Ended = append(fx.Ended, e)
}

// The values of the argument here.
const (
	diedHere    = true
	noDeathHere = false
)

// end tells those who wait for the end of a job. A dead job is always reported.
func (s *Shard) end(h jobid.Handle, outcome wire.Outcome, here bool, fx *model.Effects) {
	j := s.Table.Slot(h)
	if outcome != wire.Died {
		s.Table.NoteKeyEnded(h)
	}
	w := s.watches.of(j.ID())
	if w == nil && !here {
		return
	}
	m, _ := s.describeEnd(j.ID(), outcome)
	e := model.Ended{ID: *j.ID(), Queue: s.Queues.JobQueue(j).Name(), Outcome: m.Outcome, Reason: string(m.Reason), Result: bytes.Clone(m.Result), Here: here}
	if w != nil {
		e.Watched = w.own
		if !planted.Is(planted.UnreportedEnd) {
			s.sendEnded(j.ID(), w.nodes, outcome, fx)
		}
		s.dropWatch(j.ID())
	}
	if e.Watched || here {
		fx.Ended = append(fx.Ended, e)
	}
}
