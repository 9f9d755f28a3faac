package store

import "encoding/binary"

// Kind is the kind of a message. The numbers are part of the protocol.
type Kind uint8

const (
	MsgReplJob   Kind = 10 + iota // hold a copy of this job
	MsgGotJob                     // I hold it; or: I took the job that you gave me
	MsgEnqueue                    // put the job into your queue after Left
	MsgWillQueue                  // I am about to queue this job: does another node have it?
	MsgQueued                     // the job is in the queue of the node Who
	MsgLeased                     // a consumer of the node Who has the job for another Left
	MsgWorking                    // the same, because the consumer said WORKING
	MsgSetAck                     // the job is acknowledged; these are its holders
	MsgGotAck                     // I know now
	MsgDelJob                     // forget the job
	MsgDropped                    // I hold no copy of the job any more; these nodes do
	MsgNeedJobs                   // give me up to Count jobs of this queue: my consumers need them
	MsgYourJob                    // take this job
	MsgRefused                    // I do not take the job that you gave me
	MsgPause                      // pause this queue as Count says
	MsgHolders                    // these nodes may hold the job too
	MsgUpdate                     // the job died, came back or has another priority
	MsgGotUpdate                  // I know now; these are its attributes here
	MsgPurge                      // delete the jobs of this queue that were created up to Left, of the classes in Count
	MsgAbsent                     // I do not have the job that you search for, and do not know who has; these nodes hold it
	MsgSurplus                    // these nodes hold the job, so you need not
	MsgFigures                    // my figures of some queues, or their totals; package node reads it, see server/node/figures.go
	MsgMoved                      // the job Origin was moved to another queue, and has a new id now
	MsgPublish                    // a message for the subscribers of a channel; see server/node/publish.go
	MsgClaim                      // I want to add a job with this key: have you another one?
	MsgClaimed                    // the answer
	MsgWatch                      // tell me how this job ends
	MsgEnded                      // it ended as Count says; see Outcome
	MsgSchedule                   // a schedule has changed, or has run
	MsgLookup                     // which queue has this job? Package node handles it, see server/node/lookup.go
	MsgFound                      // this one, with FlagKnown; else I do not know the job
	endOfKinds
)

var kindNames = [...]string{
	"REPLJOB", "GOTJOB", "ENQUEUE", "WILLQUEUE", "QUEUED", "LEASED", "WORKING", "SETACK", "GOTACK", "DELJOB",
	"DROPPED", "NEEDJOBS", "YOURJOB", "REFUSED", "PAUSE", "HOLDERS", "UPDATE", "GOTUPDATE", "PURGE", "ABSENT", "SURPLUS", "FIGURES",
	"MOVED", "PUBLISH", "CLAIM", "CLAIMED", "WATCH", "ENDED", "SCHEDULE", "LOOKUP", "FOUND",
}

// LastKind is the highest kind that this program knows. Peers are told, so they send nothing that it does not know.
const LastKind = endOfKinds - 1

// Known reports whether this program knows the kind.
func (k Kind) Known() bool { return k >= MsgReplJob && k < endOfKinds }

func (k Kind) String() string {
	if !k.Known() {
		return "UNKNOWN"
	}
	return kindNames[k-MsgReplJob]
}

// Flags of a message.
const (
	FlagKnown      = 1 << iota // in GOTACK, REFUSED, GOTUPDATE and FOUND: the sender knows the job
	FlagForced                 // in QUEUED: a client asked for it, so a lease ends
	FlagWaiting                // in NEEDJOBS: if you have no job, give me one as soon as you can
	FlagBackingOff             // in LEASED and WORKING: no consumer has the job, it waits after a failure
	// FlagEnding says that the sender is about to stop. After YOURJOB it needs an answer in any case. A node that gets
	// SETACK for an unknown job keeps the acknowledgement.
	FlagEnding
	FlagSearch // in WILLQUEUE: tell me also if you do not have the job; see protocol_search.go
	FlagCheck  // in HOLDERS and WILLQUEUE: if you hold no copy, tell me; in DROPPED: the answer to that
	// FlagForgetful says in DROPPED that the sender has lost jobs. A consumer may have got this one from it.
	FlagForgetful
)

// FlagPolls says in NEEDJOBS with FlagWaiting that no consumer waits, but some poll.
const FlagPolls = FlagKnown

