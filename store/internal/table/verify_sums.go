package table

import (
	"cmp"
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unit"
)

// Recount has what the table should have accounted for. VerifyJobs begins it, the higher layers add their part, and VerifySums compares it.
type Recount struct {
	usage     model.Usage
	live      map[uint32]int64 // bytes of records by segment
	chunks    arena.Chunks
	byQueue   queueAccounts
	extra     int64
	textUsers map[textID]uint32
	examples  map[uint32]int

	informed, attributed, evictable, wides int // numbers of jobs
}

// AddUsage adds memory that a higher layer uses.
func (r *Recount) AddUsage(u model.Usage) { r.usage.Add(u) }

func (r *Recount) addExtra(bytes int64) {
	r.usage.Jobs += bytes
	r.extra += bytes
}

// AddRecord adds a record that a higher layer needs.
func (r *Recount) AddRecord(segment uint32, bytes int64) { r.live[segment] += bytes }

// VerifyTotals checks the table's counters without visiting any job. The queues use at least queueBytes.
func (s *Table) VerifyTotals(queueBytes int64) error {
	switch least := int64(s.live)*JobCost + queueBytes; {
	case max(s.evictable.Len(), len(s.wide)) > s.live:
		return Broken("%d jobs, %d evictable, %d wide sets", s.live, s.evictable.Len(), len(s.wide))
	case s.index.Len() != s.live:
		return Broken("%d jobs, %d in the index", s.live, s.index.Len())
	case s.used < least:
		return Broken("%d bytes accounted, %d jobs and their queues are at least %d", s.used, s.live, least)
	}
	for i, n := range s.liveBytes.bytes {
		if n < 0 {
			return Broken("%d live bytes in segment %d", n, s.liveBytes.base+uint32(i))
		}
	}
	return nil
}

// VerifyJobs checks that the slots, timers, index and arena agree on every job, and that no job has outlived its TTL at now.
// If it succeeds, other checks can visit the jobs safely.
func (s *Table) VerifyJobs(now unit.Millis, isQueue func(num uint32) bool) (*Recount, error) {
	if err := s.slots.verify(); err != nil {
		return nil, err
	}
	if err := s.wheel.verify(); err != nil {
		return nil, err
	}
	if err := s.index.Verify(s.live, s.IsHandle); err != nil {
		return nil, err
	}
	chunks, err := s.arena.Verify()
	if err != nil {
		return nil, err
	}
	sum := &Recount{chunks: chunks, live: map[uint32]int64{}, byQueue: newQueueAccounts(len(s.byQueue.jobs))}
	sum.textUsers = map[textID]uint32{}
	sum.examples = map[uint32]int{}
	for h := range s.Handles {
		if j := s.Slot(h); j.state.String() == "" || !isQueue(j.queue) {
			return nil, s.BadJob(h, "it has no state or no queue")
		}
		before := sum.usage.Jobs
		if err := cmp.Or(s.verifyJob(now, h, sum), s.verifyAttributes(h, sum), s.verifyProgress(h, sum)); err != nil {
			return nil, err
		}
		sum.byQueue.jobs[s.Slot(h).queue] += sum.usage.Jobs - before
	}
	return sum, nil
}

// verifyJob checks that all parts of the table know a job, and adds it to the sums.
func (s *Table) verifyJob(now unit.Millis, h jobid.Handle, sum *Recount) error {
	j := s.Slot(h)
	c := s.Copies(h)
	if s.index.Find(&j.id) != h {
		return s.BadJob(h, "it is not in the index")
	}
	if j.etime < now {
		return s.BadJob(h, "its TTL was over before %d", now)
	}
	if !s.arena.Claim(sum.chunks, j.body, j.chunk()) {
		return s.BadJob(h, "its body is missing, or belongs to another job")
	}
	sum.usage.Jobs += JobCost + int64(arena.ChunkSize(j.chunk()))
	if j.IsSpent() {
		sum.evictable++
	}
	if c != nil {
		sum.usage.Jobs += copiesSize
	}
	w, ok := s.wide[h]
	if ok != (c != nil && c.flags&flagWide != 0) {
		return s.BadJob(h, "its wide sets are missing, or it should have none")
	}
	if ok {
		sum.wides++
		if !wideSet(w.holders) || !wideSet(w.pending) {
			return s.BadJob(h, "its wide sets are not sorted")
		}
	}
	if home := s.recordedIn(h); home == freeSlot {
		return s.BadJob(h, "its record is in no segment")
	} else if s.InAOF(home) {
		sum.live[home] += s.putSize(h)
	}
	return nil
}

// verifyAttributes checks the attributes of a job, and adds them and its notes to the sums.
func (s *Table) verifyAttributes(h jobid.Handle, sum *Recount) error {
	if s.encodedHeadStart(h) != 0 {
		sum.usage.Jobs += headStartCost
	}
	t := s.Attributes(h)
	if t == nil {
		return nil
	}
	sum.attributed++
	sum.usage.Jobs += AttributesSize + int64(arena.ChunkSize(t.chunk()))
	if !s.arena.Claim(sum.chunks, t.options, t.chunk()) {
		return s.BadJob(h, "its KEEP and group are missing, or belong to another job")
	}
	if s.Revision(h) != 0 {
		sum.addExtra(revisionCost)
	}
	s.recountFailure(h, sum)
	if s.History(h) != nil {
		sum.usage.Jobs += historyCost
	}
	if s.IsMember(h) {
		sum.usage.Jobs += scoreCost
	}
	if s.YieldOf(h) != 0 {
		sum.addExtra(yieldCost)
	}
	informs := t.flags&attrInforming != 0
	if informs {
		sum.informed++
	}
	if informs != s.IsInforming(h) || informs != (s.InformAt(h) != 0) {
		return s.BadJob(h, "the list of jobs with an update for other holders is wrong")
	}
	return nil
}

