package table

import (
	"bytes"
	"encoding/binary"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/index"
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/ownership"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Table is the lowest layer of a Shard. It has the jobs in memory, and accounts for their records in the AOF. It knows
// queues only as numbers, and sends no messages.
type Table struct {
	slots
	limits          model.Limits
	queueName       func(num uint32) string
	touchQueue      func(name string)
	index           *index.Index
	arena           arena.Arena
	wheel           wheel
	evictable       tree.Of[jobid.Handle] // jobs that will never be delivered again, oldest first
	clusterAhead    unit.Millis           // see SetClusterAhead
	imported        int                   // jobs that an import has added; see head_starts.go
	lastCtime       unit.Nanos
	lastChange      unit.Nanos  // of any history by this node
	newest          unit.Nanos  // the latest creation time of jobs that came from other nodes
	used            int64       // bytes, see Used
	usage           model.Usage // the parts of used, without Jobs
	extra           int64       // see ExtraBytes
	texts           texts
	examples        map[uint32]int          // by queue: how many of its jobs are examples; see failure_texts.go
	reports         map[jobid.Handle]textID // progress texts; nil while there are none
	byQueue         queueAccounts
	pressure        model.Pressure
	shown           model.Job       // the view that JobView returns,
	shownAttributes wire.Attributes // its attributes
	shownFailure    wire.Failure    // and its failure
	popped          model.Job       // the view that PopView returns,
	poppedScore     wire.Attributes // and its attributes
	seed            uint64          // of Random
	wide            map[jobid.Handle]wide
	uninformed      map[jobid.Handle][]formerID // for each moved job, the nodes that were not sent MOVED; each is in one entry
	withheld        map[jobid.ID]struct{}       // removals that other nodes must not hear of yet

	since     uint32      // the first segment of the AOF
	segment   uint32      // the segment that changes are recorded to; 0: none
	liveBytes tally       // bytes of records that are still needed, by segment
	loading   bool        // from the first Replay to the end of Settle: queued jobs are not in their queue's order yet
	olderPut  jobid.ID    // the job of the latest put that Replay has read, if that named no kind
	shift     unit.Millis // ms by which this node's clock is ahead of the AOF's

	// keepsPositions says that shift does not apply to the creation time of a job. That is its position in its list or group, which
	// must be the same at all holders.
	keepsPositions  bool
	newestUnshifted unit.Nanos // the latest creation time that was loaded without the shift

	clock recordedClock

	settings    settings.Table           // what is valid for all nodes
	timedPauses tree.Of[*settings.Queue] // its pauses that end by themselves, the next one first; nil: there are none

	tokens map[jobid.ID]jobToken // of jobs that were delivered with one
	ties   map[jobid.ID]wire.Tie // of some of these
	keys   *unique.Table         // of jobs that were added with one

	keysOldUntil unit.Millis // until then, jobs from the AOF may be done without this node knowing; see MayBeDone

	finished *finished.Table // nil while there are none

	view *model.View // what is known of the other nodes

	rejoinedAt unit.Millis // when the other nodes have had time to link to this one, after its start or a freeze

	defrag   defrag
	stall    stall
	lapsed   Deliveries     // see leases.go
	observer model.Observer // nil outside the simulator
}

// Init empties the table. Its time starts at now, in milliseconds.
// queueName returns the name of a queue that has jobs, for their records and views. touchQueue is called when the memory of a
// queue's keys or finished jobs changes.
func (s *Table) Init(now unit.Millis, queueName func(num uint32) string, touchQueue func(name string)) {
	s.queueName = queueName
	s.touchQueue = touchQueue
	s.withheld = nil
	s.byQueue = newQueueAccounts(0)
	s.slots = slots{}
	s.arena = arena.Arena{}
	s.index = index.New(func(h jobid.Handle) *jobid.ID { return &s.Slot(h).id })
	s.wheel = wheel{slots: &s.slots, cur: now}
	s.evictable = s.NewOrder()
	s.finished = nil
	s.usage.Queues = 0
	s.usage.Keys = 0
	s.usage.Finished = 0
	s.used = s.usage.Total() // the other parts stay
	s.liveBytes = tally{}
	s.loading = false
	s.informed = map[jobid.Handle]informing{}
	s.extra = 0
	s.forgetTexts()
	s.wide = nil
	s.tokens = map[jobid.ID]jobToken{}
	s.ties = map[jobid.ID]wire.Tie{}
	s.uninformed = map[jobid.Handle][]formerID{}
	s.keys = unique.NewTable()
	s.keysOldUntil = 0
}

// JobCost is what Used counts for a job beside its body, in bytes. The index is five eighths full on average, and a block of
// a line three quarters.
const JobCost = slotSize + 13 + 6

// delayBytes is the size of a DELAY in the arena.
const delayBytes = 4

// chunk returns the bytes that a job needs in the arena.
func (j *Slot) chunk() int {
	if j.flags&flagDelay != 0 {
		return int(j.bodyLen) + delayBytes
	}
	return int(j.bodyLen)
}

// Expect says that a job will be named soon. If this is said of several jobs first, it is faster to find them.
func (s *Table) Expect(id *jobid.ID) { s.index.Expect(id) }

// Full reports whether the shard cannot address another job.
func (s *Table) Full() bool { return s.arena.Full() || s.HandleLimit() > bucketTag-SlabSlots }

// keepBody copies the delay and the body of a job into the arena.
func (s *Table) keepBody(j *Slot, delay uint32, body []byte) {
	var mem []byte
	j.body, mem = s.arena.Alloc(j.chunk())
	if delay > 0 {
		binary.LittleEndian.PutUint32(mem, delay)
		mem = mem[delayBytes:]
	}
	copy(mem, body)
}

// Jitter returns a random time from -ownership.MaxJitter to ownership.MaxJitter, in milliseconds. It keeps nodes from acting all at once.
func (s *Table) Jitter() unit.Millis {
	return unit.Millis(s.Random()%(2*ownership.MaxJitter)) - ownership.MaxJitter
}

// Random returns the next of a sequence of random numbers: SplitMix64 (Steele, Lea and Flood, OOPSLA 2014).
func (s *Table) Random() uint64 {
	s.seed += 0x9e3779b97f4a7c15
	return model.Mix(s.seed)
}

// AnyOf returns a random member of a set that is not empty.
func (s *Table) AnyOf(set nodeset.Set) nodeset.Node {
	return set.At(int(s.Random() % uint64(set.Len())))
}

// sender implements wire.Sender.
type sender struct{ of *Table }

// Sender returns what package wire needs to encode a message about the jobs of the table.
func (s *Table) Sender() wire.Sender { return sender{s} }

func (s sender) Nodes() nodeset.Index { return s.of.limits.Nodes }

func (s sender) Token(id jobid.ID) int64 { return s.of.tokens[id].value }

// BodyOf returns the body of a job.
func (s *Table) BodyOf(j *Slot) []byte {
	if j.flags&flagDelay != 0 {
		return s.arena.Get(j.body, j.chunk())[delayBytes:]
	}
	return s.arena.Get(j.body, int(j.bodyLen))
}

// delayOf returns the DELAY of a job, in seconds.
func (s *Table) delayOf(j *Slot) uint32 {
	if j.flags&flagDelay == 0 {
		return 0
	}
	return binary.LittleEndian.Uint32(s.arena.Get(j.body, j.chunk()))
}

// Successor returns the id that a job got when it was moved. ok is false if it was not, or is forgotten.
func (s *Table) Successor(id *jobid.ID) (next jobid.ID, ok bool) {
	h := s.index.Find(id)
	if h == 0 || s.Slot(h).state != jobstate.Acked || s.Slot(h).bodyLen == 0 {
		return next, false
	}
	return jobid.ID(s.BodyOf(s.Slot(h))), true
}

// Redirect replaces the successor of a job by a later one, so that nobody has to follow the same moves again.
func (s *Table) Redirect(id, latest *jobid.ID) {
	if _, ok := s.Successor(id); ok {
		copy(s.BodyOf(s.Slot(s.index.Find(id))), latest[:])
	}
}

// Before orders jobs by creation time, then by id.
func (s *Table) Before(a, b jobid.Handle) bool {
	x := s.Slot(a)
	y := s.Slot(b)
	if x.ctime != y.ctime {
		return x.ctime < y.ctime
	}
	return bytes.Compare(x.id[:], y.id[:]) < 0
}

// NewOrder returns an empty set of handles in the order of Before.
func (s *Table) NewOrder() tree.Of[jobid.Handle] {
	return tree.New(s.Before)
}

// Observe gives the shard an observer.
func (s *Table) Observe(o model.Observer) { s.observer = o }

// Configure prepares a zero Table. Call it once, before Init.
func (s *Table) Configure(limits model.Limits) {
	s.limits = limits
	s.since = 1
	s.view = &model.View{}
	s.Seed(limits.Seed)
}

// Seed restarts the sequence of Random.
func (s *Table) Seed(seed uint64) { s.seed = seed }

// Limits returns the bounds of the shard.
func (s *Table) Limits() *model.Limits { return &s.limits }

// Observer returns what Observe has set. It is nil outside the simulator.
func (s *Table) Observer() model.Observer { return s.observer }

// View returns what is known of the other nodes.
func (s *Table) View() *model.View { return s.view }

// UseView replaces the View. The layers above must react to the difference first.
func (s *Table) UseView(v *model.View) { s.view = v }

// RejoinUntil gives the other nodes time to link to this one, after its start or a freeze.
func (s *Table) RejoinUntil(at unit.Millis) { s.rejoinedAt = at }

// IsRejoining reports whether the time of RejoinUntil is still running.
func (s *Table) IsRejoining(now unit.Millis) bool { return now < s.rejoinedAt }
