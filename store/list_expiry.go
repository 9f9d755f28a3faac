package store

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/tidwall/btree"

	"github.com/disqo/disqo/store/wire"
)

// EXPIRE sets a time at which all queued jobs of a list are deleted. Only the node that serves the list deletes them. The
// other holders know the time in case they take over. protocol_expired.go has what happens if one of them is away.
//
// As in Redis, the time belongs to one life of the list: a job that is added to the empty list ends it. A node keeps the
// time only while it has a job of the list, and believes another node only about a list of which both have a job. So a
// node that was away cannot bring back the time of an earlier life.

// expiry is the expiry time of a list. Times are in milliseconds.
type expiry struct {
	at         int64 // 0: never
	stamp      int64 // when it was set; the latest one wins
	recordedIn uint32
	spared     int // jobs at the front that were added after the time, while the others are deleted
}

// expiries has the lists of a shard that expire.
type expiries struct {
	lists *btree.BTreeG[*queue] // the next one first; nil until there is one
	next  int64                 // its time; 0: there is none
	held  []*queue              // their time has come, and the leader may still gather elements of them

	dropped int64 // the latest stamp that this node has forgotten, and others may still have
}

func expiresBefore(a, b *queue) bool {
	x, y := a.list.expiry.at, b.list.expiry.at
	return x < y || x == y && a.num < b.num
}

// set changes the time of a list that has an expiry.
func (x *expiries) set(q *queue, at int64) {
	if x.lists == nil {
		x.lists = btree.NewBTreeGOptions(expiresBefore, btree.Options{NoLocks: true})
	}
	e := q.list.expiry
	x.lists.Delete(q)
	if e.at, e.spared = at, 0; at != 0 {
		x.lists.Set(q)
	}
	x.findNext()
}

func (x *expiries) findNext() {
	x.next = 0
	if first, ok := x.lists.Min(); ok {
		x.next = first.list.expiry.at
	}
}

// hold sets a list aside whose queued jobs have expired. It keeps its time.
func (x *expiries) hold(q *queue) {
	x.lists.Delete(q)
	x.held = append(x.held, q)
	x.findNext()
}

// resume undoes hold. It does no harm to other queues.
func (x *expiries) resume(q *queue) {
	if at := q.list.expiresAt(); at != 0 {
		x.set(q, at)
	}
}

func (x *expiries) resumeAll() {
	for _, q := range x.held {
		x.resume(q)
	}
	x.held = nil
}

func (l *list) expiresAt() int64 {
	if l.expiry == nil {
		return 0
	}
	return l.expiry.at
}

// NextExpiry returns when the next list expires, in milliseconds; 0 if none does.
func (s *jobTable) NextExpiry() int64 { return s.expiries.next }

// ExpiresAt returns when a list expires, in milliseconds; 0 if it does not, or has no queued job.
func (s *jobTable) ExpiresAt(name []byte) int64 {
	if s.Len(name) == 0 {
		return 0
	}
	return s.lookup(name).list.expiresAt()
}

// SetExpiry sets when a list expires, in milliseconds; 0: never. It does nothing if the list has no queued job.
func (s *Shard) SetExpiry(now int64, name []byte, at int64, fx *Effects) {
	if s.Len(name) > 0 {
		s.Touch(name)
		s.changeExpiry(now, s.lookup(name), at, fx)
	}
}

// beginAnew is called before a job is added to a list that is served here and has an expiry. The node may have resigned since
// the command began.
func (s *protocol) beginAnew(now int64, q *queue, fx *Effects) {
	if !q.live || q.jobs.Len() == 0 {
		s.changeExpiry(now, q, 0, fx)
	}
}

// changeExpiry sets the time of a list that has a job, and tells the other nodes.
func (s *protocol) changeExpiry(now int64, q *queue, at int64, fx *Effects) {
	if at == q.list.expiresAt() {
		return
	}
	stamp := max(now, s.lastCtime/1e6, s.newest/1e6) // no job of the list was added later
	if e := q.list.expiry; e != nil {
		stamp = max(stamp, e.stamp+1)
	} else {
		stamp = max(stamp, s.expiries.dropped+1)
	}
	s.storeExpiry(q, at, stamp, fx)
	s.sendList(now, q, ID{}, s.view.Current, fx)
}