// FlagVoid says in SETACK and DELJOB that the key of the job is free, if it has one.
const FlagVoid = FlagForced

// FlagDeleted says in SETACK that the job was deleted, not done.
const FlagDeleted = FlagCheck

// FlagDoubt says in HOLDERS that these nodes may not hold the job: ask them.
const FlagDoubt = FlagKnown

// Message is what nodes say to each other about a job or a queue. Which fields count depends on the kind. Job and Queue
// alias the bytes that the message was decoded from.
type Message struct {
	Kind       Kind
	Flags      uint8
	ID         ID
	Origin     ID     // in MOVED: the former id; in CLAIM, and in CLAIMED with FlagTaken: the job that has the key
	Who        uint16 // the node that the message is about
	Number     uint32 // of the statement, or of the latest one that the sender knows; see copies
	Turn       uint8  // in YOURJOB and its answers: copies.turn of the sender; in LOOKUP and FOUND: the round
	Left       int64  // milliseconds from now
	Nacks      uint16
	Extra      uint16
	Holders    Set
	Job        *Job   // in REPLJOB, YOURJOB, and without its body in MOVED; Expires and NextQueue are relative to now
	Queue      []byte // in NEEDJOBS, PAUSE, PURGE, CLAIM and FOUND
	Count      uint32
	Attributes *Attributes // of the job; nil if the sender knows of none
	Token      int64       // the latest one of the job; in SETACK without holders: that of the acknowledged delivery; 0: none
	Key        string      // in CLAIM, and of Job; "": it has none; in SCHEDULE: the text
	KeyLeft    int64       // milliseconds for which the key stays taken at least; 0: as long as the job lives
	Done       ID          // in CLAIMED with FlagDone: the job that had the key
}

// The encoding of a message, little-endian. The first byte says which parts follow:
//
//	parts 1 | flags 1 | turn 1 | id 24 | state: who 20, left 8 | number 4 | counts: nacks 2, extra 2 |
//	holders: n 2, ids | queue: count 4, length 2, name |
//	job: created 8, expires 8, next queue 8, delay 4, retry 4, repl 2, queue length 2, body length 4, queue, body |
//	attributes: see appendAttributes | origin: id 24 |
//	in CLAIMED: done, id 24 | token 8, if there is one, or a key | key: left 8, unasked n 2, ids, length 2, key
//
// Later versions may add more at the end, which is ignored.
const (
	partState = 1 << iota
	partNumber
	partCounts
	partHolders
	partQueue
	partJob
	partAttributes
	partOrigin
)

// LongName is the maximum length of a queue's name by default, in bytes. Clients may be allowed longer names.
const LongName = 1024

const (
	messageFix = 3 + 24
	jobFix     = 3*8 + 2*4 + 2 + 2 + 4
)

// partsOf returns the parts that messages of a kind must have.
func partsOf(k Kind) byte {
	switch k {
	case MsgReplJob, MsgYourJob:
		return partNumber | partHolders | partJob | partCounts
	case MsgEnqueue:
		return partState | partNumber
	case MsgWillQueue:
		return partNumber
	case MsgQueued:
		return partState | partNumber | partCounts
	case MsgLeased, MsgWorking:
		return partState | partNumber | partHolders
	case MsgSetAck, MsgHolders, MsgDropped, MsgSurplus:
		return partHolders
	case MsgNeedJobs:
		return partQueue
	case MsgUpdate, MsgGotUpdate:
		return partCounts | partHolders
	case MsgPause, MsgPurge:
		return partState | partQueue
	case MsgAbsent:
		return partNumber | partHolders
	case MsgMoved:
		return partHolders | partJob | partOrigin
	case MsgClaim:
		return partQueue | partOrigin
	case MsgEnded, MsgFound:
		return partQueue
	case MsgClaimed:
		return partOrigin
	case MsgSchedule:
		return partState | partNumber | partQueue
	}
	return 0
}

