package protocol

import (
	"slices"

	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// An import adds jobs under their old ids, at their old places. PROTOCOL.md says how the nodes agree that an id is free.

// Times in milliseconds.
const (
	leastRestoredTTL = 1000 // a job must not expire while it waits for its copies
	delayTolerance   = 2000 // by which a due time may differ from the end of the DELAY, and still stand for it
)

// Presence returns what this node has of a job. mayUse says whether the client may touch a queue: an id of another one counts as Present.
func (s *Shard) Presence(now int64, id *jobid.ID, mayUse func(queue string) bool) model.Presence {
	h, f, key, expired := s.Handle(id), s.Finished().Find(id), s.Keys().Of(*id), s.expired.jobs[*id]
	switch {
	case f != nil && !mayUse(f.Job.Queue), key != nil && !mayUse(key.Queue), h != 0 && !mayUse(s.JobQueue(s.Slot(h)).Name()):
		return model.Present
	case f != nil && f.End.Fate.ByConsumer():
		return model.HasResult
	case h != 0 && s.isSettled(now, h):
		return model.Present
	case h != 0, s.claims.byID[*id] != nil, s.IsWithheld(id), expired != nil && !expired.untold.Empty():
		return model.Unsettled
	}
	return model.Absent
}

// isSettled reports whether a job is here to stay. A node that has just returned may have yet to hear of a purge.
func (s *Shard) isSettled(now int64, h uint32) bool {
	j := s.Slot(h)
	if j.State() == table.StateAcked || j.State() == table.StateWaitRepl || s.IsDetached(h) || s.IsRejoining(now) {
		return false
	}
	for _, p := range s.purges.Scan {
		if p.Queue == s.JobQueue(j).Name() && s.Added(h) <= p.CreatedUntil {
			return false
		}
	}
	return true
}

// HurryAck tells the holders of an acknowledged job now, so that its id is soon free. A large purge would take its time.
// It gives up the holders that do not respond, unless the import will fail for lack of a majority.
func (s *Shard) HurryAck(now int64, id *jobid.ID, fx *model.Effects) {
	s.deleteIfDetached(now, s.Handle(id), fx)
	responsive := s.View().Responsive()
	hasMajority := 2*(responsive.Len()+1) > s.View().Members().Len()+1
	if s.Is(id, table.StateAcked) && (hasMajority || s.Pending(s.Handle(id)).In(responsive)) {
		s.ForceAck(now, id, fx)
	}
}

// ForceAck is HurryAck without the need for a majority. earlier_copies.go says what happens when the other holders return.
func (s *Shard) ForceAck(now int64, id *jobid.ID, fx *model.Effects) {
	s.deleteIfDetached(now, s.Handle(id), fx)
	if h := s.Handle(id); s.Is(id, table.StateAcked) {
		s.SetPending(h, s.Pending(h).And(s.View().Responsive()))
		s.Ack(now, id, fx)
	}
}

// ForgetEnd drops what is left of a job that is Absent at all nodes. It returns Unsettled if a message that would end the job
// again may be on its way.
func (s *Shard) ForgetEnd(id *jobid.ID, fx *model.Effects) model.Presence {
	s.DeleteFinished(id, fx)
	s.FreeKey(id, fx)
	s.earlyAcks.Forget(id)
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
func (s *Shard) PreviewRestore(now int64, spec *model.Spec) (model.Presence, error) {
	found, err := s.checkRestore(now, spec)
	if found != model.Absent || err != nil || len(spec.Unique) == 0 {
		return found, err
	}
	known := s.keyState(now, unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}, spec.ID)
	if id, taken := known.Owner(); taken {
		return found, &Taken{id}
	}
	return found, nil
}

// checkRestore returns whether this node has a job or its member, and else why its queue cannot take it.
func (s *Shard) checkRestore(now int64, spec *model.Spec) (model.Presence, error) {
	if found := s.Presence(now, &spec.ID, func(queue string) bool { return queue == string(spec.Queue) }); found != model.Absent {
		return found, nil
	}
	q, member := s.Lookup(spec.Queue), spec.IsMember()
	switch isSet := q != nil && q.IsSet(); {
	case member && isSet && s.keepsMember(q.Member(spec.Body), spec.Restored):
		return model.Present, nil
	case !member && isSet, member && q.HasOtherJobs(), member && !isSet && s.FollowersHaveJobs(spec.Queue):
		return model.Absent, model.ErrWrongType
	case member && s.RulesFor(spec.Queue).Ordered():
		return model.Absent, errSetInOrder
	case q != nil && q.Pause()&model.PauseIn != 0:
		return model.Absent, model.ErrPaused
	}
	return model.Absent, nil
}

// keepsMember reports whether the job h, which may be 0, keeps its member against a restored one. Backups of different times may have
// a member with different scores. So of two restored jobs, the later one wins.
func (s *Shard) keepsMember(h uint32, r *model.Restored) bool {
	if h == 0 {
		return false
	}
	created := s.Slot(h).Created()
	wasRestored := s.Added(h) > created
	return !wasRestored || created >= r.Created
}

// Restore is Add for a spec with Restored. It adds the job only if found is Absent. It sets TTL and Side, and may use the memory of the
// spec until the Adder is told. The caller has made sure that no other node has the id.
func (s *Shard) Restore(now int64, spec *model.Spec, fx *model.Effects) (found model.Presence, waits bool, err error) {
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
		waits, err = s.addUnique(now, spec, fx)
	} else {
		waits, err = s.addRestored(now, spec, fx)
	}
	return found, waits, err
}