func (s *jobTable) storeExpiry(q *queue, at, stamp int64, fx *Effects) {
	if q.list.expiry == nil {
		q.list.expiry = &expiry{}
	}
	s.expiries.set(q, at)
	q.list.expiry.stamp = stamp
	s.logExpiry(q, fx)
	fx.Journal.Awaited = fx.Journal.Awaited || s.segment != 0
}

// dropExpiry is called when the last job of a queue is gone. fx is nil if that is not logged.
func (s *jobTable) dropExpiry(q *queue, fx *Effects) {
	if q.list.expiry.at != 0 {
		if s.expiries.set(q, 0); fx != nil {
			s.logExpiry(q, fx)
		}
	}
	s.noteExpiryRecord(q, 0)
	s.expiries.dropped, q.list.expiry = max(s.expiries.dropped, q.list.expiry.stamp), nil
}

// ExpireLists deletes up to n jobs of lists whose time has come, and reports whether more are due. It spares jobs that were
// added after that time, on the other side of a partition.
func (s *Shard) ExpireLists(now int64, n int, fx *Effects) (more bool) {
	for ; s.expiries.next != 0 && s.expiries.next <= now && s.view.Role.decides(); n-- {
		if n <= 0 {
			return true
		}
		q, _ := s.expiries.lists.Min()
		e := q.list.expiry
		if !q.live || e.spared >= q.jobs.Len() {
			if s.view.Gathering {
				s.expiries.hold(q)
			} else {
				s.changeExpiry(now, q, 0, fx)
			}
			continue
		}
		if h, _ := q.jobs.GetAt(e.spared); s.slots.get(h).added()/1e6 <= max(e.at, e.stamp) {
			s.expireJob(now, h, q, fx)
		} else {
			e.spared++
		}
	}
	return false
}

// sendList tells nodes about a list. element is the id of a job that they must have, or zeros. The message waits for the
// log, so that it does not overtake the news of a job that was moved to the list.
func (s *protocol) sendList(now int64, q *queue, element ID, to Set, fx *Effects) {
	m := &wire.List{Queue: []byte(q.name), Tail: uint8(q.list.tail), Sent: uint32(now), Element: element}
	if e := q.list.expiry; e != nil {
		m.Expires, m.Stamp = min(e.at, maxTime-1), e.stamp
	}
	s.sendAfterLog(to.And(s.view.Current).Minus(s.untoldOfExpiry(q.name)), m, fx)
}

// sendExpiryAfter is called after a job was sent to nodes, which may have had none of its list. The leader must also hear of a
// PERSIST that it has missed.
func (s *protocol) sendExpiryAfter(now int64, h uint32, to Set, fx *Effects) {
	j := s.slots.get(h)
	q := s.queues[j.queue]
	if q.list.expiry == nil {
		return
	}
	if toLeader := to.Len() == 1 && s.follows(to.At(0)); toLeader || q.list.expiresAt() != 0 {
		s.sendList(now, q, j.id, to, fx)
	}
}

// resendExpiries goes on with telling nodes with a new link the times that they may have missed. It returns the number of
// the queue to go on with, -1 at the end.
func (s *protocol) resendExpiries(now int64, to Set, from int, fx *Effects) int {
	if !s.view.Role.decides() {
		return -1
	}
	return s.walkQueues(from, fx, func(q *queue) {
		if q.list.expiry != nil {
			s.sendList(now, q, ID{}, to, fx)
		}
	})
}

// clocksAgree is by how many milliseconds another clock may seem to differ. Within that, times are taken as they are, so
// EXPIRETIME stays the same after a takeover.
const clocksAgree = 1000