// appendMessage appends the encoding of a message. It makes the times of a job relative to now.
func appendMessage(dst []byte, now int64, m *Message, index NodeIndex) []byte {
	le := binary.LittleEndian
	parts := partsOf(m.Kind)
	if m.Flags&FlagBackingOff != 0 {
		parts |= partCounts
	}
	if m.Attributes != nil {
		parts |= partAttributes
	}
	dst = append(dst, parts, m.Flags, m.Turn)
	dst = append(dst, m.ID[:]...)
	if parts&partState != 0 {
		who := index.ID(m.Who)
		dst = le.AppendUint64(append(dst, who[:]...), uint64(m.Left))
	}
	if parts&partNumber != 0 {
		dst = le.AppendUint32(dst, m.Number)
	}
	if parts&partCounts != 0 {
		dst = le.AppendUint16(dst, m.Nacks)
		dst = le.AppendUint16(dst, m.Extra)
	}
	if parts&partHolders != 0 {
		dst = appendSet(dst, m.Holders, index)
	}
	if parts&partQueue != 0 {
		dst = le.AppendUint32(dst, m.Count)
		dst = le.AppendUint16(dst, uint16(len(m.Queue)))
		dst = append(dst, m.Queue...)
	}
	if parts&partJob != 0 {
		dst = appendJobPart(dst, now, m.Job)
	}
	if parts&partAttributes != 0 {
		dst = appendAttributes(dst, m.Attributes)
	}
	if parts&partOrigin != 0 {
		dst = append(dst, m.Origin[:]...)
	}
	if m.Kind == MsgClaimed {
		dst = append(dst, m.Done[:]...)
	}
	if m.Token != 0 || m.Key != "" {
		dst = le.AppendUint64(dst, uint64(m.Token))
	}
	if m.Key != "" {
		dst = appendSet(le.AppendUint64(dst, uint64(m.KeyLeft)), Set{}, index)
		dst = append(le.AppendUint16(dst, uint16(len(m.Key))), m.Key...)
	}
	return dst
}

func appendJobPart(dst []byte, now int64, j *Job) []byte {
	le := binary.LittleEndian
	next := int64(0)
	if j.NextQueue != 0 {
		next = max(1, j.NextQueue-now)
	}
	dst = le.AppendUint64(dst, uint64(j.Created))
	dst = le.AppendUint64(dst, uint64(max(1, j.Expires-now)))
	dst = le.AppendUint64(dst, uint64(next))
	dst = le.AppendUint32(dst, j.Delay)
	dst = le.AppendUint32(dst, j.Retry)
	dst = le.AppendUint16(dst, j.Repl)
	dst = le.AppendUint16(dst, uint16(len(j.Queue)))
	dst = le.AppendUint32(dst, uint32(len(j.Body)))
	dst = append(dst, j.Queue...)
	return append(dst, j.Body...)
}

// DecodeMessage reads a message of a known kind. Errors wrap ErrCorrupt and say what no node sends; the message is
// nil then.
func DecodeMessage(k Kind, src []byte, index NodeIndex) (*Message, error) {
	if len(src) < messageFix {
		return nil, corrupt("%s of %d bytes", k, len(src))
	}
	le := binary.LittleEndian
	m := &Message{Kind: k, Flags: src[1], Turn: src[2], ID: ID(src[3:])}
	parts := src[0]
	if want := partsOf(k); parts&want != want {
		return nil, corrupt("%s without the parts %#x", k, want&^parts)
	}
	src = src[messageFix:]
	if parts&partState != 0 {
		if len(src) < 28 {
			return nil, corrupt("%s is cut short", k)
		}
		who, ok := index.Number(NodeID(src))
		if !ok {
			return nil, corrupt("%s names a node too many", k)
		}
		m.Who, m.Left = who, int64(le.Uint64(src[20:]))
		if src = src[28:]; !possible(m.Left) {
			return nil, corrupt("%s for %d ms", k, m.Left)
		}
	}
	if parts&partNumber != 0 {
		if len(src) < 4 {
			return nil, corrupt("%s is cut short", k)
		}
		m.Number, src = le.Uint32(src), src[4:]
	}
	if parts&partCounts != 0 {
		if len(src) < 4 {
			return nil, corrupt("%s is cut short", k)
		}
		m.Nacks, m.Extra = le.Uint16(src), le.Uint16(src[2:])
		src = src[4:]
	}
	var err error
	if parts&partHolders != 0 {
		if m.Holders, src, err = cutSet(src, index); err != nil {
			return nil, err
		}
	}
	if parts&partQueue != 0 {
		if len(src) < 6 || len(src)-6 < int(le.Uint16(src[4:])) {
			return nil, corrupt("%s is cut short", k)
		}
		n := int(le.Uint16(src[4:]))
		m.Count, m.Queue, src = le.Uint32(src), src[6:6+n], src[6+n:]
	}
	if parts&partJob != 0 {
		if m.Job, src, err = cutJobPart(src, m); err != nil {
			return nil, err
		}
	}
	if parts&partAttributes != 0 {
		if m.Attributes, src, err = cutAttributes(src); err != nil {
			return nil, err
		}
	}
	if parts&partOrigin != 0 {
		if len(src) < len(ID{}) {
			return nil, corrupt("%s is cut short", k)
		}
		m.Origin, src = ID(src), src[len(ID{}):]
	}
	if k == MsgClaimed {
		if len(src) < len(ID{}) {
			return nil, corrupt("%s is cut short", k)
		}
		m.Done, src = ID(src), src[len(ID{}):]
	}
	if len(src) >= 8 {
		if m.Token = int64(le.Uint64(src)); !possible(m.Token) {
			return nil, corrupt("%s with the token %d", k, m.Token)
		}
		if src = src[8:]; len(src) > 0 {
			if err = m.cutKey(src, index); err != nil {
				return nil, err
			}
		}
	}
	if k == MsgClaim && (m.Key == "" || m.ID.Hash() != Hash16(m.Queue)) {
		return nil, corrupt("%s without a key, or for a job of another queue", k)
	}
	return m, nil
}

