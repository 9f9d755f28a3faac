package store

import (
	"cmp"
	"encoding/binary"

	"github.com/tidwall/btree"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/memory"
	"github.com/disqo/disqo/store/wire"
)

// A producer can give a job a key (ADDJOB ... UNIQUE). While the queue has the job, no other job with that key is added
// to it. With FOR, the key stays taken for a time after the job was added, also if the job is done by then.
//
// Each holder of a job knows its key. Before a node adds a job with a key, it asks all others; see protocol_claims.go.

// keyName is a key in its queue.
type keyName struct{ queue, key string }

// keyOwner is a job with a key.
type keyOwner struct {
	keyName
	id         ID
	added      int64     // when the job was added, in milliseconds; 0: not known
	until      int64     // the key stays taken until then, also without the job; 0: it does not
	over       bool      // this node has no live copy of the job any more: it is done, or was given away
	handedOver bool      // the job was handed over: answer "busy" until the time until
	recordedIn uint32    // the log segment with its record, or a later one; 0: none
	next       *keyOwner // another job with the same key

	older, newer *keyOwner // its neighbours in keys.records

	// See protocol_kept_keys.go.
	ended     bool  // the job has ended at all nodes: it was not only given away
	copies    uint8 // how many nodes should keep the key then
	atKeepers bool  // it was sent to them
	attempt   uint8 // in which this node has last sent it while it stops
}

// keys has the jobs with a key.
type keys struct {
	byID     map[ID]*keyOwner
	byName   map[keyName]*keyOwner
	records  keyOwner                 // a ring of all, from the one with the oldest record in the log to the newest
	over     *btree.BTreeG[*keyOwner] // those that are over and stay taken, by the end of their time
	kept     *btree.BTreeG[*keyOwner] // the same, by queue and id
	oldUntil int64                    // until then, jobs from the log may be done without this node knowing; see mayBeDone
}

const (
	keyCost      = 330                              // bytes that Used counts for a key, besides its name and that of its queue
	keyFixed     = noteHead + len(ID{}) + 8 + 2 + 2 // bytes of its record, without names
	MaxKey       = 512                              // bytes of a key
	keyStartWait = 2000                             // milliseconds after a start in which a claim waits for nodes that may know that a job is done
	keyHandover  = 1000                             // milliseconds until a question has been answered by all
)

func newKeys() *keys {
	byID := func(a, b *keyOwner) bool { return jobid.Compare(a.id, b.id) < 0 }
	k := &keys{
		byID: map[ID]*keyOwner{}, byName: map[keyName]*keyOwner{},
		over: btree.NewBTreeGOptions(func(a, b *keyOwner) bool {
			if c := cmp.Compare(a.until, b.until); c != 0 {
				return c < 0
			}
			return byID(a, b)
		}, btree.Options{NoLocks: true}),
		kept: btree.NewBTreeGOptions(func(a, b *keyOwner) bool {
			if a.queue != b.queue {
				return a.queue < b.queue
			}
			return byID(a, b)
		}, btree.Options{NoLocks: true}),
	}
	k.records.older, k.records.newer = &k.records, &k.records
	return k
}

func (o *keyOwner) cost() int64 {
	return keyCost + memory.StringCost(len(o.queue)) + memory.StringCost(len(o.key))
}

// keep notes that a key stays taken although its job is over.
func (k *keys) keep(o *keyOwner) {
	k.over.Set(o)
	k.kept.Set(o)
}

// release undoes keep, if that was called.
func (k *keys) release(o *keyOwner) {
	if _, was := k.over.Delete(o); was {
		k.kept.Delete(o)
	}
}

// nextKept returns the first kept key of a queue whose job has an id after the given one, or nil.
func (k *keys) nextKept(queue string, after ID) (next *keyOwner) {
	k.kept.Ascend(&keyOwner{keyName: keyName{queue: queue}, id: after}, func(o *keyOwner) bool {
		if o.queue == queue && o.id != after {
			next = o
		}
		return o.queue == queue && next == nil
	})
	return next
}

