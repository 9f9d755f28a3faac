package store

import (
	"bytes"
	"encoding/binary"

	"github.com/disqo/disqo/store/finished"
	"github.com/disqo/disqo/store/internal/arena"
	"github.com/disqo/disqo/store/internal/index"
	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/wire"
)

// jobTable is the lowest layer of a Shard. It has the jobs in memory, and accounts for their records in the AOF. It knows
// queues only as numbers, and sends no messages.
type jobTable struct {
	limits          Limits
	slots           slots
	index           *index.Index
	arena           arena.Arena
	wheel           wheel
	evictable       tree.Of[uint32] // jobs that will never be delivered again, oldest first
	clusterAhead    int64           // see SetClusterAhead
	lastCtime       int64
	lastChange      int64 // of any history by this node
	newest          int64 // the latest creation time of jobs that came from other nodes
	used            int64 // bytes, see Used
	usage           Usage // the parts of used, without Jobs
	pressure        Pressure
	shown           Job             // the view that jobView returns,
	shownAttributes wire.Attributes // and its attributes
	seed            uint64          // of random
	wide            map[uint32]wide
	informed        map[uint32]nodeset.Set // holders that know of the latest death or return, for each job whose holders are being told
	untold          map[uint32][]formerID  // for each moved job, the nodes that were not sent MOVED; each is in one entry
	replacements    replacements

	since     uint32 // the first segment of the AOF
	segment   uint32 // the segment that changes are recorded to; 0: none
	liveBytes tally  // bytes of records that are still needed, by segment
	loading   bool   // from the first Replay to the end of Settle: queued jobs are not in their queue's order yet
	shift     int64  // ms by which this node's clock is ahead of the AOF's

	// keepsPositions says that shift does not apply to the creation time of a job. That is its position in its list or group, which
	// must be the same at all holders.
	keepsPositions  bool
	newestUnshifted int64 // the latest creation time that was loaded without the shift

	clock recordedClock

	settings    settings.Table           // what is valid for all nodes
	rewritten   settings.Cursor          // how far Rewrite is with it
	timedPauses tree.Of[*settings.Queue] // its pauses that end by themselves, the next one first; nil: there are none

	tokens map[jobid.ID]jobToken // of jobs that were delivered with one
	ties   map[jobid.ID]wire.Tie // of some of these
	keys   *unique.Table         // of jobs that were added with one

	keysOldUntil int64 // until then, jobs from the AOF may be done without this node knowing; see mayBeDone

	finished *finished.Table // nil while there are none

	view *View // what is known of the other nodes

	rejoinedAt int64 // when the other nodes have had time to link to this one, after its start or a freeze

	defrag        defrag
	stall         stall
	expiredLeases Deliveries
	observer      Observer // nil outside the simulator
}

// formerID is an id that a job had before a move, with the nodes that still hold it under that id.
type formerID struct {
	id      jobid.ID
	holders nodeset.Set
}

// init empties the table. Its time starts at now, in milliseconds.
func (s *jobTable) init(now int64) {
	s.slots, s.arena = slots{}, arena.Arena{}
	s.index = index.New(func(h uint32) *jobid.ID { return &s.slots.get(h).id })
	s.wheel = wheel{slots: &s.slots, cur: now}
	s.evictable = s.newOrder()
	s.finished, s.usage.Queues, s.usage.Keys, s.usage.Finished = nil, 0, 0, 0
	s.used = s.usage.Total() // the other parts stay
	s.liveBytes, s.loading = tally{}, false
	s.informed, s.wide, s.tokens = map[uint32]nodeset.Set{}, nil, map[jobid.ID]jobToken{}
	s.ties = map[jobid.ID]wire.Tie{}
	s.untold = map[uint32][]formerID{}
	s.keys, s.keysOldUntil = unique.NewTable(), 0
}

// What Used counts for a job and a queue beside their bytes. The index is five eighths full on average, and a block of
// a line three quarters.
const (
	jobCost    = slotSize + 13 + 6
	queueFixed = 696
	delayBytes = 4
)

// chunk returns the bytes that a job needs in the arena.
func (j *slot) chunk() int {
	if j.flags&flagDelay != 0 {
		return int(j.bodyLen) + delayBytes
	}
	return int(j.bodyLen)
}

// Expect says that a job will be named soon. If this is said of several jobs first, it is faster to find them.
func (s *jobTable) Expect(id *jobid.ID) { s.index.Expect(id) }

// full reports whether the shard cannot address another job.
func (s *jobTable) full() bool { return s.arena.Full() || s.slots.limit() > bucketTag-slabSlots }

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
func (s *jobTable) anyOf(set nodeset.Set) uint16 { return set.At(int(s.random() % uint64(set.Len()))) }

// sender implements wire.Sender.
type sender struct{ table *jobTable }

func (s sender) Nodes() nodeset.Index { return s.table.limits.Nodes }

func (s sender) Token(id jobid.ID) int64 { return s.table.tokens[id].value }

// bodyOf returns the body of a job.
func (s *jobTable) bodyOf(j *slot) []byte {
	return s.arena.Get(j.body, j.chunk())[j.chunk()-int(j.bodyLen):]
}

// delayOf returns the DELAY of a job, in seconds.
func (s *jobTable) delayOf(j *slot) uint32 {
	if j.flags&flagDelay == 0 {
		return 0
	}
	return binary.LittleEndian.Uint32(s.arena.Get(j.body, j.chunk()))
}

// Successor returns the id that a job got when it was moved. ok is false if it was not, or is forgotten.
func (s *jobTable) Successor(id *jobid.ID) (next jobid.ID, ok bool) {
	h := s.index.Find(id)
	if h == 0 || s.slots.get(h).state != stateAcked || s.slots.get(h).bodyLen == 0 {
		return next, false
	}
	return jobid.ID(s.bodyOf(s.slots.get(h))), true
}

// Redirect replaces the successor of a job by a later one, so that nobody has to follow the same moves again.
func (s *jobTable) Redirect(id, latest *jobid.ID) {
	if _, ok := s.Successor(id); ok {
		copy(s.bodyOf(s.slots.get(s.index.Find(id))), latest[:])
	}
}

// before orders jobs by creation time, then by id.
func (s *jobTable) before(a, b uint32) bool {
	x, y := s.slots.get(a), s.slots.get(b)
	if x.ctime != y.ctime {
		return x.ctime < y.ctime
	}
	return bytes.Compare(x.id[:], y.id[:]) < 0
}

func (s *jobTable) newOrder() tree.Of[uint32] {
	return tree.New(s.before)
}
