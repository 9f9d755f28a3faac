package store

import (
	"maps"
	"slices"

	"github.com/disqo/disqo/store/internal/tree"
	"github.com/disqo/disqo/store/record"
)

// EXPIRE sets a time at which all queued jobs of a list are deleted. Only the node that serves the list deletes them. The
// other holders know the time in case they take over. protocol_list_expiry.go has what happens if one of them is away.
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
	lists tree.Of[*queue] // the next one first; nil until there is one
	next  int64           // its time; 0: there is none
	held  []*queue        // their time has come, and the leader may still gather elements of them

	dropped int64 // the latest stamp that this node has forgotten, and others may still have
}

func expiresBefore(a, b *queue) bool {
	x, y := a.list.expiry.at, b.list.expiry.at
	return x < y || x == y && a.num < b.num
}

// set changes the time of a list that has an expiry.
func (x *expiries) set(q *queue, at int64) {
	if x.lists == nil {
		x.lists = tree.New(expiresBefore)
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
func (s *queueTable) NextExpiry() int64 { return s.expiries.next }

// ExpiresAt returns when a list expires, in milliseconds; 0 if it does not, or has no queued job.
func (s *queueTable) ExpiresAt(name []byte) int64 {
	if s.Len(name) == 0 {
		return 0
	}
	return s.lookup(name).list.expiresAt()
}

func (s *queueTable) storeExpiry(q *queue, at, stamp int64, fx *Effects) {
	if q.list.expiry == nil {
		q.list.expiry = &expiry{}
	}
	s.expiries.set(q, at)
	q.list.expiry.stamp = stamp
	s.journalExpiry(q, fx)
	fx.Journal.Awaited = fx.Journal.Awaited || s.segment != 0
}

// dropExpiry is called when the last job of a queue is gone. fx is nil if that is not recorded.
func (s *queueTable) dropExpiry(q *queue, fx *Effects) {
	if q.list.expiry.at != 0 {
		if s.expiries.set(q, 0); fx != nil {
			s.journalExpiry(q, fx)
		}
	}
	s.noteExpiryRecord(q, 0)
	s.expiries.dropped, q.list.expiry = max(s.expiries.dropped, q.list.expiry.stamp), nil
}

func (s *queueTable) journalExpiry(q *queue, fx *Effects) {
	if s.segment != 0 {
		s.noteExpiryRecord(q, s.segment)
		s.appendExpiry(q.name, q.list.expiry, fx)
	}
}

func (s *queueTable) appendExpiry(name string, e *expiry, fx *Effects) {
	fx.Journal.Buf = record.AppendExpiry(fx.Journal.Buf, name, s.aofTime(min(e.at, maxTime-1)), e.stamp)
	fx.Journal.end()
}

// noteExpiryRecord notes that the record of an expiry is in segment; 0: it is not needed.
func (s *queueTable) noteExpiryRecord(q *queue, segment uint32) {
	s.moveRecord(&q.list.expiry.recordedIn, segment, int64(record.ExpiryFixed+len(q.name)))
}

// rewriteExpiry writes the record of a list's expiry again if it is in a segment before below. It reports false if that
// does not fit.
func (s *queueTable) rewriteExpiry(q *queue, below uint32, fits func(int64) bool, fx *Effects) bool {
	if e := q.list.expiry; e == nil || e.recordedIn >= below {
		return true
	}
	if !fits(int64(record.ExpiryFixed + len(q.name))) {
		return false
	}
	s.journalExpiry(q, fx)
	return true
}

func (s *queueTable) replayExpiry(r *record.Record) {
	if s.loadedExpiries == nil {
		s.loadedExpiries = map[string]expiry{}
	}
	s.loadedExpiries[string(r.Queue)] = expiry{at: r.Until, stamp: r.Time, recordedIn: s.segment}
	if r.Until == 0 && s.lookup(r.Queue) == nil {
		delete(s.loadedExpiries, string(r.Queue))
	}
}

// settleExpiries applies what the AOF says about expiry times. Those of lists without a job are over.
func (s *queueTable) settleExpiries(fx *Effects) {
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
