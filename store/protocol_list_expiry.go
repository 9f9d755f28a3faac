package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/named"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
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
	stamp   int64 // of the expiry time that has passed
	ids     []jobid.ID
	heard   nodeset.Set // nodes that were gathered since, and knew of no later change
	untold  nodeset.Set // holders that may still have the jobs
	telling nodeset.Set // those of them that are being told,
	told    int         // and of how many jobs so far
	toldAt  int64
}

const (
	expiredJobCost  = 88  // bytes that Used counts for a job of an expiredList
	expiredListCost = 200 // and for the list, without its name

	// expiredLasts is how long the ids are kept after the last holder was told, in milliseconds. A holder whose link broke
	// meanwhile offers the jobs again.
	expiredLasts = 30_000
)

// expireJob ends a job whose list has expired.
func (s *protocol) expireJob(now int64, h uint32, q *queue, fx *Effects) {
	if s.others(h).In(s.gatheredHolders(now)) || planted.Is(planted.StaleExpiry) {
		s.purgeJob(now, h, q, Purgeable, fx)
		return
	}
	list, ok := s.expired.byName.Get(q.name)
	if !ok {
		list = &expiredList{stamp: q.list.expiry.stamp}
		s.expired.byName.Set(q.name, list)
		s.account(&s.usage.Other, expiredListCost+int64(len(q.name)))
	}
	if s.expired.jobs == nil {
		s.expired.jobs = map[jobid.ID]*expiredList{}
	}
	if id := s.slots.get(h).id; s.expired.jobs[id] == nil {
		s.expired.jobs[id], list.ids = list, append(list.ids, id)
		list.heard = s.gatheredHolders(now)
		s.account(&s.usage.Other, expiredJobCost)
	}
	list.telling = nodeset.Set{} // begin again: the job may have other holders
	s.countEvent(q, EventPurged)
	s.dropExpired(now, h, list, fx)
}

// gatheredHolders returns the nodes whose knowledge of lists this one has. A view from before a freeze does not count.
func (s *protocol) gatheredHolders(now int64) nodeset.Set {
	if now < s.rejoinedAt {
		return nodeset.Set{}
	}
	return s.view.Gathered
}

// dropExpired drops this node's copy of a job of an expiredList.
func (s *protocol) dropExpired(now int64, h uint32, list *expiredList, fx *Effects) {
	list.untold = list.untold.Or(s.others(h))
	s.end(h, wire.Gone, false, fx)
	s.freeKey(&s.slots.get(h).id, fx)
	s.drop(now, h, fx)
}

// dropIfExpired is called before the leader queues a job that has come back from another holder. It reports whether the job
// has expired here meanwhile.
func (s *protocol) dropIfExpired(now int64, h uint32, fx *Effects) bool {
	list := s.expired.jobs[s.slots.get(h).id]
	if list != nil {
		s.dropExpired(now, h, list, fx)
	}
	return list != nil
}

// noteLateCopy is called when a node sends a copy, which may have crossed the news that its job has expired. Then that news goes out
// again, and ends this node's new copy too.
func (s *protocol) noteLateCopy(from uint16, id *jobid.ID) {
	if list := s.expired.jobs[*id]; list != nil {
		list.untold = list.untold.With(from)
	}
}

// untoldOfExpiry returns the holders that do not know yet that a list has expired. They must keep the time that they have.
func (s *protocol) untoldOfExpiry(name string) nodeset.Set {
	if list, ok := s.expired.byName.Get(name); ok {
		return list.untold
	}
	return nodeset.Set{}
}

// noteRenewal is called with what another node knows about a list. A later change of the time undoes an expiry, if that node holds
// one of the jobs. It may have got its copy on the other side of a partition, so that this node does not know it as a holder.
func (s *protocol) noteRenewal(from uint16, m *wire.List) {
	list, ok := s.expired.byName.Get(string(m.Queue))
	if !ok || m.Stamp <= list.stamp {
		return
	}
	unknownHolder := s.expired.jobs[m.Element] == list && !list.heard.Has(from) // a heard node repeats this leader's changes
	if list.untold.Has(from) || unknownHolder {
		s.forgetExpired(string(m.Queue), list)
	}
}

func (s *protocol) forgetExpired(name string, list *expiredList) {
	for i := range list.ids {
		delete(s.expired.jobs, list.ids[i])
	}
	s.expired.byName.Delete(name)
	s.account(&s.usage.Other, -list.cost(name))
	if s.expired.byName.Len() == 0 {
		s.expired.jobs = nil // a map does not shrink
	}
}

func (l *expiredList) cost(name string) int64 {
	return expiredListCost + int64(len(name)) + expiredJobCost*int64(len(l.ids))
}

// forgetAllExpired leaves the lists to the next leader, which judges by the times that their holders know.
func (s *protocol) forgetAllExpired() {
	for _, name := range s.expired.byName.Keys() {
		list, _ := s.expired.byName.Get(name)
		s.forgetExpired(name, list)
	}
}

// HasExpired reports whether TellExpired may have something to do.
func (s *protocol) HasExpired() bool { return s.expired.jobs != nil }

// TellExpired goes on with telling gathered holders which jobs have expired.
func (s *protocol) TellExpired(now int64, fx *Effects) {
	gathered := s.gatheredHolders(now)
	var done []string
	for name, list := range s.expired.byName.Scan {
		list.heard = list.heard.Or(gathered)
		if list.untold = list.untold.And(s.view.Known); list.untold.Empty() {
			if now-list.toldAt > expiredLasts {
				done = append(done, name)
			}
			continue
		}
		if list.toldAt = now; list.telling.Empty() || !list.telling.In(gathered) {
			list.telling, list.told = list.untold.And(gathered), 0
		}
		if !list.telling.Empty() && len(fx.Outbox.Buf) < maxOutbox {
			s.tellExpiredList(now, name, list, fx)
		}
	}
	for _, name := range done {
		list, _ := s.expired.byName.Get(name)
		s.forgetExpired(name, list)
	}
}

func (s *protocol) tellExpiredList(now int64, name string, list *expiredList, fx *Effects) {
	for ; list.told < len(list.ids); list.told++ {
		if len(fx.Outbox.Buf) >= maxOutbox {
			return
		}
		id := &list.ids[list.told]
		if s.lives(id) { // one of them has handed it over
			s.dropExpired(now, s.index.Find(id), list, fx)
		}
		s.sendAfterAOF(list.telling, &wire.DelJob{ID: *id, Deleted: true, FreeKey: true}, fx)
	}
	told := list.telling
	list.untold, list.telling = list.untold.Minus(told), nodeset.Set{}
	if q := s.names[name]; q != nil && q.list.expiry != nil { // the list has begun anew
		s.sendList(now, q, jobid.ID{}, told, fx)
	}
}