// cutKey reads the key at the end of a message.
func (m *Message) cutKey(src []byte, index NodeIndex) (err error) {
	le := binary.LittleEndian
	if len(src) < 8 {
		return corrupt("the key of a %s is cut short", m.Kind)
	}
	m.KeyLeft = int64(le.Uint64(src))
	if _, src, err = cutSet(src[8:], index); err != nil {
		return err
	}
	if len(src) < 2 || len(src)-2 < int(le.Uint16(src)) || !possible(m.KeyLeft) {
		return corrupt("%s with a key in %d bytes, taken for %d ms", m.Kind, len(src), m.KeyLeft)
	}
	if m.Key = string(src[2 : 2+int(le.Uint16(src))]); m.Key == "" {
		return corrupt("%s with an empty key", m.Kind)
	}
	return nil
}

func cutJobPart(src []byte, m *Message) (job *Job, rest []byte, err error) {
	if len(src) < jobFix {
		return nil, nil, corrupt("the job of a %s is cut short", m.Kind)
	}
	le := binary.LittleEndian
	j := &Job{ID: m.ID, State: Active, Nacks: m.Nacks, Extra: m.Extra}
	for i, t := range [...]*int64{&j.Created, &j.Expires, &j.NextQueue} {
		*t = int64(le.Uint64(src[8*i:]))
	}
	j.Delay, j.Retry, j.Repl = le.Uint32(src[24:]), le.Uint32(src[28:]), le.Uint16(src[32:])
	queue, body := uint64(le.Uint16(src[34:])), uint64(le.Uint32(src[36:]))
	if src = src[jobFix:]; queue+body > uint64(len(src)) {
		return nil, nil, corrupt("queue of %d and body of %d bytes in %d", queue, body, len(src))
	}
	name := src[:queue]
	j.Queue, j.Body = string(name), src[queue:queue+body]
	return j, src[queue+body:], j.validate(name)
}

// Outbox has the messages of a change: encoded in Buf, one after the other. The owner of the Effects takes them under
// the lock of the shard, and calls Reset.
type Outbox struct {
	Buf  []byte
	Mail []Mail
}

// Mail is a message to be sent.
type Mail struct {
	To   Set
	Kind Kind
	End  int // where it ends in Buf
	// Safe says that the message must wait until the records of the change are safe in the log, because other nodes forget
	// or give up something when they get it.
	Safe bool
}

// Reset empties the outbox.
func (o *Outbox) Reset() {
	if cap(o.Buf) > journalKeep {
		o.Buf, o.Mail = nil, nil
	}
	clear(o.Mail)
	o.Buf, o.Mail = o.Buf[:0], o.Mail[:0]
}

// Take moves the messages of another outbox to the end of this one.
func (o *Outbox) Take(from *Outbox) {
	for _, m := range from.Mail {
		m.End += len(o.Buf)
		o.Mail = append(o.Mail, m)
	}
	o.Buf = append(o.Buf, from.Buf...)
	from.Reset()
}