// recorded notes that the record of a key is the newest one.
func (k *keys) recorded(o *keyOwner) {
	k.unlist(o)
	o.older, o.newer = k.records.older, &k.records
	o.older.newer, o.newer.older = o, o
}

// unlist takes a key out of the ring of records.
func (k *keys) unlist(o *keyOwner) {
	if o.older != nil {
		o.older.newer, o.newer.older = o.newer, o.older
		o.older, o.newer = nil, nil
	}
}

// setKey notes that a job of this node has a key.
func (s *jobTable) setKey(id *ID, name keyName, added, until int64, fx *Effects) {
	o := s.keys.byID[*id]
	if o != nil && !o.over && o.until >= until {
		return
	}
	if o == nil {
		o = s.newOwner(id, name)
		o.added = added
	}
	if o.over {
		s.keys.release(o)
		o.over, o.ended = false, false
	}
	if o.handedOver {
		o.until, o.handedOver = 0, false
	}
	o.until = max(o.until, until)
	s.logKey(o, fx)
}

func (s *jobTable) newOwner(id *ID, name keyName) *keyOwner {
	o := &keyOwner{keyName: name, id: *id, next: s.keys.byName[name]}
	s.keys.byID[*id], s.keys.byName[name] = o, o
	s.keys.recorded(o)
	s.account(&s.usage.Keys, o.cost())
	return o
}

// handOverKey is called before this node forgets a job that it has given to another one. A node that asks both about the key
// may ask one too early and the other one too late. So for a moment, this one says that it is not settled who has the key.
func (s *jobTable) handOverKey(now int64, id *ID) {
	if o := s.keys.byID[*id]; o != nil && o.until < now+keyHandover {
		o.until, o.handedOver = now+keyHandover, true
	}
}

// markEnded notes that the job has ended. It had so many copies.
func (o *keyOwner) markEnded(copies uint16) {
	o.ended, o.copies = true, uint8(min(max(1, copies), keepersMax))
}

// noteKeyEnded is called when a job will never be delivered again, by any node.
func (s *jobTable) noteKeyEnded(j *slot) {
	if len(s.keys.byID) == 0 {
		return
	}
	if o := s.keys.byID[j.id]; o != nil {
		o.markEnded(j.repl)
	}
}

// endKey is called when this node has no live copy of a job any more. As long as it knows that the job is done, it can
// tell others, who may not have heard. gone says that it has forgotten the job.
func (s *jobTable) endKey(id *ID, gone bool) {
	o := s.keys.byID[*id]
	if o == nil {
		return
	}
	if !o.over && o.until != 0 {
		s.keys.keep(o)
	}
	o.over = true
	if gone && o.until == 0 {
		s.dropKey(o)
	}
}

// freeKey lets others use the key of a job at once: the job was not added, or is removed.
func (s *jobTable) freeKey(id *ID, fx *Effects) {
	o := s.keys.byID[*id]
	if o == nil {
		return
	}
	if s.segment != 0 && s.inLog(o.recordedIn) {
		fx.Journal.Buf = append(appendNote(fx.Journal.Buf, id.Hash(), noteKey), id[:]...)
		fx.Journal.end()
	}
	s.dropKey(o)
}

// dropKey forgets a job with a key.
func (s *jobTable) dropKey(o *keyOwner) {
	k := s.keys
	k.unlist(o)
	k.release(o)
	delete(k.byID, o.id)
	if first := k.byName[o.keyName]; first != o {
		for first.next != o {
			first = first.next
		}
		first.next = o.next
	} else if o.next != nil {
		k.byName[o.keyName] = o.next
	} else {
		delete(k.byName, o.keyName)
	}
	s.moveRecord(&o.recordedIn, 0, o.recordSize())
	s.account(&s.usage.Keys, -o.cost())
}

// dropOldKeys forgets the keys whose time is over.
func (s *jobTable) dropOldKeys(now int64) {
	for o, ok := s.keys.over.Min(); ok && o.until <= now; o, ok = s.keys.over.Min() {
		s.keys.release(o)
		if o.until = 0; s.index.Find(&o.id) == 0 {
			s.dropKey(o)
		}
	}
}

