package store

import (
	"bytes"
	"cmp"

	"github.com/tidwall/btree"

	"github.com/disqo/disqo/store/index"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/memory"
	"github.com/disqo/disqo/store/wire"
)

// A job with KEEP stays for a time after it has ended, so that clients can see what became of it. It leaves the table of
// jobs like any other, and each holder makes a finished job of its copy. So nothing in the protocol can deliver it again.
// finished_log.go has the records, and protocol_finished.go what nodes send each other.

// finishedJob is a job that has ended and is kept. It owns the memory of its slices.
type finishedJob struct {
	wire.Finished // End.Left is 0, and Attributes is &attributes
	attributes    Attributes
	until         int64  // when it is dropped, in milliseconds
	recordedIn    uint32 // the log segment that has its body; 0: none
	attempt       uint8  // in which this node has last sent it while it stops
}

// finishedCost is what Used counts for a finished job besides its texts, in bytes.
const finishedCost = 400

func (f *finishedJob) cost() (sum int64) {
	for _, n := range f.lengths() {
		sum += memory.StringCost(n)
	}
	return finishedCost + sum
}

func (f *finishedJob) lengths() [6]int {
	return [...]int{len(f.Job.Queue), len(f.Job.Body), len(f.Key), len(f.attributes.Reason), len(f.attributes.Group), len(f.End.Result)}
}

// finishedJobs has the finished jobs of a shard. A handle is the position in all, plus one.
type finishedJobs struct {
	all     []*finishedJob // nil: the place is free
	free    []uint32
	byID    *index.Index
	byEnd   *btree.BTreeG[*finishedJob]
	byUntil *btree.BTreeG[*finishedJob]
}

func newFinishedJobs() *finishedJobs {
	orderBy := func(time func(*finishedJob) int64) *btree.BTreeG[*finishedJob] {
		return btree.NewBTreeGOptions(func(a, b *finishedJob) bool {
			if c := cmp.Compare(time(a), time(b)); c != 0 {
				return c < 0
			}
			return jobid.Compare(a.ID, b.ID) < 0
		}, btree.Options{NoLocks: true})
	}
	t := &finishedJobs{
		byEnd:   orderBy(func(f *finishedJob) int64 { return f.End.At }),
		byUntil: orderBy(func(f *finishedJob) int64 { return f.until }),
	}
	t.byID = index.New(func(h uint32) *ID { return &t.all[h-1].ID })
	return t
}

// find returns a finished job, or nil. t is nil while the shard has none.
func (t *finishedJobs) find(id *ID) *finishedJob {
	if t == nil {
		return nil
	}
	if h := t.byID.Find(id); h != 0 {
		return t.all[h-1]
	}
	return nil
}

// places returns all finished jobs, with nil for the free places.
func (t *finishedJobs) places() []*finishedJob {
	if t == nil {
		return nil
	}
	return t.all
}

// addFinished keeps a copy of a finished job that the shard does not have yet. It writes no record.
func (s *jobTable) addFinished(m *wire.Finished, until int64) *finishedJob {
	if s.finished == nil {
		s.finished = newFinishedJobs()
	}
	f, t := &finishedJob{Finished: *m, attributes: *m.Attributes, until: until}, s.finished
	f.Attributes, f.attributes.Reason, f.End.Left = &f.attributes, bytes.Clone(f.attributes.Reason), 0
	f.Job.Body, f.End.Result, f.attributes.Group = bytes.Clone(f.Job.Body), bytes.Clone(f.End.Result), bytes.Clone(f.attributes.Group)
	h := uint32(len(t.all) + 1)
	if last := len(t.free) - 1; last >= 0 {
		h, t.free = t.free[last], t.free[:last]
		t.all[h-1] = f
	} else {
		t.all = append(t.all, f)
	}
	t.byID.Insert(h)
	s.listFinished(f)
	return f
}

// listFinished puts a finished job into the orders and the accounts. Its times and texts change only after unlistFinished.
func (s *jobTable) listFinished(f *finishedJob) {
	s.finished.byEnd.Set(f)
	s.finished.byUntil.Set(f)
	s.account(&s.usage.Finished, f.cost())
	if s.inLog(f.recordedIn) {
		s.liveBytes.add(f.recordedIn, f.recordSize())
	}
}

func (s *jobTable) unlistFinished(f *finishedJob) {
	s.finished.byEnd.Delete(f)
	s.finished.byUntil.Delete(f)
	s.account(&s.usage.Finished, -f.cost())
	if s.inLog(f.recordedIn) {
		s.liveBytes.add(f.recordedIn, -f.recordSize())
	}
}

// setEnd gives a finished job another end. It writes no record.
func (s *jobTable) setEnd(f *finishedJob, end *End, until int64) {
	s.unlistFinished(f)
	f.End, f.until = End{Fate: end.Fate, At: end.At, Result: bytes.Clone(end.Result)}, until
	s.listFinished(f)
}

// forgetFinished removes a finished job without a record.
func (s *jobTable) forgetFinished(f *finishedJob) {
	t := s.finished
	s.unlistFinished(f)
	h := t.byID.Find(&f.ID)
	t.byID.Remove(&f.ID)
	t.all[h-1], t.free = nil, append(t.free, h)
	if t.byID.Len() == 0 {
		s.finished = nil
	}
}

// dropFinished removes a finished job.
func (s *jobTable) dropFinished(f *finishedJob, fx *Effects) {
	s.logDroppedFinished(f, fx)
	s.forgetFinished(f)
}

// deleteFinished is dropFinished for a client, whose answer waits for the log. It reports whether there was such a job.
func (s *jobTable) deleteFinished(id *ID, fx *Effects) bool {
	f := s.finished.find(id)
	if f != nil {
		s.dropFinished(f, fx)
		fx.Journal.Awaited = fx.Journal.Awaited || len(fx.Journal.Ends) > 0
	}
	return f != nil
}

