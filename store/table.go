package store

import (
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/disqo/disqo/store/arena"
	"github.com/disqo/disqo/store/index"
	"github.com/disqo/disqo/store/settings"
)

// jobTable has the jobs and queues of a shard in memory, and writes their records for the log. It sends no messages.
type jobTable struct {
	limits          Limits
	slots           slots
	index           *index.Index
	arena           arena.Arena
	wheel           wheel
	names           map[string]*queue
	lastNamed       *queue // the last result of lookup; most commands name the same queue again
	queues          []*queue
	freeQueues      []uint32
	liveQueues      int
	sweepAt         int
	waited          *queue                // the first of the queues with waiting consumers
	evictable       *btree.BTreeG[uint32] // jobs that will never be delivered again, oldest first
	lastCtime       int64
	newest          int64 // the latest creation time of jobs that came from other nodes
	used            int64 // bytes, see Used
	usage           Usage // the parts of used, without Jobs
	pressure        Pressure
	shown           Job        // the view that jobView returns,
	shownAttributes Attributes // and its attributes
	counts          Counts     // of all queues; Jobs without the active ones
	seed            uint64     // of random
	wide            map[uint32]wide
	informed        map[uint32]Set // holders that know of the latest death or return, for each job whose holders are being told
	counting        Set            // other nodes that count dead jobs for the cluster

	since     uint32 // the first segment of the log
	segment   uint32 // the segment that changes are logged to; 0: none
	liveBytes tally  // bytes of records that are still needed, by segment
	loading   bool   // from the first Replay to the end of Settle: queued jobs are not in their queue's order yet
	shift     int64  // ms by which this node's clock is ahead of the log's

	// keepsPositions says that shift does not apply to the creation time of an element. That is its position in its list, which
	// must be the same at all holders.
	keepsPositions bool

	clock loggedClock

	settings  settings.Table  // what is valid for all nodes
	rewritten settings.Cursor // how far Rewrite is with it

	tokens map[ID]jobToken // of jobs that were delivered with one
	keys   *keys           // of jobs that were added with one

	rulebook Rulebook // nil until there is one
	gates    gates

	finished *finishedJobs // nil while there are none

	loadedLists    map[string]loadedList // while loading: what the log says about lists, by queue
	loadedExpiries map[string]expiry     // the same for their expiry times
	expiries       expiries
	changes        changes
	marks          marks
	markAt         int   // the queue that UnmarkedLists has visited last
	view           *View // what is known of the other nodes
	elements       int   // jobs that are elements of lists

	resting    int   // copies that rest; see protocol_patrol.go
	rejoinedAt int64 // when the other nodes have had time to link to this one, after its start or a freeze

	stall         stall
	expiredLeases Deliveries
	observer      Observer // nil outside the simulator
}

// init empties the table. Its time starts at now, in milliseconds.
func (s *jobTable) init(now int64) {
	s.counts.Jobs, s.resting = [numJobClasses]int{}, 0
	s.slots, s.arena = slots{}, arena.Arena{}
	s.index = index.New(func(h uint32) *ID { return &s.slots.get(h).id })
	s.wheel = wheel{slots: &s.slots, cur: now}
	s.names, s.lastNamed = map[string]*queue{}, nil
	s.queues, s.freeQueues, s.liveQueues, s.sweepAt, s.waited = nil, nil, 0, 0, nil
	s.evictable = s.newOrder()
	s.finished, s.usage.Queues, s.usage.Keys, s.usage.Finished = nil, 0, 0, 0
	s.used = s.usage.Total() // the other parts stay
	s.liveBytes, s.loading, s.loadedLists = tally{}, false, nil
	s.informed, s.wide, s.tokens = map[uint32]Set{}, nil, map[ID]jobToken{}
	s.keys, s.gates = newKeys(), gates{}
	s.expiries, s.loadedExpiries, s.elements = expiries{}, nil, 0
	s.changes.forgetAll()
}

