package store

import (
	"bytes"
	"encoding/binary"

	"github.com/disqo/disqo/store/wire"
)

// A note is a record that is not about a job. Version 0.1 knows no notes, but ignores them, because they look like the
// state of a job that it does not have:
//
//	recStateSet | zeros up to the hash16 of the shard | zeros | kind of the note 1 | ...
//
// A note of an unknown kind is ignored, too.
const (
	noteClock    = 1 // ahead 8 | boot 16 | up 8, see Clock
	noteSetting  = 2 // see settings.Queue
	noteList     = 3 // see logList
	noteToken    = 4 // id 24 | token 8, see tokens.go
	noteKey      = 5 // see logKey
	noteSchedule = 6 // see settings.Schedule
	noteExpiry   = 7 // see logExpiry
	noteFinished = 8 // see finished_log.go
	noteRules    = 9 // see settings.Rules

	noteHead = stateSize + 4 + 1
)

// appendNote appends the beginning of a note for the shard with a hash.
func appendNote(dst []byte, hash uint16, kind byte) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, noteHead)...)
	rec := dst[start:]
	rec[0], rec[noteHead-1] = recStateSet, kind
	binary.BigEndian.PutUint16(rec[2:], hash)
	return dst
}

// noteTimeAt is where a note may have a time: in the place of the next queue time of a state. Version 0.2 writes 0 there,
// and ignores it.
const noteTimeAt = 2 + len(ID{}) + 1

// appendTimedNote is appendNote for a note with a time, in milliseconds.
func appendTimedNote(dst []byte, hash uint16, kind byte, at int64) []byte {
	dst = appendNote(dst, hash, kind)
	binary.LittleEndian.PutUint64(dst[len(dst)-noteHead+noteTimeAt:], uint64(at))
	return dst
}

// timeOfNote reads the time that appendTimedNote wrote.
func timeOfNote(rec []byte) (int64, error) {
	at := int64(binary.LittleEndian.Uint64(rec[noteTimeAt:]))
	if !wire.ValidTime(at) {
		return 0, wire.Corrupt("a note with the time %d", at)
	}
	return at, nil
}

var noID [len(ID{}) - 2]byte

// cutNote returns the kind of a note, and what follows it. The kind is 0 if the record is not a note.
func cutNote(rec []byte) (kind byte, rest []byte) {
	if len(rec) < noteHead || rec[0] != recStateSet || !bytes.Equal(rec[4:4+len(noID)], noID[:]) {
		return 0, nil
	}
	return rec[noteHead-1], rec[noteHead:]
}
