package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/internal/tombstone"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// An import adds jobs under their old ids, which the cluster may have used before. So the nodes must first agree that an id is free
// (server/command/transfer/import_check.go):
//
//   - The client's node asks all nodes twice what they have of the id (Presence), and flushes the links in between. It adds the job only
//     if no node had a copy, an acknowledgement or a consumer's result either time. So no SETACK or DELJOB for the earlier job is still
//     on its way.
//   - The second question makes each node forget the id's kept key, its orphan ack, and a result that says "deleted" or "expired"
//     (ForgetEnd). A node answers when its AOF has that, so a crash cannot bring an acknowledgement back.
//
// The job keeps its creation time, which is its place in the queue. Its head start dates it to the import, so earlier purges spare it.

// Times in milliseconds.
const (
	leastRestoredTTL = 1000 // a job must not expire while it waits for its copies
	delayTolerance   = 2000 // by which a due time may differ from the end of the DELAY, and still stand for it
)

// Presence returns what this node has of a job. mayUse says whether the client may touch a queue: an id of another one counts as Present.
func (s *Shard) Presence(now unit.Millis, id *jobid.ID, mayUse func(queue string) bool) model.Presence {
	h := s.Table.Handle(id)
	f := s.Table.Finished().Find(id)
	key := s.Table.Keys().Of(*id)
	expired := s.expired.jobs[*id]
	switch {
	case f != nil && !mayUse(f.Job.Queue), key != nil && !mayUse(key.Queue()), h != 0 && !mayUse(s.Queues.JobQueue(s.Table.Slot(h)).Name()):
		return model.Present
	case f != nil && f.End.Fate.ByConsumer():
		return model.HasResult
	case h != 0 && s.isSettled(now, h):
		return model.Present
	case h != 0, s.Claims.has(id), s.Table.IsWithheld(id), expired != nil && !expired.uninformed.Empty():
		return model.Unsettled
	}
	return model.Absent
}

// isSettled reports whether a job is here to stay. A node that has just returned may have yet to hear of a purge.
func (s *Shard) isSettled(now unit.Millis, h jobid.Handle) bool {
	j := s.Table.Slot(h)
	if j.State() == jobstate.Acked || j.State() == jobstate.WaitRepl || s.Queues.IsDetached(h) || s.Table.IsRejoining(now) {
		return false
	}
	for _, p := range s.purges.Scan {
		if p.Queue == s.Queues.JobQueue(j).Name() && s.Table.Added(h) <= p.CreatedUntil {
			return false
		}
	}
	return true
}

// HurryAck tells the holders of an acknowledged job now, so that its id is soon free. A large purge would take its time.
// It gives up the holders that do not respond, unless the import will fail for lack of a majority.
func (s *Shard) HurryAck(now unit.Millis, id *jobid.ID, fx *model.Effects) {
	s.deleteIfDetached(now, s.Table.Handle(id), fx)
	responsive := s.Table.View().Responsive()
	hasMajority := 2*(responsive.Len()+1) > s.Table.View().Members().Len()+1
	if s.Table.Is(id, jobstate.Acked) && (hasMajority || s.Table.Pending(s.Table.Handle(id)).In(responsive)) {
		s.ForceAck(now, id, fx)
	}
}

// ForceAck is HurryAck without the need for a majority. import_earlier_copies.go says what happens when the other holders return.
func (s *Shard) ForceAck(now unit.Millis, id *jobid.ID, fx *model.Effects) {
	s.deleteIfDetached(now, s.Table.Handle(id), fx)
	if h := s.Table.Handle(id); s.Table.Is(id, jobstate.Acked) {
		s.Queues.SetPending(h, s.Table.Pending(h).And(s.Table.View().Responsive()))
		s.Ack(now, id, fx)
	}
}

// ForgetEnd drops what is left of a job that is Absent at all nodes. It returns Unsettled if a message that would end the job
// again may be on its way.
func (s *Shard) ForgetEnd(id *jobid.ID, fx *model.Effects) model.Presence {
	s.Table.DeleteFinished(id, fx)
	s.Table.FreeKey(id, fx)
	s.tombstones.Remove(tombstone.Of(id, tombstone.AckedEarly, tombstone.AckSeen))
	s.tombstones.Remove(tombstone.Of(id, tombstone.AckedEarly, tombstone.HandoverRefused))
	if list := s.expired.jobs[*id]; list != nil { // all its holders were told
		for _, name := range s.expired.byName.Keys() {
			if s.expired.byName.Find(name) == list {
				s.forgetExpired(name, list)
			}
		}
	}
	if s.orphanAcks[*id] != nil {
		s.dropOrphanAck(id)
		return model.Unsettled
	}
	return model.Absent
}