// recountFailure adds the failure of a job to the sums. A text counts with its first user.
func (s *Table) recountFailure(h jobid.Handle, sum *Recount) {
	f := s.failureOf(h)
	if f == nil {
		return
	}
	sum.addExtra(FailureCost)
	if f.is(failureExample) {
		sum.examples[s.Slot(h).queue]++
	}
	for _, id := range [...]textID{f.reason, f.trace, f.worker} {
		if id != 0 && sum.textUsers[id] == 0 {
			sum.addExtra(textCost(s.texts.get(id)))
		}
		sum.textUsers[id]++
	}
}

// verifyTexts checks the numbers of the users of each text, and of the examples of each queue.
func (s *Table) verifyTexts(sum *Recount) error {
	for i, x := range s.texts.all {
		if users := sum.textUsers[textID(i+1)]; users != x.users {
			return Broken("the text %.40q has %d users, %d are counted", x.bytes, users, x.users)
		}
	}
	if !maps.Equal(sum.examples, s.examples) {
		return Broken("the queues have the examples %v, counted are %v", sum.examples, s.examples)
	}
	return nil
}

// wideSet reports whether nodes can be the high part of a Set.
func wideSet(nodes *nodeset.High) bool {
	_, high := nodeset.Of(nodes.Numbers()...).Parts()
	return slices.Equal(high.Numbers(), nodes.Numbers())
}

// VerifySums compares the table's accounts with a complete Recount, and checks the tokens, keys and finished jobs.
func (s *Table) VerifySums(sum *Recount) error {
	parts := s.recountUsage()
	sum.addExtra(int64(tokenCost*len(s.tokens) + tieCost*len(s.ties)))
	parts.Add(sum.usage)
	parts.Jobs += AttributesSize * int64(s.live-sum.attributed)
	switch {
	case parts.Total() != s.Used():
		return Broken("%d bytes are used, %d are accounted", parts.Total(), s.Used())
	case sum.extra != s.extra:
		return Broken("deliveries and failures use %d bytes, %d are accounted", sum.extra, s.extra)
	case parts != s.Usage():
		return Broken("the memory is used for %+v, accounted is %+v", parts, s.Usage())
	case sum.evictable != s.evictable.Len() && !s.loading: // Settle lists them
		return Broken("%d jobs are evictable, %d are listed", sum.evictable, s.evictable.Len())
	case sum.wides != len(s.wide):
		return Broken("%d jobs have wide sets, of %d wide sets", sum.wides, len(s.wide))
	case sum.attributed != s.slots.attributed:
		return Broken("%d jobs have attributes, %d are counted", sum.attributed, s.slots.attributed)
	case sum.informed != len(s.informed):
		return Broken("%d jobs have an update for other holders, %d are listed", sum.informed, len(s.informed))
	}
	if err := s.VerifyOrder(s.evictable.Scan, s.Before, (*Slot).IsSpent); err != nil {
		return err
	}
	return cmp.Or(sum.chunks.Left(), s.verifyTexts(sum), s.verifyLiveBytes(sum), s.verifyTokensAndKeys(), s.finished.Verify(), s.verifyQueueAccounts(sum.byQueue))
}

// recountUsage returns the memory of what the table keeps apart from its slots.
func (s *Table) recountUsage() (u model.Usage) {
	for _, bytes := range s.keys.Costs {
		u.Keys += bytes
	}
	for row := range s.settings.All {
		*entryPart(&u, row.Entry) += row.Cost()
	}
	for _, f := range s.finished.Places() {
		if f != nil {
			u.Finished += f.Cost()
		}
	}
	return u
}

// verifyLiveBytes checks how many bytes of each segment the table counts as needed.
func (s *Table) verifyLiveBytes(sum *Recount) error {
	if s.segment == 0 { // a queue that is dropped then says nothing of its record
		return nil
	}
	if s.InAOF(s.clock.recordedIn) {
		sum.live[s.clock.recordedIn] += record.ClockSize
	}
	for id, t := range s.tokens {
		if s.InAOF(t.recordedIn) {
			sum.live[t.recordedIn] += s.tokenRecordSize(&id)
		}
	}
	for o := range s.keys.All {
		if s.InAOF(o.RecordedIn) {
			sum.live[o.RecordedIn] += keyRecordSize(o)
		}
	}
	for _, f := range s.finished.Places() {
		if f != nil && s.InAOF(f.RecordedIn) {
			sum.live[f.RecordedIn] += finishedRecordSize(f)
		}
	}
	for row := range s.settings.All {
		if s.InAOF(row.Segment) {
			sum.live[row.Segment] += entryRecordSize(row.Entry)
		}
	}
	for i, n := range s.liveBytes.bytes {
		segment := s.liveBytes.base + uint32(i)
		if sum.live[segment] != n {
			return Broken("%d bytes are live in segment %d, %d are counted", sum.live[segment], segment, n)
		}
		delete(sum.live, segment)
	}
	for segment, n := range sum.live {
		if n != 0 {
			return Broken("%d bytes are live in segment %d, none are counted", n, segment)
		}
	}
	return nil
}