// What Used counts for a job and a queue beside their bytes. The index is five eighths full on average, and a block of
// a line three quarters.
const (
	jobCost    = slotSize + 13 + 6
	queueFixed = 648
	delayBytes = 4
)

func queueCost(name int) int64 { return queueFixed + int64(name) }

// chunk returns the bytes that a job needs in the arena.
func (j *slot) chunk() int {
	if j.flags&flagDelay != 0 {
		return int(j.bodyLen) + delayBytes
	}
	return int(j.bodyLen)
}

// Queues returns the number of live queues.
func (s *jobTable) Queues() int { return s.liveQueues }

// Expect says that a job will be named soon. If this is said of several jobs first, it is faster to find them.
func (s *jobTable) Expect(id *ID) { s.index.Expect(id) }

// Get returns a view of a job.
func (s *jobTable) Get(id *ID) (*Job, bool) {
	h := s.index.Find(id)
	if h == 0 {
		return nil, false
	}
	j := s.jobView(h)
	if o := s.keys.byID[*id]; o != nil {
		j.Key = o.key
	}
	return j, true
}

// reschedule changes the state of a job and its times: state, qtime and etime of the slot, actAt and asked of copies,
// informAt of attributes. The timer of the job and the counts depend on them, so they change nowhere else once the job
// is in the table. A test holds that (TestTimesChangeInReschedule).
func (s *jobTable) reschedule(h uint32, change func()) {
	s.unschedule(h)
	change()
	s.schedule(h)
}

func (s *jobTable) schedule(h uint32) {
	s.wheel.start(h)
	if s.count(h, 1); s.gates.inUse {
		s.regate(h)
	}
}

func (s *jobTable) unschedule(h uint32) {
	s.count(h, -1)
	s.wheel.stop(h)
}

// full reports whether the shard cannot address another job.
func (s *jobTable) full() bool { return s.arena.Full() || s.slots.limit() > bucketTag-slabSlots }

// fill writes a new job into its slot.
func (s *jobTable) fill(now int64, j *slot, q *queue, spec *Spec) {
	s.lastCtime = max(s.lastCtime+1, now*1e6)
	*j = slot{
		id: spec.ID, ctime: s.lastCtime, etime: now + int64(spec.TTL)*1000,
		queue: q.num, bodyLen: uint32(len(spec.Body)), retry: spec.Retry,
		repl: spec.Repl, state: Active,
	}
	if spec.TTL == Forever {
		j.etime = foreverFrom(j.ctime / 1e6)
	}
	if spec.Delay > 0 {
		j.qtime = now + int64(spec.Delay)*1000
		j.flags |= flagDelay
	}
	s.keepBody(j, spec.Delay, spec.Body)
}

// keepBody copies the delay and the body of a job into the arena.
func (s *jobTable) keepBody(j *slot, delay uint32, body []byte) {
	var mem []byte
	j.body, mem = s.arena.Alloc(j.chunk())
	if delay > 0 {
		binary.LittleEndian.PutUint32(mem, delay)
		mem = mem[delayBytes:]
	}
	copy(mem, body)
}

// insert makes a job known whose slot is filled. It is not in its queue's order yet.
func (s *jobTable) insert(h uint32, j *slot, q *queue) {
	s.index.Insert(h)
	q.refs++
	s.countElement(q, j, 1)
	if j.state != Acked {
		q.bytes += int64(j.bodyLen)
	}
	s.used += jobCost + int64(arena.ChunkSize(j.chunk()))
	if s.schedule(h); q.ruled != nil {
		q.ruled.peak = max(q.ruled.peak, q.held().Jobs)
	}
}

