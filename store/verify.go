package store

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/memory"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
)

// Verify checks everything that must be true between two changes. It returns an error that describes the first wrong
// job or queue. now is a time, in milliseconds, for which Tick has nothing left to do: then no job may outlive its TTL;
// 0 if there is no such time. From the first Replay to the end of Settle it checks only the structure.
//
// It changes nothing and does not panic. It visits every job, queue, ticket and page, and allocates memory for each, so
// it is for tests, the simulator and programs built with the tag invariants. VerifyCounts is cheaper.
func (s *Shard) Verify(now int64) error {
	if err := s.verifyStructure(now); err != nil || s.loading {
		return err
	}
	hashes := make([]uint16, len(s.queues))
	for num, q := range s.queues {
		if q != nil {
			hashes[num] = jobid.Hash16([]byte(q.name))
		}
	}
	for h := range s.slots.all {
		if err := s.verifyState(h, hashes); err != nil {
			return err
		}
	}
	return nil
}

// VerifyCounts is the part of Verify that visits no job: what the queues and the shard count, that no queue has both
// deliverable jobs and waiting consumers, and the list of queues with waiting consumers. It allocates nothing unless it
// finds something.
func (s *Shard) VerifyCounts() error {
	live, named, refs, queued, waited := 0, 0, 0, 0, 0
	least := int64(s.slots.live) * jobCost
	for num, q := range s.queues {
		if q == nil {
			continue
		}
		if err := s.verifyQueue(uint32(num), q); err != nil {
			return err
		}
		named++
		refs += int(q.refs)
		least += QueueBytes(len(q.name))
		if q.live {
			live++
			queued += q.jobs.Len()
		}
		if q.waiters.len > 0 {
			waited++
		}
	}
	switch jobs := s.slots.live; {
	case named != len(s.names) || named+len(s.freeQueues) != len(s.queues):
		return broken("%d queues, %d names, %d free of %d places", named, len(s.names), len(s.freeQueues), len(s.queues))
	case live != s.liveQueues:
		return broken("%d queues are live, %d are counted", live, s.liveQueues)
	case refs != jobs:
		return broken("%d jobs, the queues count %d", jobs, refs)
	case max(queued, s.evictable.Len(), len(s.adders), len(s.wide)) > jobs:
		return broken("%d jobs, %d queued, %d evictable, %d adders, %d wide sets", jobs, queued, s.evictable.Len(), len(s.adders), len(s.wide))
	case s.index.Len() != jobs:
		return broken("%d jobs, %d in the index", jobs, s.index.Len())
	case s.used < least:
		return broken("%d bytes accounted, %d jobs and %d queues are at least %d", s.used, jobs, named, least)
	}
	for i, n := range s.liveBytes.bytes {
		if n < 0 {
			return broken("%d live bytes in segment %d", n, s.liveBytes.base+uint32(i))
		}
	}
	return s.verifyWaited(waited)
}

// recount has the sums over all jobs.
type recount struct {
	used                     int64
	refs, bytes, popped      []int // by queue
	classes                  [][numJobClasses]int
	leased, deadHere, served []int       // by queue
	inherited                []Inherited // by queue
	informed, attributed     int
	resting                  int
	evictable, adders, wides int
	chunks                   arena.Chunks
	live                     map[uint32]int64 // bytes of records by segment
}

// all returns the number of jobs of each class.
func (r *recount) all() (sum [numJobClasses]int) {
	for _, of := range r.classes {
		for k, n := range of {
			sum[k] += n
		}
	}
	return sum
}

// verifyStructure checks what must be true even if the AOF was wrong about the jobs.
func (s *Shard) verifyStructure(now int64) error {
	if err := s.VerifyCounts(); err != nil {
		return err
	}
	if err := s.slots.verify(); err != nil {
		return err
	}
	if err := s.wheel.verify(); err != nil {
		return err
	}
	if err := s.index.Verify(s.slots.live, s.slots.known); err != nil {
		return err
	}
	n := len(s.queues)
	sum := &recount{refs: make([]int, n), classes: make([][numJobClasses]int, n), leased: make([]int, n), deadHere: make([]int, n), live: map[uint32]int64{}}
	sum.inherited, sum.served, sum.bytes = make([]Inherited, n), make([]int, n), make([]int, n)
	sum.popped = make([]int, n)
	var err error
	if sum.chunks, err = s.arena.Verify(); err != nil {
		return err
	}
	for h := range s.slots.all {
		if err := s.verifyJob(now, h, sum); err != nil {
			return err
		}
	}
	if err := s.verifyQueues(sum); err != nil {
		return err
	}
	if err := s.verifySums(sum); err != nil {
		return err
	}
	return s.verifyOthers()
}

