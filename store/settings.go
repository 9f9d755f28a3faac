package store

import (
	"encoding/binary"
	"slices"
)

// PAUSE bcast and QPURGE bcast are valid for all nodes, also for those that join or return later. Each node keeps what
// was said last about a queue, and tells it to a node when it has a new link to it.

// setting is what was last said about a queue for all nodes.
type setting struct {
	pause      Pause
	pausedAt   int64 // ms: the latest PAUSE wins; 0: there was none
	purged     purgeTimes
	recordedIn uint32 // the log segment with its record, or a later one; 0: none
}

// purgeTimes says for each class until which creation time jobs are purged, in milliseconds. ClassAcked stands
// for the keys of jobs that have ended; see PurgeKeys.
type purgeTimes [numJobClasses]int64

const (
	settingNews = 600_000 // milliseconds in which a setting is told again to all nodes, if one of them is lost
	settingsMax = 1 << 16 // queues of a shard, beyond which the commands of clients are refused
)

// settingCost returns what Used counts for a setting.
func settingCost(name string) int64 { return namedCost + 80 + stringCost(len(name)) }

// MaySet reports whether a client may say PAUSE bcast or QPURGE bcast for a queue: the error is ErrTooManySettings or
// ErrNoMemory. What other nodes and the log say has no such limit, because its client has had its answer.
func (s *Shard) MaySet(name []byte) error {
	switch {
	case s.settings.find(string(name)) != nil:
	case s.settings.Len() >= settingsMax:
		return ErrTooManySettings
	case !s.mayGrow(s.usage.Settings) && !s.hasQueue(name):
		return ErrNoMemory
	}
	return nil
}

// settingOf returns the setting of a queue. It makes one if there is none.
func (s *jobTable) settingOf(name []byte) *setting {
	key := string(name)
	st := s.settings.find(key)
	if st == nil {
		st = &setting{}
		s.settings.Set(key, st)
		s.account(&s.usage.Settings, settingCost(key))
	}
	return st
}

func (s *jobTable) dropSetting(name string, st *setting) {
	s.noteSettingRecord(name, st, 0)
	s.settings.Delete(name)
	s.account(&s.usage.Settings, -settingCost(name))
}

// latest returns when something was last said about a queue, by the clock of the node that said it.
func (st *setting) latest() int64 { return max(st.pausedAt, slices.Max(st.purged[:])) }

// endSettings ends all settings, because this node has left its cluster. dropEnded forgets them.
func (s *jobTable) endSettings(fx *Effects) {
	for name, st := range s.settings.Scan {
		st.pause, st.pausedAt, st.purged = 0, 0, purgeTimes{}
		s.logSetting(name, st, fx)
	}
}

// pauseAll notes a PAUSE for all nodes, and tells them. A node whose link does not answer is told too: it may have
// heard of the pause, and must hear when it ends.
func (s *protocol) pauseAll(now int64, name []byte, p Pause, fx *Effects) {
	st := s.settingOf(name)
	st.pause, st.pausedAt = p, max(now, st.pausedAt+1)
	s.logSetting(string(name), st, fx)
	s.sendPause(now, s.view.Known, name, st, fx)
}

func (s *protocol) sendPause(now int64, to Set, name []byte, st *setting, fx *Effects) {
	s.send(now, to, false, &Message{Kind: MsgPause, Queue: name, Count: uint32(st.pause), Who: Self, Left: st.pausedAt}, fx)
}

// onPause is called when another node says PAUSE for all.
func (s *Shard) onPause(now int64, m *Message, fx *Effects) error {
	var last setting
	if st := s.settings.find(string(m.Queue)); st != nil {
		last = *st
	}
	p, at := Pause(m.Count)&(PauseIn|PauseOut), m.Left
	if at < last.pausedAt || at == last.pausedAt && p <= last.pause {
		return nil
	}
	q, err := s.queueToPause(m.Queue, p)
	if err != nil {
		return err
	}
	st := s.settingOf(m.Queue)
	st.pause, st.pausedAt = p, at
	s.logSetting(string(m.Queue), st, fx)
	s.pauseQueue(now, q, p, fx)
	return nil
}

// queueToPause returns the queue that gets a pause, and makes it if needed. It is nil if there is nothing to change.
func (s *jobTable) queueToPause(name []byte, p Pause) (*queue, error) {
	if p == 0 && s.PauseState(name) == 0 {
		return nil, nil
	}
	return s.intern(name)
}

// pauseQueue sets the pause of a queue that queueToPause has returned.
func (s *protocol) pauseQueue(now int64, q *queue, p Pause, fx *Effects) {
	if q == nil {
		return
	}
	s.makeLive(q, now)
	if q.pause != p {
		q.pause = p
		s.logQueue(q, fx)
	}
	s.serveWaiters(now, q, fx)
}

// PurgeElsewhere tells the other nodes to purge a queue too: the jobs of some classes that were created up to the time
// until, in milliseconds. Call NotePurge when this node has done it.
func (s *Shard) PurgeElsewhere(now int64, name []byte, which Classes, until int64, fx *Effects) {
	s.createAfter(until)
	s.sendPurge(now, s.view.Known, name, which, until, fx)
}