// remove forgets a job and frees its memory.
func (s *jobTable) remove(h uint32, fx *Effects) {
	s.logRemoved(h, fx)
	j := s.slots.get(h)
	q := s.queues[j.queue]
	if !s.loading {
		s.removeFromOrder(h, j, q)
	}
	if j.flags&flagEvictable != 0 {
		s.evictable.Delete(h)
	}
	if j.state != Acked {
		q.bytes -= int64(j.bodyLen)
	}
	if s.unschedule(h); s.gates.inUse {
		s.ungate(h)
	}
	if len(s.slots.paused) > 0 {
		delete(s.slots.paused[j.queue], h)
	}
	s.dropCopies(h)
	s.dropAttributes(h)
	if !s.loading {
		s.dropToken(&j.id)
		s.endKey(&j.id, true)
	}
	s.index.Remove(&j.id)
	s.used -= jobCost + int64(arena.ChunkSize(j.chunk()))
	s.arena.Release(j.body)
	s.countElement(q, j, -1)
	s.slots.release(h)
	if q.refs--; q.refs == 0 && q.list.expiry != nil {
		s.dropExpiry(q, fx)
	}
	s.releaseQueue(q)
}

// countElement adds n to the numbers of elements, if a job is one.
func (s *jobTable) countElement(q *queue, j *slot, n int) {
	if j.isElement() {
		q.list.elements += int32(n)
		s.elements += n
	}
}

// removeFromOrder takes a job out of the order of its queue's queued or dead jobs.
func (s *jobTable) removeFromOrder(h uint32, j *slot, q *queue) {
	switch j.state {
	case Queued:
		q.jobs.Delete(h)
		s.noteChange(q, j)
	case Dead:
		q.dead.Delete(h)
	}
}

// jobView returns a view of a job. The next call overwrites it.
func (s *jobTable) jobView(h uint32) *Job {
	j := s.slots.get(h)
	mem := s.arena.Get(j.body, j.chunk())
	v := &s.shown // a literal would be built and then copied, which takes twice as long
	v.ID, v.Queue, v.Body, v.State, v.Repl = j.id, s.queues[j.queue].name, mem, j.state, j.repl
	v.DefaultRepl = s.slots.hasDefaultRepl(h)
	v.Nacks, v.Redeliveries, v.Retry, v.DeliverySeq = j.nacks, j.redeliveries, j.retry, j.flags>>seqShift
	v.Created, v.Expires, v.NextQueue, v.Holders = j.ctime, j.etime, j.qtime, s.holders(h)
	v.Delay, v.Token, v.Attributes, v.Key, v.End, v.Confirmed = 0, 0, nil, "", nil, Set{}
	if a := s.slots.attributes(h); a != nil {
		s.shownAttributes = a.view(&s.arena)
		v.Attributes = &s.shownAttributes
	}
	if j.state == WaitRepl || j.state == Acked {
		v.Confirmed = s.confirmed(h)
	}
	if j.flags&flagDelay != 0 {
		v.Delay = binary.LittleEndian.Uint32(mem)
		v.Body = mem[delayBytes:]
	}
	return v
}

// putInQueue puts an active job into its queue, and returns the queue. The queue exists from then on.
func (s *jobTable) putInQueue(now int64, h uint32, j *slot) *queue {
	q := s.queues[j.queue]
	s.makeLive(q, now)
	s.reschedule(h, func() {
		j.flags |= flagQueuedOnce
		if a := s.slots.attributes(h); a != nil {
			a.flags &^= attrDelivered | attrsOfBackOff
		}
		j.state, j.qtime = Queued, 0
		if j.retry > 0 {
			j.qtime = now + int64(j.retry)*1000
		}
		s.slots.copies(h).setOwn(locationQueued)
	})
	q.jobs.Load(h)
	s.noteChange(q, j)
	q.atime = now
	s.countEvent(q, EventQueued)
	q.list.version.countEntry(j, 1)
	return q
}

// takeFromQueue makes a queued job an active one.
func (s *jobTable) takeFromQueue(now int64, h uint32, j *slot) {
	q := s.queues[j.queue]
	q.jobs.Delete(h)
	s.noteChange(q, j)
	s.reschedule(h, func() { j.state = Active })
	if q.atime = now; !s.isList(q) {
		q.leftAt = now
	}
	s.countEvent(q, EventLeft)
}

