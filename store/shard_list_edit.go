package store

import (
	"cmp"
	"math/big"
	"slices"

	"github.com/disqo/disqo/store/internal/line"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// LINSERT, LSET and RENAME put jobs into the middle of a list.
//
// A queue is ordered by creation time and then by id, at all holders, in the AOF, and in earlier versions. So the position
// of a job is a number of 128 bits: its place (table_places.go), and the rank in its id. A new job gets a position between those of
// its neighbours. If there is none, the neighbours are moved apart (Spread).

func (s *slots) position(h uint32) *big.Int {
	p := big.NewInt(s.place(h))
	return p.Lsh(p, 64).Or(p, new(big.Int).SetUint64(s.get(h).id.Rank()))
}

// setPosition gives a job a position before it is inserted into the table.
func (j *slot) setPosition(p *big.Int) {
	ctime := new(big.Int).Rsh(p, 64)
	j.ctime = ctime.Int64()
	j.id.SetRank(new(big.Int).Sub(p, ctime.Lsh(ctime, 64)).Uint64())
	if j.isEndless() {
		j.etime = max(j.etime, foreverFrom(j.ctime/1e6))
	}
}

// positionAt returns the position of the i-th job of a line, or nil if there is none.
func (s *Shard) positionAt(jobs *line.Line, i int) *big.Int {
	if h, ok := jobs.GetAt(i); ok {
		return s.slots.position(h)
	}
	return nil
}

const (
	// Halving uses up a gap after 64 insertions. So when one has less than crowdedBits, a series of insertions is under way.
	// The next job then takes only the part 2^-seriesBits of it, at the side from which the series comes.
	crowdedBits = 40
	seriesBits  = 16

	spreadBits = 8 // Spread leaves gaps of at least n^3 * 2^spreadBits between n jobs
)

// between returns a position before the i-th job of a line and after the one before it, or nil if there is none.
func (s *Shard) between(jobs *line.Line, i int) *big.Int {
	low, high := s.positionAt(jobs, i-1), s.positionAt(jobs, i)
	gap := new(big.Int).Sub(high, low)
	if gap.BitLen() < 2 {
		return nil
	}
	if gap.BitLen() > crowdedBits || gap.BitLen() <= seriesBits {
		return low.Add(low, gap.Rsh(gap, 1))
	}
	gap.Rsh(gap, seriesBits)
	before, after := s.positionAt(jobs, i-2), s.positionAt(jobs, i+1)
	comesFromAbove := before == nil || after != nil && after.Sub(after, high).Cmp(before.Sub(low, before)) < 0
	if comesFromAbove {
		return high.Sub(high, gap)
	}
	return low.Add(low, gap)
}

// Gap is a place in a list: beside the job at a position, which counts from the left and must exist.
type Gap struct {
	At   int
	Side Side
}

// lineWith returns the line with the job beside a gap, and before which of its jobs the gap is.
func (q *queue) lineWith(g Gap) (jobs *line.Line, i int, neighbour uint32) {
	jobs, i = q.jobs.lineAt(q.inOrder(Left, g.At))
	if neighbour, _ = jobs.GetAt(i); q.last(g.Side) {
		i++
	}
	return jobs, i, neighbour
}

// Insert is Push for one element in a gap. It gets the priority of the job beside it. crowded says that it was not added:
// call Spread first.
func (s *Shard) Insert(now int64, spec *Spec, g Gap, fx *Effects) (waits, crowded bool, err error) {
	q := s.lookup(spec.Queue)
	if q.rules().Ordered() {
		return false, false, errPushInOrder
	}
	jobs, i, neighbour := q.lineWith(g)
	switch {
	case i == 0:
		spec.place = func(j *slot) { s.placeFirst(q, jobs, j) }
	case i == jobs.Len():
		spec.place = func(j *slot) { s.placeLast(jobs, j) }
	default:
		p := s.between(jobs, i)
		if p == nil {
			return false, true, nil
		}
		spec.place = func(j *slot) { j.setPosition(p) }
	}
	waits, err = s.addBeside(now, q, neighbour, spec, fx)
	return waits, false, err
}

// Set is Push for one element that replaces the job at a position, which counts from the left and must exist.
func (s *Shard) Set(now int64, spec *Spec, at int, fx *Effects) (waits bool, err error) {
	q := s.lookup(spec.Queue)
	h, _ := q.jobs.GetAt(q.inOrder(Left, at))
	spec.place = func(j *slot) { j.setPosition(s.slots.position(h)) }
	spec.Unheld = spec.Unheld.Plus(Load{-1, -int64(s.slots.get(h).bodyLen)}) // for quotas, the old one is gone
	if waits, err = s.addBeside(now, q, h, spec, fx); err == nil {
		s.countEvent(q, EventPurged)
		s.discard(now, h, fx)
	}
	return waits, err
}

// addBeside adds an element that has a place, with the priority of a job. No consumer waits, unless the queue is paused or
// has a limiter.
func (s *Shard) addBeside(now int64, q *queue, h uint32, spec *Spec, fx *Effects) (waits bool, err error) {
	if p := s.priority(h); p != wire.DefaultPriority {
		own := *cmp.Or(spec.Attributes, &wire.Attributes{})
		own.Priority, spec.Attributes = p, &own
	}
	s.fixTail(q, fx)
	spec.Side = q.list.tail
	_, waits, err = s.add(now, spec, fx)
	return waits, err
}

// fixTail is called when the order of a list begins to matter. Its direction stays the one that clients have seen.
func (s *Shard) fixTail(q *queue, fx *Effects) {
	if q.list.tail == 0 {
		s.setTail(q, Right, fx)
	}
	s.recordList(q, fx)
}

// Shift moves a job to another position, or with its position to another list.
type Shift struct {
	ID   jobid.ID
	Size int      // of its body
	to   *big.Int // nil: it keeps its position
}

// Spread returns the shifts that make space in a gap. The list keeps its order after each of them.
func (s *Shard) Spread(name []byte, g Gap) []Shift {
	jobs, i, _ := s.lookup(name).lineWith(g)
	for reach := 1; ; reach *= 2 {
		from, end := max(1, i-reach), min(jobs.Len(), i+reach)
		n := int64(end - from + 1)
		low, high := s.positionAt(jobs, from-1), s.positionAt(jobs, end)
		if high == nil { // the last job may get the next creation time
			high = s.positionAt(jobs, end-1)
			high.Add(high, new(big.Int).Lsh(big.NewInt(1), 64))
		}
		step := high.Div(high.Sub(high, low), big.NewInt(n))
		enough := new(big.Int).Exp(big.NewInt(n), big.NewInt(3), nil)
		if step.Cmp(enough.Lsh(enough, spreadBits)) >= 0 || end == jobs.Len() {
			return s.shiftsTo(jobs, from, end, low, step)
		}
	}
}

// shiftsTo returns the shifts that put some jobs of a line at equal steps after low.
func (s *Shard) shiftsTo(jobs *line.Line, from, end int, low, step *big.Int) []Shift {
	var down, up []Shift
	for i := from; i < end; i++ {
		h, _ := jobs.GetAt(i)
		j := s.slots.get(h)
		shift := Shift{j.id, int(j.bodyLen), new(big.Int).Set(low.Add(low, step))}
		if order := shift.to.Cmp(s.slots.position(h)); order < 0 {
			down = append(down, shift)
		} else if order > 0 {
			up = append(up, shift)
		}
	}
	slices.Reverse(up)
	return append(down, up...)
}

// ShiftJob is MoveJob for a shift of a queued job. m has no sides. A list that was empty gets the direction of the job's
// list. Pauses do not count.
func ShiftJob(now int64, from, to *Shard, m *Move, shift *Shift, fx *Effects) error {
	h := from.index.Find(&shift.ID)
	q, err := to.target(m.To)
	if err != nil {
		return err
	}
	j, p := from.slots.get(h), shift.to
	if p == nil {
		p = from.slots.position(h)
	}
	if to.makeLive(q, now); q.jobs.Len() == 0 {
		source := from.queues[j.queue]
		from.fixTail(source, fx)
		to.turnList(now, q, source.list.tail, fx)
		q.list.pushed, q.list.stack, q.list.front = source.list.pushed, source.list.stack, 0
	} else {
		to.recordList(q, fx)
	}
	to.newest = max(to.newest, from.slots.place(h)+1)
	relocate(now, from, to, h, q, m, func(j *slot) { j.setPosition(p) }, fx)
	to.serveWaiters(now, q, fx)
	return nil
}