// verifyJob checks that all parts of the shard know a job, and adds it to the sums.
func (s *Shard) verifyJob(now int64, h uint32, sum *recount) error {
	j, c := s.slots.get(h), s.slots.copies(h)
	if j.state.String() == "" || int(j.queue) >= len(s.queues) || s.queues[j.queue] == nil {
		return s.badJob(h, "it has no state or no queue")
	}
	if s.index.Find(&j.id) != h {
		return s.badJob(h, "it is not in the index")
	}
	if j.etime < now {
		return s.badJob(h, "its TTL was over before %d", now)
	}
	if !s.arena.Claim(sum.chunks, j.body, j.chunk()) {
		return s.badJob(h, "its body is missing, or belongs to another job")
	}
	sum.used += jobCost + int64(arena.ChunkSize(j.chunk()))
	sum.refs[j.queue]++
	if j.state != stateAcked {
		sum.bytes[j.queue] += int(j.bodyLen)
	}
	if s.slots.standing(h) != 0 {
		sum.used += standingCost
	}
	if j.leaderServes() {
		sum.served[j.queue]++
	}
	sum.classes[j.queue][s.class(h)]++
	if j.withConsumer() {
		sum.leased[j.queue]++
		if s.slots.kind(h, j).IsPopped() {
			sum.popped[j.queue]++
		}
	}
	if t := s.slots.attributes(h); t != nil {
		sum.attributed++
		sum.used += attributesSize + int64(arena.ChunkSize(t.chunk()))
		if !s.arena.Claim(sum.chunks, t.reason, t.chunk()) {
			return s.badJob(h, "its reason is missing, or belongs to another job")
		}
		if s.revision(h) != 0 {
			sum.used += revisionCost
		}
		sum.used += failureCost(s.failure(h))
		if s.slots.history(h) != nil {
			sum.used += historyCost
		}
		if s.slots.isMember(h) {
			sum.used += scoreCost
		}
		if s.slots.yield(h) != 0 {
			sum.used += yieldCost
		}
		if t.informAt != 0 {
			sum.informed++
		}
		if t.flags&attrCounted != 0 {
			sum.deadHere[j.queue]++
		}
		if _, ok := s.informed[h]; ok != (t.informAt != 0) {
			return s.badJob(h, "the list of jobs with an update for other holders is wrong")
		}
	}
	if j.isSpent() {
		sum.evictable++
	}
	if s.adders[h] != nil {
		sum.adders++
	}
	if c != nil {
		sum.used += copiesSize
	}
	if c != nil && j.isActive() && c.asked == resting {
		sum.resting++
	}
	if c != nil && j.isActive() && c.flags&flagInherited != 0 {
		sum.inherited[j.queue].add(j, 1)
	}
	w, ok := s.wide[h]
	if ok != (c != nil && c.flags&flagWide != 0) {
		return s.badJob(h, "its wide sets are missing, or it should have none")
	}
	if ok {
		sum.wides++
		if !wideSet(w.holders) || !wideSet(w.pending) {
			return s.badJob(h, "its wide sets are not sorted")
		}
	}
	if home := s.slots.recordedIn(h); home == neverRecorded {
		return s.badJob(h, "its record is in no segment")
	} else if s.inAOF(home) {
		sum.live[home] += s.putSize(h)
	}
	return nil
}

// wideSet reports whether nodes can be the high part of a Set.
func wideSet(nodes *nodeset.High) bool {
	_, high := nodeset.Of(nodes.Numbers()...).Parts()
	return slices.Equal(high.Numbers(), nodes.Numbers())
}