// finish is called before a job ends. If it has KEEP, it is kept as a finished one.
func (s *jobTable) finish(now int64, h uint32, end *End, fx *Effects) {
	keep := s.keepOf(h)
	if keep == 0 || s.isExternal(h) {
		return
	}
	j := s.jobView(h)
	neverAdded, elsewhere := j.State == WaitRepl, s.handedOver(h)
	if end.Fate != wire.Acknowledged && (neverAdded || elsewhere) {
		return
	}
	if s.mergeEnd(now, &j.ID, end, fx) {
		return
	}
	m := wire.Finished{
		ID: j.ID, Job: wire.Job{Queue: j.Queue, Body: j.Body, Created: j.Created, Delay: j.Delay, Retry: j.Retry, Repl: j.Repl},
		Counts: s.slots.get(h).counts(), Attributes: j.Attributes, Holders: j.Holders, End: *end,
	}
	m.Attributes.BackingOff, m.Attributes.WaitsElsewhere, m.Attributes.RestsGroup = false, false, false
	if o := s.keys.byID[j.ID]; o != nil {
		m.Key = o.key
	}
	f := s.addFinished(&m, keptUntil(now, end, keep))
	if segment := s.slots.recordedIn(h); s.inLog(segment) {
		s.moveRecord(&f.recordedIn, segment, f.recordSize())
		s.logFinished(f, false, fx)
	}
}

// keptUntil returns when a job is dropped that has just ended, as far as this node knows. keep is in seconds.
func keptUntil(now int64, end *End, keep uint32) int64 {
	return min(now+cmp.Or(end.Left, int64(keep)*1000), maxTime-1)
}

// mergeEnd is called when a job may have ended in a second way. It reports whether the shard has it as a finished one.
func (s *jobTable) mergeEnd(now int64, id *ID, end *End, fx *Effects) bool {
	f := s.finished.find(id)
	if f != nil && end.Precedes(&f.End) {
		s.setEnd(f, end, keptUntil(now, end, f.attributes.Keep))
		s.logFinished(f, false, fx)
	}
	return f != nil
}

// end returns the end of a finished job as messages have it.
func (f *finishedJob) end(now int64) *End {
	e := f.End
	e.Left = timeLeft(now, f.until)
	return &e
}

// outcome returns what WAITJOB says about a finished job.
func (f *finishedJob) outcome() Outcome {
	if f.End.Fate == wire.Acknowledged {
		return Done
	}
	return Gone
}

// finishedView is jobView for a finished job. Expires says when it is dropped.
func (s *jobTable) finishedView(f *finishedJob) *Job {
	s.shownAttributes = f.attributes
	s.shown = Job{
		ID: f.ID, Queue: f.Job.Queue, Body: f.Job.Body, State: Finished, Repl: f.Job.Repl, Nacks: f.Counts.Nacks,
		Redeliveries: f.Counts.Redeliveries, Delay: f.Job.Delay, Retry: f.Job.Retry, Created: f.Job.Created, Expires: f.until,
		Attributes: &s.shownAttributes, Key: f.Key, Holders: f.Holders, End: &f.End,
	}
	return &s.shown
}

// Show is Get, but also knows finished jobs.
func (s *jobTable) Show(id *ID) (*Job, bool) {
	if f := s.finished.find(id); f != nil {
		return s.finishedView(f), true
	}
	return s.Get(id)
}

// FinishedJobs returns how many finished jobs the shard keeps.
func (s *jobTable) FinishedJobs() int {
	if s.finished == nil {
		return 0
	}
	return s.finished.byID.Len()
}

// FinishedBytes returns the part of Used that EvictFinished can free.
func (s *jobTable) FinishedBytes() int64 { return s.usage.Finished }

// OldestEnd returns when the oldest finished job has ended, in milliseconds. It is later than all times if there is none.
func (s *jobTable) OldestEnd() int64 {
	if s.finished == nil {
		return maxTime
	}
	f, _ := s.finished.byEnd.Min()
	return f.End.At
}

// EvictFinished drops finished jobs that have ended up to a time, the oldest first, until it has freed so many bytes or
// dropped n jobs. It returns how many it has dropped.
func (s *jobTable) EvictFinished(endedBy, bytes int64, n int, fx *Effects) (dropped int) {
	for goal := s.used - bytes; dropped < n && s.used > goal && s.finished != nil && s.OldestEnd() <= endedBy; dropped++ {
		f, _ := s.finished.byEnd.Min()
		s.dropFinished(f, fx)
	}
	return dropped
}

// nextFinished returns the finished job whose time is over next. The shard must have one.
func (s *jobTable) nextFinished() *finishedJob {
	f, _ := s.finished.byUntil.Min()
	return f
}

// expireFinished drops up to n finished jobs whose time is over, and reports whether more are due.
func (s *jobTable) expireFinished(now int64, n int, fx *Effects) (more bool) {
	for ; s.finished != nil && s.nextFinished().until <= now; n-- {
		if n == 0 {
			return true
		}
		s.dropFinished(s.nextFinished(), fx)
	}
	return false
}

// purgeFinished goes on with a purge for up to n finished jobs, and reports whether it has visited all.
func (s *jobTable) purgeFinished(p *Purging, n int, fx *Effects) (done bool) {
	for ; p.finishedPos < len(s.finished.places()); p.finishedPos++ {
		if n--; n < 0 {
			return false
		}
		if f := s.finished.all[p.finishedPos]; f != nil && f.Job.Queue == p.Queue && f.Job.Created <= p.CreatedUntil {
			s.deleteFinished(&f.ID, fx)
		}
	}
	return true
}
