package store

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/wire"
)

// RecordHash returns the hash16 that says which shard a record belongs to. A record for all shards with a hash from low
// to high has a different high. It also checks the length of the record, as far as its kind has a fixed one.
func RecordHash(rec []byte) (low, high uint16, err error) {
	switch id, err := recordID(rec); {
	case err != nil:
		return 0, 0, err
	case id != nil:
		low = id.Hash()
	case rec[0] == recQueue && len(rec) >= queueHead:
		low = Hash16(rec[queueHead:])
	case rec[0] == recFlush && len(rec) == flushSize:
		low, high = binary.LittleEndian.Uint16(rec[1:]), binary.LittleEndian.Uint16(rec[3:])
		if low > high {
			return 0, 0, wire.Corrupt("flush of the hashes %d to %d", low, high)
		}
		return low, high, nil
	default:
		return 0, 0, wire.Corrupt("record of kind %d with %d bytes; this program knows the kinds 1 to %d", rec[0], len(rec), recStateAttributes)
	}
	return low, low, nil
}

// recordID returns the id in a record, or nil if the record has none.
func recordID(rec []byte) (*ID, error) {
	at := 0
	switch {
	case len(rec) == 0:
		return nil, wire.Corrupt("empty record")
	case rec[0] == recPut && len(rec) >= putFixed:
		at = 4
	case rec[0] == recPutSet && len(rec) >= recSetHead:
		at = recSetHead + int(binary.LittleEndian.Uint16(rec[4:]))*len(NodeID{}) + 2
		if len(rec) < at+len(ID{}) {
			return nil, wire.Corrupt("a job with its holders in %d bytes", len(rec))
		}
	case rec[0] == recPutAttributes && len(rec) >= recSetHead:
		at = recSetHead + int(binary.LittleEndian.Uint16(rec[4:]))*len(NodeID{})
		if len(rec) >= at+wire.AttributesSize {
			at += wire.AttributesSize + int(binary.LittleEndian.Uint16(rec[at+wire.AttributesSize-2:])) + 2
		}
		if len(rec) < at+len(ID{}) {
			return nil, wire.Corrupt("a job with its attributes in %d bytes", len(rec))
		}
	case rec[0] == recState && len(rec) == stateSize, (rec[0] == recStateSet || rec[0] == recStateAttributes) && len(rec) > stateSize:
		at = 2
	case rec[0] == recDel && len(rec) == delSize:
		at = 1
	default:
		return nil, nil
	}
	return (*ID)(rec[at:]), nil
}

// recSetHead is the size of what a record has before the ids of the holders.
const recSetHead = 6

// record is a decoded record. Which fields count depends on its kind.
type record struct {
	kind         byte  // recPut, recState, recDel, recQueue, recFlush, or 0 for a note
	note         byte  // the kind of a note
	flags        byte  // of a put or state, see keptFlags; of a finished job, its form
	id           ID    // of a put, state or del
	job          Job   // of a put, without its attributes and queue
	jobState     State // of a state, like the next three
	nextQueue    int64
	nacks        uint16
	redeliveries uint16
	sync         uint16 // of a put or state, like the next two
	holders      Set
	attributes   *Attributes
	pause        Pause          // of a queue
	queue        []byte         // of a put, queue, list, key or expiry
	entry        settings.Entry // of a setting, schedule or rules
	low, high    uint16         // of a flush
	clock        Clock          // of a clock
	tail         Side           // of a list
	token        int64          // of a token, with id
	key          string         // of a key, with id and queue
	until        int64          // of a key or expiry
	finished     *wire.Finished // with id, queue, holders and until; nil if it was dropped
	noteTime     int64          // of a setting, key or expiry; 0: version 0.2 wrote it
}