// PreviewRestore returns what Restore would find, as far as this node knows. It does not look at quotas.
func (s *Shard) PreviewRestore(now unit.Millis, spec *model.Spec) (model.Presence, error) {
	found, err := s.checkRestore(now, spec)
	if found != model.Absent || err != nil || len(spec.Unique) == 0 {
		return found, err
	}
	known := s.keyState(now, unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}, spec.ID)
	if id, taken := known.TakenBy(); taken {
		return found, &model.Taken{ID: id}
	}
	return found, nil
}

// checkRestore returns whether this node has a job or its member, and else why its queue cannot take it.
func (s *Shard) checkRestore(now unit.Millis, spec *model.Spec) (model.Presence, error) {
	if found := s.Presence(now, &spec.ID, func(queue string) bool { return queue == string(spec.Queue) }); found != model.Absent {
		return found, nil
	}
	q := s.Queues.Lookup(spec.Queue)
	member := spec.IsMember()
	switch isSet := q != nil && q.IsSet(); {
	case member && isSet && s.keepsMember(q.Member(spec.Body), spec.Restored):
		return model.Present, nil
	case !member && isSet, member && q.HasOtherJobs(), member && !isSet && s.Queues.FollowersHaveJobs(spec.Queue):
		return model.Absent, model.ErrWrongType
	case member && s.Queues.RulesFor(spec.Queue).Ordered():
		return model.Absent, errSetInOrder
	case q != nil && q.Pause()&model.PauseIn != 0:
		return model.Absent, model.ErrPaused
	}
	return model.Absent, nil
}

// keepsMember reports whether the job h, which may be 0, keeps its member against a restored one. Backups of different times may have
// a member with different scores. So of two restored jobs, the later one wins.
func (s *Shard) keepsMember(h jobid.Handle, r *model.Restored) bool {
	if h == 0 {
		return false
	}
	created := s.Table.Slot(h).Created()
	wasRestored := s.Table.Added(h) > created
	return !wasRestored || created >= r.Created
}

// Restore is Add for a spec with Restored. It adds the job only if found is Absent. It sets TTL and Side, and may use the memory of the
// spec until the Adder is told. The caller has made sure that no other node has the id.
func (s *Shard) Restore(now unit.Millis, spec *model.Spec, fx *model.Effects) (found model.Presence, waits bool, err error) {
	found, err = s.checkRestore(now, spec)
	if found == model.Absent && err == nil {
		found = s.ForgetEnd(&spec.ID, fx)
	}
	if found != model.Absent || err != nil {
		return found, false, err
	}
	spec.TTL = model.Forever
	if left := spec.Restored.TTLLeft; left != 0 {
		spec.TTL = uint32(min(left, longestLife) / 1000)
	}
	if !spec.Restored.Kind.IsPlain() || s.restoresBackOff(now, spec) {
		spec.Side = model.Tail // such a job gets its state before it has its copies
	}
	if len(spec.Unique) > 0 {
		waits, err = s.Claims.begin(now, spec, fx)
	} else {
		waits, err = s.addRestored(now, spec, fx)
	}
	return found, waits, err
}

// restoresBackOff reports whether a job waits for something other than its DELAY. Other holders learn such a time only as a back-off.
func (s *Shard) restoresBackOff(now unit.Millis, spec *model.Spec) bool {
	r := spec.Restored
	if r.Due <= now || spec.Retry == 0 || spec.External {
		return false
	}
	off := r.Due - s.Table.FromClusterTime(r.Created.Millis()) - unit.Millis(spec.Delay)*1000
	return spec.Delay == 0 || max(off, -off) > delayTolerance
}