// verifySums compares what the shard counts with the sums.
func (s *Shard) verifySums(sum *recount) error {
	sum.used += int64(tokenCost*len(s.tokens)+tieCost*len(s.ties)) + s.agenda.cost()
	parts := s.recountUsage()
	sum.used += parts.Total() - parts.Queues + s.limiterBytes() // verifyQueues has added the queues themselves
	switch {
	case !memory.ListsFree(s.freeQueues, len(s.queues), func(i int) bool { return s.queues[i] == nil }):
		return broken("the free places of queues are not %v", s.freeQueues)
	case sum.used != s.used:
		return broken("%d bytes are used, %d are accounted", sum.used, s.used)
	case parts != s.usage:
		return broken("the memory is used for %+v, accounted is %+v", parts, s.usage)
	case sum.evictable != s.evictable.Len() && !s.loading: // Settle lists them
		return broken("%d jobs are evictable, %d are listed", sum.evictable, s.evictable.Len())
	case sum.adders != len(s.adders):
		return broken("%d jobs have adders, of %d adders", sum.adders, len(s.adders))
	case sum.resting != s.resting:
		return broken("%d copies rest, %d are counted", sum.resting, s.resting)
	case sum.wides != len(s.wide):
		return broken("%d jobs have wide sets, of %d wide sets", sum.wides, len(s.wide))
	case sum.all() != s.Counts().Jobs:
		return broken("the jobs of all queues are counted as %v, and are %v", s.Counts().Jobs, sum.all())
	case sum.attributed != s.slots.attributed:
		return broken("%d jobs have attributes, %d are counted", sum.attributed, s.slots.attributed)
	case sum.informed != len(s.informed):
		return broken("%d jobs have an update for other holders, %d are listed", sum.informed, len(s.informed))
	case len(s.demand) > demandQueuesMax:
		return broken("nodes wait for jobs of %d queues", len(s.demand))
	}
	if err := s.verifyOrder(s.evictable.Scan, s.before, func(j *slot) bool { return j.isSpent() }); err != nil {
		return err
	}
	if err := sum.chunks.Left(); err != nil {
		return err
	}
	if s.segment == 0 { // a queue that is dropped then says nothing of its record
		return nil
	}
	if s.inAOF(s.clock.recordedIn) {
		sum.live[s.clock.recordedIn] += record.ClockSize
	}
	for id, t := range s.tokens {
		if s.inAOF(t.recordedIn) {
			sum.live[t.recordedIn] += s.tokenRecordSize(&id)
		}
	}
	for _, o := range s.keys.All {
		if s.inAOF(o.RecordedIn) {
			sum.live[o.RecordedIn] += keyRecordSize(o)
		}
	}
	for _, f := range s.finished.Places() {
		if f != nil && s.inAOF(f.RecordedIn) {
			sum.live[f.RecordedIn] += finishedRecordSize(f)
		}
	}
	for row := range s.settings.All {
		if s.inAOF(row.Segment) {
			sum.live[row.Segment] += entryRecordSize(row.Entry)
		}
	}
	for i, n := range s.liveBytes.bytes {
		segment := s.liveBytes.base + uint32(i)
		if sum.live[segment] != n {
			return broken("%d bytes are live in segment %d, %d are counted", sum.live[segment], segment, n)
		}
		delete(sum.live, segment)
	}
	for segment, n := range sum.live {
		if n != 0 {
			return broken("%d bytes are live in segment %d, none are counted", n, segment)
		}
	}
	return nil
}

// verifyOthers checks the orphan acks, and the demand of other nodes.
func (s *Shard) verifyOthers() error {
	for id, d := range s.orphanAcks {
		switch at := min(d.ptime, d.etime); {
		case s.index.Find(&id) != 0:
			return broken("job %s is known, but has an orphan acknowledgement: %+v", id, *d)
		case at < s.orphanNext:
			return broken("the orphan acknowledgement of job %s is due at %d, before the next look at %d: %+v", id, at, s.orphanNext, *d)
		}
	}
	for id := range s.tokens {
		if !s.loading && !s.lives(&id) {
			return broken("job %s has a token, but is unknown or acknowledged", id)
		}
	}
	if err := cmp.Or(s.verifyKeys(), s.finished.Verify(), s.verifyLimiters()); err != nil {
		return err
	}
	for name, nodes := range s.demand {
		if len(nodes) == 0 {
			return broken("queue %q: no node needs its jobs", name)
		}
		for i, n := range nodes {
			if n.node == nodeset.Self || slices.ContainsFunc(nodes[:i], func(o need) bool { return o.node == n.node }) {
				return broken("queue %q: these nodes need its jobs: %v", name, nodes)
			}
		}
	}
	return nil
}

// verifyKeys checks the keys of jobs, and the claims for keys.
func (s *Shard) verifyKeys() error {
	if err := s.keys.Verify(s.inAOF); err != nil {
		return broken("%v", err)
	}
	for id, o := range s.keys.All {
		live := s.lives(&id)
		if !s.loading && (live == o.Over || o.Over && o.Until == 0 && s.index.Find(&id) == 0) {
			return broken("job %s has the key %q, alive %t, over %t, until %d", id, o.Name, live, o.Over, o.Until)
		}
	}
	for id, c := range s.claims.byID {
		if c.spec.ID != id || c.due < s.claims.next || c.stage != claimPaused && s.claims.first[c.name] != c {
			return broken("the claim of job %s for %q acts at %d, the next one at %d", id, c.name, c.due, s.claims.next)
		}
	}
	for name, c := range s.claims.first {
		if s.claims.byID[c.spec.ID] != c || c.name != name {
			return broken("the first claim for %q is gone", name)
		}
	}
	return nil
}

