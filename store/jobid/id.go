package jobid

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// TextLen is the length of a job id as text, in bytes.
const TextLen = 40

// ErrBadID says that a text does not have the form of a job id.
var ErrBadID = errors.New("jobid: invalid job id format")

// ID is a job id in its packed form. As text it has 40 characters:
//
//	D-ffffffff-AAAAAAAAAAAAAAAAAAAAAAAA-05a1
//	  |        |                        |
//	  |        |                        TTL in minutes, hexadecimal; odd: at least once, even: at most once
//	  |        18 bytes in base64: hash16 of the queue, then 16 random bytes
//	  the first 8 digits of the id of the node that made the job
//
// So the id is enough to find the shard of a job.
type ID [24]byte

// Where the parts of a packed id begin.
const (
	idHash = 0  // hash16(queue), big-endian
	idRand = 2  // 16 random bytes
	idNode = 18 // first 4 bytes of the node id
	idTTL  = 22 // TTL tag, big-endian

	idRandLen = idNode - idRand
)

// maxTTLMinutes is the highest TTL that an id can name.
const maxTTLMinutes = 65535

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Hash16 returns the hash that decides which shard has a queue: the CRC-32C of its name with both halves combined. It
// is part of the id format and must never change. id_test.go has examples.
func Hash16(queue []byte) uint16 {
	c := crc32.Checksum(queue, castagnoli)
	return uint16(c>>16) ^ uint16(c)
}

// New makes the id of a job from the hash of its queue, 128 random bits and the first four bytes of this node's id.
// ttl is in seconds.
func New(hash uint16, rnd [2]uint64, node [4]byte, ttl uint32, atMostOnce bool) ID {
	var id ID
	binary.BigEndian.PutUint16(id[idHash:], hash)
	binary.BigEndian.PutUint64(id[idRand:], rnd[0])
	binary.BigEndian.PutUint64(id[idRand+8:], rnd[1])
	copy(id[idNode:], node[:])
	tag := uint16(min(ttl/60, maxTTLMinutes)) | 1
	if atMostOnce {
		tag &^= 1
	}
	binary.BigEndian.PutUint16(id[idTTL:], tag)
	return id
}

// Ticket returns an id of the same shard that stands for this one where the lower id goes first. Tickets are in the order of their
// times, and before half of all other ids.
func (id *ID) Ticket(time uint64) ID {
	ticket := *id
	binary.BigEndian.PutUint64(ticket[idRand:], 1<<63|time)
	return ticket
}

// Hash returns the hash16 of the job's queue.
func (id *ID) Hash() uint16 { return binary.BigEndian.Uint16(id[idHash:]) }

// AtMostOnce reports whether the job has RETRY 0.
func (id *ID) AtMostOnce() bool { return id[idTTL+1]&1 == 0 }

// TTLMinutes returns the TTL that the id names.
func (id *ID) TTLMinutes() uint16 { return binary.BigEndian.Uint16(id[idTTL:]) }

// LeastTTL returns the shortest TTL that the job can have been added with, in seconds.
func (id *ID) LeastTTL() int64 { return int64(id.TTLMinutes()&^1) * 60 }

// AllowsTTL reports whether the job can have been added with a TTL this long, in seconds. The id names it to within two minutes.
func (id *ID) AllowsTTL(ttl int64) bool {
	return min(ttl/60, maxTTLMinutes) <= int64(id.TTLMinutes()|1)
}

// Sum returns a hash for tables. The id has enough random bits for that.
func (id *ID) Sum() uint32 {
	return binary.LittleEndian.Uint32(id[idRand+4:]) ^ binary.LittleEndian.Uint32(id[idRand+12:])
}

// Rank returns the first half of the random bytes. It orders the jobs of a queue that have the same creation time.
func (id *ID) Rank() uint64 { return binary.BigEndian.Uint64(id[idRand:]) }

// SetRank replaces the result of Rank.
func (id *ID) SetRank(rank uint64) { binary.BigEndian.PutUint64(id[idRand:], rank) }

// Nonce returns the second half of the random bytes.
func (id *ID) Nonce() uint64 { return binary.BigEndian.Uint64(id[idRand+8:]) }

// Random returns the random bytes of the id. All nodes can make the same random choice with them.
func (id *ID) Random() *[idRandLen]byte { return (*[idRandLen]byte)(id[idRand:]) }

// Node returns the first bytes of the id of the node that made the job.
func (id *ID) Node() *[idTTL - idNode]byte { return (*[idTTL - idNode]byte)(id[idNode:]) }

// Equal reports whether two ids are the same. The hot paths use it, because == calls the runtime for so many bytes.
func (id *ID) Equal(o *ID) bool {
	return id.word(0) == o.word(0) && id.word(8) == o.word(8) && id.word(16) == o.word(16)
}

// IsZero reports whether the id is the zero value, which no job has.
func (id *ID) IsZero() bool { return id.word(0)|id.word(8)|id.word(16) == 0 }

func (id *ID) word(at int) uint64 { return binary.LittleEndian.Uint64(id[at:]) }

// Compare orders ids.
func Compare(a, b ID) int { return bytes.Compare(a[:], b[:]) }

// Check returns an error if no node gives this id to such a job.
func (id *ID) Check(queue []byte, atMostOnce bool) error {
	switch {
	case id.IsZero():
		return errors.New("an id of zeros")
	case id.AtMostOnce() != atMostOnce:
		return fmt.Errorf("retry contradicts the id %s", *id)
	case id.Hash() != Hash16(queue):
		return fmt.Errorf("id %s is of another queue", *id)
	}
	return nil
}