// markDead puts a job among the dead ones of its queue. Its generation must say that it is dead.
func (s *jobTable) markDead(now int64, h uint32) {
	j := s.slots.get(h)
	if j.state == Queued {
		s.takeFromQueue(now, h, j)
	}
	s.reschedule(h, func() {
		j.state, j.qtime = Dead, 0
		s.slots.attributes(h).flags &^= attrDelivered | attrsOfBackOff
		if c := s.slots.copies(h); c != nil {
			c.forgetLocation()
		}
	})
	q := s.queues[j.queue]
	s.makeLive(q, now)
	if q.dead == nil {
		q.dead = s.newOrder()
	}
	q.dead.Set(h)
}

// revive makes a dead job an active one, as if another node had it. Its generation must say that it lives.
func (s *jobTable) revive(now int64, h uint32) {
	j := s.slots.get(h)
	s.queues[j.queue].dead.Delete(h)
	s.reschedule(h, func() {
		j.state = Active
		if j.retry > 0 {
			j.qtime = min(now+int64(j.retry)*1000+s.jitter()+askOneBefore, maxTime-1)
		}
	})
}

// toAcked makes a job an acknowledged one. It has no body. If the job was moved, its new id takes the place of the
// body.
func (s *jobTable) toAcked(h uint32, j *slot, successor ID, fx *Effects) {
	logged := s.inLog(s.slots.recordedIn(h))
	if logged {
		s.liveBytes.add(s.slots.recordedIn(h), -s.putSize(h))
	}
	if j.flags&flagEvictable != 0 {
		s.evictable.Delete(h)
	}
	s.removeFromOrder(h, j, s.queues[j.queue])
	s.queues[j.queue].bytes -= int64(j.bodyLen)
	s.reschedule(h, func() {
		s.dropToken(&j.id)
		s.endKey(&j.id, false)
		s.dropAttributes(h)
		s.used -= int64(arena.ChunkSize(j.chunk()))
		s.arena.Release(j.body)
		j.body, j.bodyLen, j.flags = 0, 0, j.flags&keptFlags
		if successor != (ID{}) {
			j.bodyLen = uint32(len(successor))
			s.keepBody(j, 0, successor[:])
			s.used += int64(arena.ChunkSize(j.chunk()))
		}
		j.state, j.qtime = Acked, 0
	})
	if logged {
		s.slots.setRecordedIn(h, 0)
		s.logJob(h, fx)
	}
}

// walk calls visit for the jobs at up to n positions from pos on. visit may remove the job. It returns the position to
// continue from, -1 at the end.
func (s *jobTable) walk(pos int64, n int, visit func(h uint32)) int64 {
	for ; n > 0 && pos < int64(s.slots.limit())-1; n-- {
		if s.slots.slabs[pos/slabSlots] == nil {
			pos = (pos/slabSlots + 1) * slabSlots
			continue
		}
		pos++
		if h := uint32(pos); s.slots.has(h) {
			visit(h)
		}
	}
	if pos < int64(s.slots.limit())-1 {
		return pos
	}
	return -1
}

// jitter returns a random time from -maxJitter to maxJitter, in milliseconds. It keeps nodes from acting all at once.
func (s *jobTable) jitter() int64 { return int64(s.random()%(2*maxJitter)) - maxJitter }

const maxJitter = 250

// random returns the next of a sequence of random numbers: SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
func (s *jobTable) random() uint64 {
	s.seed += 0x9e3779b97f4a7c15
	return mix(s.seed)
}

// mix returns a number that depends on all bits of z.
func mix(z uint64) uint64 {
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

// anyOf returns a random member of a set that is not empty.
func (s *jobTable) anyOf(set Set) uint16 { return set.At(int(s.random() % uint64(set.Len()))) }