// recordSize is what liveBytes counts for the record.
func (o *keyOwner) recordSize() int64 { return int64(keyFixed + len(o.queue) + len(o.key)) }

// keySize returns the size of the record of a key. It is 0 if there is no key.
func keySize(queue []byte, key int) int {
	if key == 0 {
		return 0
	}
	return keyFixed + len(queue) + key
}

// logKey writes the record of a key: id 24 | until 8 | nodes: n 2, ids 20 each | queue length 2 | queue | key. The
// time of the note is when the job was added. Only version 0.2 names nodes, which are ignored.
func (s *jobTable) logKey(o *keyOwner, fx *Effects) {
	if s.segment == 0 {
		return
	}
	s.moveKeyRecord(o)
	b := append(appendTimedNote(fx.Journal.Buf, o.id.Hash(), noteKey, s.logTime(o.added)), o.id[:]...)
	b = wire.AppendSet(binary.LittleEndian.AppendUint64(b, uint64(s.logTime(o.until))), Set{}, s.limits.Nodes)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(o.queue)))
	fx.Journal.Buf = append(append(b, o.queue...), o.key...)
	fx.Journal.end()
}

// moveKeyRecord notes that the record of a key is in the present segment.
func (s *jobTable) moveKeyRecord(o *keyOwner) {
	s.moveRecord(&o.recordedIn, s.segment, o.recordSize())
	s.keys.recorded(o)
}

// rewriteKeys writes the records of keys again that are in segments before below, as long as they fit.
func (s *jobTable) rewriteKeys(below uint32, fits func(int64) bool, fx *Effects) (done bool) {
	for {
		o := s.keys.records.newer
		if o == &s.keys.records || o.recordedIn >= below {
			return true
		}
		if !fits(o.recordSize()) {
			return false
		}
		s.logKey(o, fx)
	}
}

// cutKey reads the record of a key after its id. It is empty if the key is free.
func (r *record) cutKey(src []byte, index NodeIndex) (err error) {
	if len(src) == 0 {
		return nil
	}
	if len(src) < 8 {
		return wire.Corrupt("the time of a key in %d bytes", len(src))
	}
	r.until = int64(binary.LittleEndian.Uint64(src))
	if _, src, err = wire.CutSet(src[8:], index); err != nil {
		return err
	}
	if len(src) < 2 || len(src)-2 <= int(binary.LittleEndian.Uint16(src)) || !wire.ValidTime(r.until) {
		return wire.Corrupt("a key in %d bytes, taken until %d", len(src), r.until)
	}
	n := int(binary.LittleEndian.Uint16(src))
	r.queue, r.key = src[2:2+n], string(src[2+n:])
	return nil
}

// replayKey reads the record of a key. Its job may come later in the log.
func (s *jobTable) replayKey(r *record) {
	o := s.keys.byID[r.id]
	if r.key == "" {
		if o != nil {
			s.dropKey(o)
		}
		return
	}
	if o == nil {
		o = s.newOwner(&r.id, keyName{string(r.queue), r.key})
	}
	o.added, o.until = r.noteTime, r.until
	s.moveKeyRecord(o)
}

// settleKeys finds out which jobs with keys are gone, after the log was read.
func (s *jobTable) settleKeys(now int64) {
	s.keys.oldUntil = now + keyStartWait
	for _, o := range s.keys.byID {
		o.until, o.added = s.nodeTime(o.until), s.nodeTime(o.added)
		if !s.lives(&o.id) {
			o.markEnded(keepersMax) // the log does not say how the job went, nor how many copies it had
			s.endKey(&o.id, s.index.Find(&o.id) == 0)
		}
	}
	s.dropOldKeys(now)
}

// lives reports whether this node has a job that is not acknowledged.
func (s *jobTable) lives(id *ID) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state != Acked
}

// is reports whether this node has a job, in this state.
func (s *jobTable) is(id *ID, state State) bool {
	h := s.index.Find(id)
	return h != 0 && s.slots.get(h).state == state
}