// decode decodes a record that RecordHash accepts. Its job and queue alias rec.
func (r *record) decode(rec []byte, index NodeIndex) (err error) {
	var note []byte
	if r.note, note = cutNote(rec); r.note != 0 {
		switch r.note {
		case noteClock:
			var ok bool
			if r.clock, ok = ParseClock(rec); !ok {
				err = wire.Corrupt("a clock of %d bytes", len(rec))
			}
		case noteSetting:
			if r.noteTime, err = timeOfNote(rec); err != nil {
				return err
			}
			r.entry, err = settings.ParseQueue(note)
		case noteList:
			if len(note) == 0 || Side(note[0]) != Left && Side(note[0]) != Right {
				return wire.Corrupt("the tail of a list in %d bytes", len(note))
			}
			r.tail, r.queue = Side(note[0]), note[1:]
		case noteToken:
			if len(rec) != TokenSize {
				return wire.Corrupt("a token of %d bytes", len(rec))
			}
			r.id, r.token = ID(note), int64(binary.LittleEndian.Uint64(note[len(ID{}):]))
			if !wire.ValidTime(r.token) {
				return wire.Corrupt("the token %d", r.token)
			}
		case noteKey:
			if len(note) < len(ID{}) {
				return wire.Corrupt("the key of a job in %d bytes", len(note))
			}
			r.id = ID(note)
			if r.noteTime, err = timeOfNote(rec); err != nil {
				return err
			}
			err = r.cutKey(note[len(ID{}):], index)
		case noteSchedule:
			r.entry, err = settings.ParseSchedule(note)
		case noteRules:
			r.entry, err = settings.ParseRules(note)
		case noteExpiry:
			err = r.decodeExpiry(rec, note)
		case noteFinished:
			err = r.decodeFinished(note, index)
		}
		return err
	}
	switch r.kind = rec[0]; r.kind {
	case recPut, recPutSet, recPutAttributes:
		r.kind, r.flags = recPut, rec[1]
		body := rec[2:]
		if rec[0] != recPut {
			if body, err = r.cutHolders(body, index); err != nil {
				return err
			}
		}
		if rec[0] == recPutAttributes {
			if r.attributes, body, err = wire.CutAttributes(body); err != nil {
				return err
			}
			if r.attributes.WithoutReason {
				return wire.Corrupt("all of a job, but without the reason of its last failure")
			}
		}
		if r.queue, err = r.job.decode(body); err == nil {
			r.id, r.job.DefaultRepl = r.job.ID, r.flags&keptDefaultRepl != 0 && r.job.State != Acked
		}
		return err
	case recState, recStateSet, recStateAttributes:
		return r.decodeState(rec, index)
	case recDel:
		r.id = ID(rec[1:delSize])
	case recQueue:
		r.pause, r.queue = Pause(rec[1]), rec[queueHead:]
		if r.pause > PauseIn|PauseOut {
			return wire.Corrupt("pause %d", r.pause)
		}
	case recFlush:
		r.low, r.high = binary.LittleEndian.Uint16(rec[1:]), binary.LittleEndian.Uint16(rec[3:])
	}
	return nil
}

func (r *record) decodeState(rec []byte, index NodeIndex) (err error) {
	le := binary.LittleEndian
	r.kind, r.flags, r.id, r.jobState = recState, rec[1], ID(rec[2:26]), State(rec[26])
	r.nextQueue, r.nacks, r.redeliveries = int64(le.Uint64(rec[27:])), le.Uint16(rec[35:]), le.Uint16(rec[37:])
	if r.jobState > Dead || !wire.ValidTime(r.nextQueue) {
		return wire.Corrupt("state %d, next queue %d", r.jobState, r.nextQueue)
	}
	if rec[0] == recState {
		return nil
	}
	rest, err := r.cutHolders(rec[stateSize:], index)
	if err == nil && rec[0] == recStateAttributes {
		if r.attributes, rest, err = wire.CutAttributes(rest); err == nil {
			err = cmp.Or(r.attributes.ReadExtension(rest), r.attributes.SetGroup(rest[min(len(rest), wire.ExtensionSize):]))
		}
	}
	return err
}

// cutHolders reads sync and holders from the front of src, and returns what follows them.
func (r *record) cutHolders(src []byte, index NodeIndex) (rest []byte, err error) {
	if len(src) < 2 {
		return nil, wire.Corrupt("a record is cut short")
	}
	r.sync = binary.LittleEndian.Uint16(src)
	r.holders, rest, err = wire.CutSet(src[2:], index)
	return rest, err
}

// The kinds of records, as Record has them.
const (
	KindPut      = "put"      // all of a job
	KindState    = "state"    // the state of a job
	KindDel      = "del"      // a job is gone
	KindQueue    = "queue"    // the settings of a queue
	KindFlush    = "flush"    // jobs and settings are gone
	KindClock    = "clock"    // how the time of the log relates to other clocks
	KindSetting  = "setting"  // what PAUSE and QPURGE said last about a queue, for all nodes
	KindList     = "list"     // a queue is used as a list
	KindExpiry   = "expiry"   // when a list expires
	KindToken    = "token"    // the latest token of a job
	KindKey      = "key"      // the key of a unique job
	KindSchedule = "schedule" // a schedule, or that it was deleted
	KindFinished = "finished" // a job that has ended and is kept, or that it is kept no more
	KindRules    = "rules"    // what QSET or a directive has said about a pattern, or that it was deleted
	KindNote     = "note"     // something that this program does not know
)

