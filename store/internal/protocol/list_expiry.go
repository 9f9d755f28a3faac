package protocol

import (
	"github.com/disqo/disqo/store/internal/queues"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A leader that cannot hear a holder of a list does not know whether that node has changed the list's expiry time. Either of
// them may be the one that is cut off. So when the time comes, the leader drops only its own copies, and remembers their ids.
// It tells each other holder when it has gathered that node's elements. If the node names a later change of the time instead,
// the leader forgets the expiry, and gathers the elements again.
//
// Invariant: an expiry deletes a job at another holder only after the leader has heard what that holder knows about the list.

// expiredLists has the lists that have expired at this leader, and not at all of their holders.
type expiredLists struct {
	byName named.Table[expiredList]
	jobs   map[jobid.ID]*expiredList
}

type expiredList struct {
	stamp      unit.Millis // of the expiry time that has passed
	ids        []jobid.ID
	cutoff     wire.Cutoff // spares the jobs that were imported again since
	heard      nodeset.Set // nodes that were gathered since, and knew of no later change
	uninformed nodeset.Set // holders that may still have the jobs
	telling    nodeset.Set // those of them that are being told,
	told       int         // and of how many jobs so far
	toldAt     unit.Millis
}

const (
	expiredJobCost  = 88  // bytes that Used counts for a job of an expiredList
	expiredListCost = 200 // and for the list, without its name

	// expiredLasts is how long the ids are kept after the last holder was told, in milliseconds. A holder whose link broke
	// meanwhile offers the jobs again.
	expiredLasts = 30_000
)

// expireJob ends a job whose list has expired.
func (s *Shard) expireJob(now unit.Millis, h jobid.Handle, q *queues.Queue, fx *model.Effects) {
	if !s.dropIfUnheard(now, h, q, &queues.Expired{Stamp: q.ExpiryStamp()}, fx) {
		s.purgeJob(now, h, q, model.Purgeable, fx)
	}
}

// dropIfUnheard drops only this node's copy of an expired job if one of its holders may know of a renewal, and reports whether it did.
func (s *Shard) dropIfUnheard(now unit.Millis, h jobid.Handle, q *queues.Queue, e *queues.Expired, fx *model.Effects) bool {
	decides := s.Table.View().Role.Decides() && !e.Renewed
	if decides {
		e.Heard = e.Heard.Or(s.gatheredHolders(now))
	}
	if s.Table.Others(h).In(e.Heard) || planted.Is(planted.StaleExpiry) {
		return false
	}
	s.Queues.CountEvent(q, model.EventPurged)
	if decides {
		s.dropExpired(now, h, s.rememberExpired(now, h, q, e.Stamp), fx)
	} else {
		s.dropExpired(now, h, &expiredList{}, fx)
	}
	return true
}

// rememberExpired adds a job to the expiredList of its queue, and returns that.
func (s *Shard) rememberExpired(now unit.Millis, h jobid.Handle, q *queues.Queue, stamp unit.Millis) *expiredList {
	list, ok := s.expired.byName.Get(q.Name())
	if !ok {
		list = &expiredList{stamp: stamp}
		s.expired.byName.Set(q.Name(), list)
		s.Table.AccountOther(expiredListCost + int64(len(q.Name())))
	}
	if s.expired.jobs == nil {
		s.expired.jobs = map[jobid.ID]*expiredList{}
	}
	if id := *s.Table.Slot(h).ID(); s.expired.jobs[id] == nil {
		s.expired.jobs[id] = list
		list.ids = append(list.ids, id)
		list.heard = s.gatheredHolders(now)
		s.Table.AccountOther(expiredJobCost)
	}
	list.cutoff = max(list.cutoff, s.Table.CutoffOf(h))
	list.telling = nodeset.Set{} // begin again: the job may have other holders
	return list
}

// gatheredHolders returns the nodes whose knowledge of lists this one has. A view from before a freeze does not count.
func (s *Shard) gatheredHolders(now unit.Millis) nodeset.Set {
	if s.Table.IsRejoining(now) {
		return nodeset.Set{}
	}
	return s.Table.View().Gathered
}

// dropExpired drops this node's copy of a job of an expiredList.
func (s *Shard) dropExpired(now unit.Millis, h jobid.Handle, list *expiredList, fx *model.Effects) {
	list.uninformed = list.uninformed.Or(s.Table.Others(h))
	s.end(h, wire.Gone, noDeathHere, fx)
	s.Table.FreeKey(s.Table.Slot(h).ID(), fx)
	s.drop(now, h, fx)
}

// dropIfExpired is called before the leader queues a job that has come back from another holder. It reports whether the job
// has expired here meanwhile.
func (s *Shard) dropIfExpired(now unit.Millis, h jobid.Handle, fx *model.Effects) bool {
	list := s.expired.jobs[*s.Table.Slot(h).ID()]
	if list != nil {
		s.dropExpired(now, h, list, fx)
	}
	return list != nil
}

// noteLateCopy is called when a node sends a copy, which may have crossed the news that its job has expired. Then that news goes out
// again, and ends this node's new copy too.
func (s *Shard) noteLateCopy(from nodeset.Node, id *jobid.ID) {
	if list := s.expired.jobs[*id]; list != nil {
		list.uninformed = list.uninformed.With(from)
	}
}

// uninformedOfExpiry returns the holders that do not know yet that a list has expired. They must keep the time that they have.
func (s *Shard) uninformedOfExpiry(name string) nodeset.Set {
	if list, ok := s.expired.byName.Get(name); ok {
		return list.uninformed
	}
	return nodeset.Set{}
}

// noteRenewal is called with what another node knows about a list. A later change of the time undoes an expiry, if that node holds
// one of the jobs. It may have got its copy on the other side of a partition, so that this node does not know it as a holder.
func (s *Shard) noteRenewal(from nodeset.Node, m *wire.List) {
	for _, r := range s.Queues.RemovalsOf(string(m.Queue)) {
		if e := r.Expired; e != nil && m.Stamp > e.Stamp && !e.Heard.Has(from) {
			e.Renewed = true
		}
	}
	list, ok := s.expired.byName.Get(string(m.Queue))
	if !ok || m.Stamp <= list.stamp {
		return
	}
	unknownHolder := s.expired.jobs[m.Element] == list && !list.heard.Has(from) // a heard node repeats this leader's changes
	if list.uninformed.Has(from) || unknownHolder {
		s.forgetExpired(string(m.Queue), list)
	}
}

func (s *Shard) forgetExpired(name string, list *expiredList) {
	for i := range list.ids {
		delete(s.expired.jobs, list.ids[i])
	}
	s.expired.byName.Delete(name)
	s.Table.AccountOther(-list.cost(name))
	if s.expired.byName.Len() == 0 {
		s.expired.jobs = nil // a map does not shrink
	}
}

func (l *expiredList) cost(name string) int64 {
	return expiredListCost + int64(len(name)) + expiredJobCost*int64(len(l.ids))
}

// forgetAllExpired leaves the lists to the next leader, which judges by the times that their holders know.
func (s *Shard) forgetAllExpired() {
	for _, name := range s.expired.byName.Keys() {
		list, _ := s.expired.byName.Get(name)
		s.forgetExpired(name, list)
	}
}

// HasExpired reports whether TellExpired may have something to do.
func (s *Shard) HasExpired() bool { return s.expired.jobs != nil }

// TellExpired goes on with telling gathered holders which jobs have expired.
func (s *Shard) TellExpired(now unit.Millis, fx *model.Effects) {
	gathered := s.gatheredHolders(now)
	var done []string
	for name, list := range s.expired.byName.Scan {
		list.heard = list.heard.Or(gathered)
		list.uninformed = list.uninformed.And(s.Table.View().Known)
		if list.uninformed.Empty() {
			if now-list.toldAt > expiredLasts {
				done = append(done, name)
			}
			continue
		}
		list.toldAt = now
		if list.telling.Empty() || !list.telling.In(gathered) {
			list.telling = list.uninformed.And(gathered)
			list.told = 0
		}
		if !list.telling.Empty() && len(fx.Outbox.Buf) < model.MaxOutbox {
			s.tellExpiredList(now, name, list, fx)
		}
	}
	for _, name := range done {
		list, _ := s.expired.byName.Get(name)
		s.forgetExpired(name, list)
	}
}

func (s *Shard) tellExpiredList(now unit.Millis, name string, list *expiredList, fx *model.Effects) {
	for ; list.told < len(list.ids); list.told++ {
		if len(fx.Outbox.Buf) >= model.MaxOutbox {
			return
		}
		id := &list.ids[list.told]
		if s.Table.Lives(id) { // one of them has handed it over
			s.dropExpired(now, s.Table.Handle(id), list, fx)
		}
		s.sendAfterAOF(list.telling, &wire.DelJob{ID: *id, Deleted: true, FreeKey: true, Cutoff: list.cutoff}, fx)
	}
	told := list.telling
	list.uninformed = list.uninformed.Minus(told)
	list.telling = nodeset.Set{}
	if q := s.Queues.Named(name); q != nil && q.HasExpiry() { // the list has begun anew
		s.sendList(now, q, jobid.ID{}, told, fx)
	}
}
