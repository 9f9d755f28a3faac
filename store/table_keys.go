package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/record"
	"github.com/disqo/disqo/store/unique"
)

// This file keeps the keys of package unique in step with their jobs, the memory account and the AOF.
//
// Each holder of a job knows its key. Before a node adds a job with a key, it asks all others; see protocol_key_claims.go.

const (
	keyStartWait = 2000 // milliseconds after a start in which a claim waits for nodes that may know that a job is done
	keyHandover  = 1000 // milliseconds until a question has been answered by all
)

// setKey notes that a job of this node has a key.
func (s *jobTable) setKey(id *jobid.ID, name unique.Name, added, until int64, fx *Effects) {
	o := s.keys.Of(*id)
	if o != nil && !o.Over && o.Until >= until {
		return
	}
	if o == nil {
		o = s.addKey(id, name)
		o.Added = added
	}
	if o.Over {
		s.keys.Release(o)
		o.Over, o.Ended = false, false
	}
	if o.HandedOver {
		o.Until, o.HandedOver = 0, false
	}
	o.Until = max(o.Until, until)
	s.journalKey(o, fx)
}

func (s *jobTable) addKey(id *jobid.ID, name unique.Name) *unique.Key {
	o := s.keys.Add(id, name)
	s.account(&s.usage.Keys, o.Cost())
	return o
}

// handOverKey is called before this node forgets a job that it has given to another one. A node that asks both about the key
// may ask one too early and the other one too late. So for a moment, this one says that it is not settled who has the key.
func (s *jobTable) handOverKey(now int64, id *jobid.ID) {
	if o := s.keys.Of(*id); o != nil && o.Until < now+keyHandover {
		o.Until, o.HandedOver = now+keyHandover, true
	}
}

// noteKeyEnded is called when a job will never be delivered again, by any node.
func (s *jobTable) noteKeyEnded(j *slot) {
	if s.keys.Len() == 0 {
		return
	}
	if o := s.keys.Of(j.id); o != nil {
		o.MarkEnded(j.repl)
	}
}

// endKey is called when this node has no live copy of a job any more. As long as it knows that the job is done, it can
// tell others, who may not have heard. gone says that it has forgotten the job.
func (s *jobTable) endKey(id *jobid.ID, gone bool) {
	o := s.keys.Of(*id)
	if o == nil {
		return
	}
	if !o.Over && o.Until != 0 {
		s.keys.Keep(o)
	}
	o.Over = true
	if gone && o.Until == 0 {
		s.dropKey(o)
	}
}

// freeKey lets others use the key of a job at once: the job was not added, or is removed.
func (s *jobTable) freeKey(id *jobid.ID, fx *Effects) {
	o := s.keys.Of(*id)
	if o == nil {
		return
	}
	if s.segment != 0 && s.inAOF(o.RecordedIn) {
		fx.Journal.Buf = record.AppendFreeKey(fx.Journal.Buf, id)
		fx.Journal.end()
	}
	s.dropKey(o)
}

// dropKey forgets a job with a key.
func (s *jobTable) dropKey(o *unique.Key) {
	s.keys.Remove(o)
	s.moveRecord(&o.RecordedIn, 0, keyRecordSize(o))
	s.account(&s.usage.Keys, -o.Cost())
}

// dropOldKeys forgets the keys whose time is over.
func (s *jobTable) dropOldKeys(now int64) {
	for o := s.keys.NextToExpire(); o != nil && o.Until <= now; o = s.keys.NextToExpire() {
		s.keys.Release(o)
		if o.Until = 0; s.index.Find(&o.ID) == 0 {
			s.dropKey(o)
		}
	}
}

// keyRecordSize is what liveBytes counts for the record.
func keyRecordSize(o *unique.Key) int64 { return int64(record.KeyFixed + len(o.Queue) + len(o.Text)) }

// keySize returns the size of the record of a key. It is 0 if there is no key.
func keySize(queue []byte, key int) int {
	if key == 0 {
		return 0
	}
	return record.KeyFixed + len(queue) + key
}

// journalKey writes the record of a key.
func (s *jobTable) journalKey(o *unique.Key, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.moveKeyRecord(o)
	fx.Journal.Buf = record.AppendKey(fx.Journal.Buf, &o.ID, o.Queue, o.Text, s.aofTime(o.Added), s.aofTime(o.Until))
	fx.Journal.end()
}

// moveKeyRecord notes that the record of a key is in the present segment.
func (s *jobTable) moveKeyRecord(o *unique.Key) {
	s.moveRecord(&o.RecordedIn, s.segment, keyRecordSize(o))
	s.keys.Recorded(o)
}

// rewriteKeys writes the records of keys again that are in segments before below, as long as they fit.
func (s *jobTable) rewriteKeys(below uint32, fits func(int64) bool, fx *Effects) (done bool) {
	for {
		o := s.keys.OldestRecord()
		if o == nil || o.RecordedIn >= below {
			return true
		}
		if !fits(keyRecordSize(o)) {
			return false
		}
		s.journalKey(o, fx)
	}
}

// replayKey reads the record of a key. Its job may come later in the AOF.
func (s *jobTable) replayKey(r *record.Record) {
	o := s.keys.Of(r.ID)
	if r.Key == "" {
		if o != nil {
			s.dropKey(o)
		}
		return
	}
	if o == nil {
		o = s.addKey(&r.ID, unique.Name{Queue: string(r.Queue), Text: r.Key})
	}
	o.Added, o.Until = r.Time, r.Until
	s.moveKeyRecord(o)
}

// settleKeys finds out which jobs with keys are gone, after the AOF was read.
func (s *jobTable) settleKeys(now int64) {
	s.keysOldUntil = now + keyStartWait
	for _, o := range s.keys.All {
		o.Until, o.Added = s.nodeTime(o.Until), s.nodeTime(o.Added)
		if !s.lives(&o.ID) {
			o.MarkEnded(unique.MaxKeepers) // the AOF does not say how the job went, nor how many copies it had
			s.endKey(&o.ID, s.index.Find(&o.ID) == 0)
		}
	}
	s.dropOldKeys(now)
}