// onList takes over what another node knows about a list. A follower believes its leader, whatever the stamps say: it may
// still have one of an earlier life of the list, which the leader has forgotten.
func (s *protocol) onList(now int64, from uint16, m *wire.List, fx *Effects) {
	s.noteRenewal(from, m)
	q := s.lookup(m.Queue)
	if q == nil || q.refs == 0 || m.Element != (ID{}) && !s.lives(&m.Element) {
		return
	}
	believed := s.view.Role == Follower && from == s.view.Leader
	if tail := Side(m.Tail); (tail == Left || tail == Right) && (q.list.tail == 0 || believed && tail != q.list.tail) {
		s.setTail(q, tail, fx)
		s.recordList(q, fx)
	}
	if e := q.list.expiry; m.Stamp == 0 || e != nil && m.Stamp <= e.stamp && (!believed || m.Stamp == e.stamp && m.Expires == e.at) {
		return
	}
	at := m.Expires
	if ahead := int64(int32(m.Sent - uint32(now))); at != 0 && max(ahead, -ahead) > clocksAgree {
		at = min(max(1, at-ahead), maxTime-1)
	}
	s.storeExpiry(q, at, m.Stamp, fx)
}

// expiryFixed is the size of the note about an expiry, without the name of the list: time 8 | name. The time of the note
// is the stamp.
const expiryFixed = noteHead + 8

func (s *jobTable) logExpiry(q *queue, fx *Effects) {
	if s.segment != 0 {
		s.noteExpiryRecord(q, s.segment)
		s.appendExpiry(q.name, q.list.expiry, fx)
	}
}

func (s *jobTable) appendExpiry(name string, e *expiry, fx *Effects) {
	b := appendTimedNote(fx.Journal.Buf, Hash16([]byte(name)), noteExpiry, e.stamp)
	fx.Journal.Buf = append(binary.LittleEndian.AppendUint64(b, uint64(s.logTime(min(e.at, maxTime-1)))), name...)
	fx.Journal.end()
}

// noteExpiryRecord notes that the record of an expiry is in segment; 0: it is not needed.
func (s *jobTable) noteExpiryRecord(q *queue, segment uint32) {
	s.moveRecord(&q.list.expiry.recordedIn, segment, int64(expiryFixed+len(q.name)))
}

// rewriteExpiry writes the record of a list's expiry again if it is in a segment before below. It reports false if that
// does not fit.
func (s *jobTable) rewriteExpiry(q *queue, below uint32, fits func(int64) bool, fx *Effects) bool {
	if e := q.list.expiry; e == nil || e.recordedIn >= below {
		return true
	}
	if !fits(int64(expiryFixed + len(q.name))) {
		return false
	}
	s.logExpiry(q, fx)
	return true
}

func (r *record) decodeExpiry(rec, note []byte) (err error) {
	if len(note) < 8 || !wire.ValidTime(int64(binary.LittleEndian.Uint64(note))) {
		return wire.Corrupt("the expiry time of a list in %d bytes", len(note))
	}
	r.until, r.queue = int64(binary.LittleEndian.Uint64(note)), note[8:]
	r.noteTime, err = timeOfNote(rec)
	return err
}

func (s *jobTable) replayExpiry(r *record) {
	if s.loadedExpiries == nil {
		s.loadedExpiries = map[string]expiry{}
	}
	s.loadedExpiries[string(r.queue)] = expiry{at: r.until, stamp: r.noteTime, recordedIn: s.segment}
	if r.until == 0 && s.lookup(r.queue) == nil {
		delete(s.loadedExpiries, string(r.queue))
	}
}

// settleExpiries applies what the log says about expiry times. Those of lists without a job are over.
func (s *jobTable) settleExpiries(fx *Effects) {
	for _, name := range slices.Sorted(maps.Keys(s.loadedExpiries)) {
		switch e, q := s.loadedExpiries[name], s.names[name]; {
		case q != nil && q.refs > 0:
			if q.list.expiry = (&expiry{stamp: e.stamp}); e.at != 0 {
				s.expiries.set(q, min(max(1, e.at+s.shift), maxTime-1))
			}
			s.noteExpiryRecord(q, e.recordedIn)
		case e.at != 0 && s.segment != 0:
			s.appendExpiry(name, &expiry{stamp: e.stamp}, fx)
		}
	}
	s.loadedExpiries = nil
}