// restoresBackOff reports whether a job waits for something other than its DELAY. Other holders learn such a time only as a back-off.
func (s *Shard) restoresBackOff(now int64, spec *model.Spec) bool {
	r := spec.Restored
	if r.Due <= now || spec.Retry == 0 || spec.External {
		return false
	}
	off := r.Due - s.FromClusterTime(r.Created/1e6) - int64(spec.Delay)*1000
	return spec.Delay == 0 || max(off, -off) > delayTolerance
}

// addRestored adds a restored job whose key, if it has one, is free.
//
// Invariant: the job counts as added after every purge that this node has done, and a dead one is never queued.
func (s *Shard) addRestored(now int64, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	purged := s.Settings().QueueOf(string(spec.Queue)).Purged
	s.createAfterMillis(slices.Max(purged[:]))
	q, waits, err := s.add(now, spec, fx)
	if err != nil {
		return false, err
	}
	h := s.Handle(&spec.ID)
	s.overruleEarlierExpiry(now, h, fx)
	switch {
	case s.Slot(h).State() == table.StateWaitRepl: // endWaitRepl goes on
		return waits, nil
	case table.IsDead(s.Generation(h)):
		s.MarkDead(now, h)
		s.JournalStateAndAttributes(h, true, fx)
	case s.restoresBackOff(now, spec):
		s.backOff(now, h, spec.Restored.Due-now, false, fx)
	case spec.IsMember():
		s.dropSuperseded(now, 1, fx)
	}
	s.serveWaiters(now, q, fx)
	return waits, nil
}

// restoreSlot gives a new job its past, before it is registered or copied. Its place must not lie in the future, because the creation
// times of all later jobs of the shard would follow.
func (s *Shard) restoreSlot(now int64, h uint32, spec *model.Spec, fx *model.Effects) {
	j, r := s.Slot(h), spec.Restored
	added := j.Created()
	s.SetKind(h, j, r.Kind)
	j.ResetCounts(r.Counts)
	q := s.JobQueue(j)
	if r.Tail.IsValid() && s.RestoreDirection(now, q, r.Tail, fx) {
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
	s.NoteImported(h, added)
	if r.TTLLeft != 0 {
		j.ExpireAt(min(now+max(r.TTLLeft, leastRestoredTTL), j.Created()/1e6+longestLife))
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
		s.AddAttributes(h)
	}
	if spec.Attributes != nil {
		s.restoreNotes(h, spec.Attributes, added)
	}
	if r.Failure != nil {
		s.SetFailure(h, *r.Failure)
	}
	if table.IsDead(generationOf(spec.Attributes)) && s.keepsExpired(h, j, q.Rules()) {
		restoreRetention(now, j, spec)
	}
}

// restoreRetention gives a dead job the time that ONEXPIRE dead would still have kept it beyond its TTL. That counts from its death,
// so the age of the backup would use it up. A longer TTL is no remedy: it would outlast a KICK, and keep the job's key.
//
// The true time of death stays if that costs at most a hundredth of the time, as in a move to another cluster.
func restoreRetention(now int64, j *table.Slot, spec *model.Spec) {
	left := min(spec.Restored.DeadLeft, expiredKept)
	lost := now + left - max(j.Expires(), spec.Attributes.DiedAt+expiredKept)
	if lost > left/100 {
		spec.Attributes.DiedAt = now + left - expiredKept
	}
}

// restoreNotes sets the attributes that a producer cannot give. added is the time of the import, in nanoseconds.
func (s *Shard) restoreNotes(h uint32, a *wire.Attributes, added int64) {
	created := s.Slot(h).Created()
	s.SetYield(h, min(a.Yield, wire.YieldBy(added-created)))
	if a.History != nil {
		history := *a.History
		history.ChangedAt = max(created, min(a.DiedAt, added/1e6)*1e6) // it orders the dead jobs of a tube
		s.SetHistory(h, &history)
	}
}