// Record is a record of the log in readable form.
type Record struct {
	Kind string
	ID   ID // of a put, state or del
	// Job is what the record says about the job: everything in a put; ID, State, NextQueue, Nacks, Redeliveries and Attributes in
	// a state; nil otherwise.
	Job        *Job
	Delivered  bool       // of a put or state: the job was delivered here
	QueuedOnce bool       // of a put or state: the job was in its queue before
	Queue      string     // of a put, queue, setting or list
	Pause      Pause      // of a queue or setting
	PausedAt   int64      // of a setting: when the pause began or ended, in milliseconds; 0: never
	Purged     int64      // of a setting: when the queue was last purged, in milliseconds; 0: never
	Low, High  uint16     // of a flush: jobs and queues with a hash16 from Low to High
	Holders    []NodeID   // of a put or state: the nodes that may hold the job, if the record has them
	Sync       uint16     // with Holders: the number of nodes that had to hold the job before its producer got an answer
	Leased     bool       // with Holders: a consumer of this node has the job
	Moved      bool       // with Holders: the job was given to another node
	Spreading  bool       // with Holders: this node makes copies until enough nodes hold the job
	Clock      Clock      // of a clock
	Tail       Side       // of a list: the end whose jobs are delivered last
	Token      int64      // of a token
	Key        string     // of a key; "": it is free
	Schedule   Schedule   // of a schedule
	Rules      RulesEntry // of rules
	End        *End       // of a finished job, which is kept until Until; nil: it was dropped
	Until      int64      // of a key: until when it stays taken at least, in milliseconds; 0: as long as the job lives. Of an expiry: its time; 0: never
}

// ParseRecord reads a record for people and tools. It accepts the records that Replay accepts. The body of the job
// aliases rec. Errors wrap ErrCorrupt.
func ParseRecord(rec []byte) (Record, error) {
	if _, _, err := RecordHash(rec); err != nil {
		return Record{}, err
	}
	var index listIndex
	var d record
	if err := d.decode(rec, &index); err != nil {
		return Record{}, err
	}
	r := Record{ID: d.id, Sync: d.sync, Pause: d.pause, Queue: string(d.queue), Low: d.low, High: d.high, Clock: d.clock}
	switch d.kind {
	case recPut:
		r.Kind, r.Job = KindPut, &d.job
		r.Job.Queue, r.Job.Attributes = r.Queue, d.attributes
	case recState:
		r.Kind = KindState
		r.Job = &Job{ID: d.id, State: d.jobState, NextQueue: d.nextQueue, Nacks: d.nacks, Redeliveries: d.redeliveries, Attributes: d.attributes}
	case recDel:
		r.Kind = KindDel
	case recQueue:
		r.Kind = KindQueue
	case recFlush:
		r.Kind = KindFlush
	default:
		r.Kind = KindNote
		switch d.note {
		case noteClock:
			r.Kind = KindClock
		case noteSetting:
			q := d.entry.(*settings.Queue)
			r.Kind, r.Queue, r.Pause, r.PausedAt, r.Purged = KindSetting, q.Name, Pause(q.Pause), q.PausedAt, slices.Max(q.Purged[:])
		case noteList:
			r.Kind, r.Tail = KindList, d.tail
		case noteExpiry:
			r.Kind, r.Until = KindExpiry, d.until
		case noteToken:
			r.Kind, r.Token = KindToken, d.token
		case noteKey:
			r.Kind, r.Key, r.Until = KindKey, d.key, d.until
		case noteFinished:
			r.Kind, r.Until, d.flags = KindFinished, d.until, 0
			if d.finished != nil {
				r.End = &d.finished.End
			}
		case noteSchedule:
			r.Kind, r.Schedule = KindSchedule, *d.entry.(*Schedule)
		case noteRules:
			r.Kind, r.Rules = KindRules, *d.entry.(*RulesEntry)
		}
	}
	r.Delivered, r.QueuedOnce = d.flags&flagDelivered != 0, d.flags&flagQueuedOnce != 0
	r.Leased, r.Moved, r.Spreading = d.flags&keptLease != 0, d.flags&keptMoved != 0, d.flags&keptSpreading != 0
	for n := range d.holders.Each {
		r.Holders = append(r.Holders, index.ID(n))
	}
	return r, nil
}

// listIndex numbers nodes in the order in which it sees them.
type listIndex []NodeID

func (l *listIndex) Number(id NodeID) (uint16, bool) {
	if i := slices.Index(*l, id); i >= 0 {
		return uint16(i), true
	}
	*l = append(*l, id)
	return uint16(len(*l) - 1), true
}

func (l *listIndex) ID(number uint16) NodeID { return (*l)[number] }