// verifyState checks that the fields of a job agree. hashes has the hashes of the queues.
func (s *Shard) verifyState(h uint32, hashes []uint16) error {
	j, c := s.slots.get(h), s.slots.copies(h)
	delivered, spent := j.flags&flagDelivered != 0, j.isSpent()
	switch {
	case j.id.AtMostOnce() != (j.retry == 0) || j.id.Hash() != hashes[j.queue]:
		return s.badJob(h, "its id does not fit its queue or its RETRY")
	case spent && j.retry > 0:
		return s.badJob(h, "it may be evicted, but also delivered")
	case j.isActive() && j.retry > 0 && j.qtime == 0:
		return s.badJob(h, "it will never be queued again")
	case j.isActive() && j.retry == 0 && (delivered != spent || delivered && j.qtime != 0):
		return s.badJob(h, "it was delivered at most once, but will be queued again or cannot be evicted")
	case j.state == stateQueued && (j.qtime != 0) != (j.retry > 0):
		return s.badJob(h, "it is queued, but its other fields deny it")
	case j.state == stateQueued && j.retry == 0 && delivered:
		return s.badJob(h, "it is queued again, but may be delivered only once")
	case j.state == stateDead && (!isDead(s.generation(h)) || j.qtime != 0 || delivered && j.retry == 0):
		return s.badJob(h, "it is dead, but should not be")
	case (j.state == stateQueued || j.returns()) && isDead(s.generation(h)):
		return s.badJob(h, "it is not dead, but should be")
	case j.backsOff() && s.slots.attributes(h) == nil:
		return s.badJob(h, "it backs off, but has no attributes")
	case s.adders[h] != nil && (c == nil || j.state == stateAcked):
		return s.badJob(h, "its adder waits, but it does not wait for copies")
	case c == nil && (j.state == stateAcked || j.state == stateWaitRepl || !j.isOwn()):
		return s.badJob(h, "its state needs other holders, but it has none")
	case !s.holders(h).Has(nodeset.Self) && (c == nil || c.flags&flagExternal == 0):
		return s.badJob(h, "this node is no holder")
	case c == nil:
		return nil
	}
	return s.verifyCopies(h, j, c)
}

// verifyCopies is verifyState for a job with copies.
func (s *Shard) verifyCopies(h uint32, j *slot, c *copies) error {
	switch {
	case j.state == stateAcked && (c.flags&(flagSpreading|flagDraining) != 0 || c.actAt == 0 || j.qtime != 0):
		return s.badJob(h, "it is acknowledged, but has timers or flags of a live job")
	case j.state == stateAcked && j.bodyLen != 0 && int(j.bodyLen) != len(jobid.ID{}):
		return s.badJob(h, "it is acknowledged, but has a body")
	case !s.pending(h).In(s.others(h)):
		return s.badJob(h, "it waits for answers of nodes that are no holders")
	case j.state == stateAcked && s.pending(h).Empty() && !s.isWithheld(&j.id) && c.waits&waitsAfterRelease == 0:
		return s.badJob(h, "it is acknowledged everywhere, but still here")
	case j.state == stateWaitRepl && (c.flags&flagSpreading == 0 || j.flags&flagDelivered != 0):
		return s.badJob(h, "it waits for copies, but this node makes none, or it was queued before")
	case j.state == stateWaitRepl && !s.isExternal(h) && c.waits&waitsForStart == 0 && len(s.view.Zones) == 0 && s.confirmed(h).Len() >= int(c.sync):
		return s.badJob(h, "it waits for copies that it has")
	case j.isActive() && (c.isDormant() || c.flags&flagInherited != 0) && !s.isStandby(h):
		return s.badJob(h, "this node has it, but leaves it to another one")
	case (c.flags&flagDraining != 0 || s.handedOver(h)) && c.actAt == 0:
		return s.badJob(h, "it was given away, but has no deadline for the answer")
	case c.flags&flagSpreading != 0 && c.actAt == 0 && !s.copiesMissing:
		return s.badJob(h, "it needs more copies, but has no time for the next attempt")
	case j.state.in(busyStates) && !c.leasedAt(nodeset.Self):
		return s.badJob(h, "this node has its lease, but has announced something else")
	}
	return nil
}

// broken returns an error about a shard.
func broken(format string, a ...any) error { return fmt.Errorf("store: "+format, a...) }

// badJob returns an error about a job, with its state.
func (s *Shard) badJob(h uint32, format string, a ...any) error {
	j := *s.slots.get(h)
	others := "no copies"
	if c := s.slots.copies(h); c != nil {
		others = fmt.Sprintf("copies %+v %v %v %v", *c, s.wide[h].holders, s.wide[h].pending, s.wide[h].sent)
	}
	return broken("job %s: %s; handle %d, created %d, expires %d, next queue %d, queue number %d, retry %d, state %v, flags %#x, nacks %d, redeliveries %d, repl %d, body %#x of %d; %s",
		j.id, fmt.Sprintf(format, a...), h, j.ctime, j.etime, j.qtime, j.queue, j.retry, j.state, j.flags, j.nacks, j.redeliveries, j.repl, j.body, j.bodyLen, others)
}