// addRestored adds a restored job whose key, if it has one, is free.
//
// Invariant: the job counts as added after every purge that this node has done, and a dead one is never queued.
func (s *Shard) addRestored(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	purged := s.Table.Settings().QueueOf(string(spec.Queue)).Purged
	s.createAfterMillis(slices.Max(purged[:]))
	q, waits, err := s.add(now, spec, fx)
	if err != nil {
		return false, err
	}
	h := s.Table.Handle(&spec.ID)
	s.overruleEarlierExpiry(now, h, fx)
	switch {
	case s.Table.Slot(h).State() == jobstate.WaitRepl: // endWaitRepl goes on
		return waits, nil
	case table.IsDead(s.Table.Generation(h)):
		s.Queues.MarkDead(now, h)
		s.Table.JournalStateAndAttributes(h, table.Awaited, fx)
	case s.restoresBackOff(now, spec):
		s.backOff(now, h, spec.Restored.Due-now, groupGoesOn, fx)
	case spec.IsMember():
		s.dropSuperseded(now, 1, fx)
	}
	s.serveWaiters(now, q, fx)
	return waits, nil
}

// restoreSlot gives a new job its past, before it is registered or copied. Its place must not lie in the future, because the creation
// times of all later jobs of the shard would follow.
func (s *Shard) restoreSlot(now unit.Millis, h jobid.Handle, spec *model.Spec, fx *model.Effects) {
	j := s.Table.Slot(h)
	r := spec.Restored
	added := j.Created()
	s.Table.SetKind(h, j, r.Kind)
	j.ResetCounts(r.Counts)
	q := s.Queues.JobQueue(j)
	if r.Tail.IsValid() && s.Queues.RestoreDirection(now, q, r.Tail, fx) {
		s.announceTurn(now, q, fx)
	}
	switch {
	case r.Mirrored != 0 && r.Tail.IsValid() && r.Tail != q.Tail():
		j.PlaceAt(min(r.Mirrored, added))
		if spec.Attributes != nil {
			spec.Attributes.Yield = 0 // Mirrored includes it
		}
	case r.Created != 0:
		j.PlaceAt(min(r.Created, added))
	}
	s.Table.NoteImported(h, added)
	if r.TTLLeft != 0 {
		j.ExpireAt(min(now+max(r.TTLLeft, leastRestoredTTL), j.Created().Millis()+longestLife))
	}
	switch {
	case table.IsDead(generationOf(spec.Attributes)):
		j.Retime(now) // any time keeps it out of its queue
	case r.Due > now:
		j.Retime(min(r.Due, model.MaxTime-1))
	default:
		j.Retime(0)
	}
	if s.restoresBackOff(now, spec) {
		s.Table.AddAttributes(h)
	}
	if spec.Attributes != nil {
		s.restoreNotes(h, spec.Attributes, added)
	}
	if r.Failure != nil {
		if spec.Attributes != nil { // it decides what the trace is
			s.Table.AdoptReason(h, spec.Attributes)
		}
		s.Table.SetFailure(h, *r.Failure)
	}
	if table.IsDead(generationOf(spec.Attributes)) && s.Queues.KeepsExpired(h, j, q.Rules()) {
		restoreRetention(now, j, spec)
	}
}

// restoreRetention gives a dead job the time that ONEXPIRE dead would still have kept it beyond its TTL. That counts from its death,
// so the age of the backup would use it up. A longer TTL is no remedy: it would outlast a KICK, and keep the job's key.
//
// The true time of death stays if that costs at most a hundredth of the time, as in a move to another cluster.
func restoreRetention(now unit.Millis, j *table.Slot, spec *model.Spec) {
	left := min(spec.Restored.DeadLeft, expiredKept)
	lost := now + left - max(j.Expires(), spec.Attributes.DiedAt+expiredKept)
	if lost > left/100 {
		spec.Attributes.DiedAt = now + left - expiredKept
	}
}

// restoreNotes sets the attributes that a producer cannot give. added is the time of the import, in nanoseconds.
func (s *Shard) restoreNotes(h jobid.Handle, a *wire.Attributes, added unit.Nanos) {
	created := s.Table.Slot(h).Created()
	s.Table.SetYield(h, min(a.Yield, wire.YieldBy(added-created)))
	if a.History != nil {
		history := *a.History
		history.ChangedAt = max(created, min(a.DiedAt, added.Millis()).Nanos()) // it orders the dead jobs of a tube
		s.Table.SetHistory(h, &history)
	}
}