func (s *protocol) sendPurge(now int64, to Set, name []byte, which Classes, until int64, fx *Effects) {
	s.send(now, to, true, &Message{Kind: MsgPurge, Queue: name, Count: uint32(which), Who: Self, Left: until}, fx)
}

// PurgeNews returns the classes for which this node has not done a QPURGE that is valid for all nodes.
func (s *Shard) PurgeNews(name []byte, which Classes, until int64) (news Classes) {
	st := s.settings.find(string(name))
	for k := range numJobClasses {
		if which>>k&1 != 0 && (st == nil || until > st.purged[k]) {
			news |= k.Of()
		}
	}
	return news
}

// NotePurge notes that this node has done a QPURGE that is valid for all nodes.
func (s *Shard) NotePurge(name []byte, which Classes, until int64, fx *Effects) {
	st := s.settingOf(name)
	for k := range numJobClasses {
		if which>>k&1 != 0 {
			st.purged[k] = max(st.purged[k], until)
		}
	}
	s.logSetting(string(name), st, fx)
}

// tellSetting tells nodes with a new link what is valid for all nodes. The others hear what is new, because the node
// that said it may be lost. A node that is suspected or slow is told too: it gets no other new link.
func (s *protocol) tellSetting(now int64, to Set, name string, st *setting, fx *Effects) {
	if now-st.latest() <= settingNews {
		to = to.Or(s.view.Linked)
	}
	if st.pausedAt != 0 {
		s.sendPause(now, to, []byte(name), st, fx)
	}
	for k, until := range st.purged {
		if until == 0 || slices.Index(st.purged[:], until) < k {
			continue
		}
		var which Classes
		for other, u := range st.purged {
			if u == until {
				which |= Class(other).Of()
			}
		}
		s.sendPurge(now, to, []byte(name), which, until, fx)
	}
}

// settingFixed is the size of a setting in the log, without the name of its queue.
const settingFixed = noteHead + 1 + 8 + 8*int(numJobClasses)

// appendSetting appends a setting to a note: pause 1 | paused at 8 | purged until 8 for each class | name.
func appendSetting(dst []byte, name string, pause Pause, pausedAt int64, purged *purgeTimes) []byte {
	dst = append(appendNote(dst, Hash16([]byte(name)), noteSetting), byte(pause))
	dst = binary.LittleEndian.AppendUint64(dst, uint64(pausedAt))
	for _, until := range purged {
		dst = binary.LittleEndian.AppendUint64(dst, uint64(until))
	}
	return append(dst, name...)
}

// cutSetting reads what appendSetting wrote after the head of the note.
func cutSetting(src []byte) (name []byte, st setting, err error) {
	if len(src) < settingFixed-noteHead || src[0] > byte(PauseIn|PauseOut) {
		return nil, st, corrupt("the setting of a queue has %d bytes", len(src))
	}
	le := binary.LittleEndian
	st.pause, st.pausedAt, src = Pause(src[0]), int64(le.Uint64(src[1:])), src[9:]
	for k := range st.purged {
		st.purged[k], src = int64(le.Uint64(src)), src[8:]
		if !possible(st.purged[k]) {
			return nil, st, corrupt("a queue is purged until %d", st.purged[k])
		}
	}
	if !possible(st.pausedAt) {
		return nil, st, corrupt("a queue was paused at %d", st.pausedAt)
	}
	return src, st, nil
}

// logSetting writes the record of a setting.
func (s *jobTable) logSetting(name string, st *setting, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.noteSettingRecord(name, st, s.segment)
	purged := st.purged
	for k := range purged {
		purged[k] = s.logTime(purged[k])
	}
	fx.Journal.Buf = appendSetting(fx.Journal.Buf, name, st.pause, st.pausedAt, &purged)
	fx.Journal.end()
	fx.Journal.Awaited = true
}

// noteSettingRecord notes that the record of a setting is in segment; 0: it is not needed.
func (s *jobTable) noteSettingRecord(name string, st *setting, segment uint32) {
	s.moveRecord(&st.recordedIn, segment, int64(settingFixed+len(name)))
}

// rewriteSettings goes on with writing the records of settings again that are in segments before below, as long as they
// fit.
func (s *jobTable) rewriteSettings(below uint32, fits func(int64) bool, fx *Effects) (done bool) {
	return s.settings.step(&s.rewritten.settings, func(name string, st *setting) bool {
		if st.recordedIn >= below {
			return true
		}
		if !fits(int64(settingFixed + len(name))) {
			return false
		}
		s.logSetting(name, st, fx)
		return true
	})
}

func (s *jobTable) replaySetting(r *record) {
	st := s.settingOf(r.queue)
	st.pause, st.pausedAt, st.purged = r.setting.pause, r.setting.pausedAt, r.setting.purged
	s.noteSettingRecord(string(r.queue), st, s.segment)
}
