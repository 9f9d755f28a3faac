package wire

import (
	"encoding/binary"
	"hash/fnv"
	"math"
	"slices"
	"sort"

	"github.com/disqo/disqo/store/jobid"
)

// QueueKey stands for the name of a queue. Its top 16 bits are the hash that the ids of the queue's jobs have.
type QueueKey uint64

const (
	queueKeySize  = 8  // bytes
	queueKeyShift = 48 // bits below the hash of the ids
)

// KeyOfQueue returns the key of a queue.
func KeyOfQueue(name []byte) QueueKey {
	h := fnv.New64a()
	_, _ = h.Write(name) // never fails
	return QueueKey(jobid.Hash16(name))<<queueKeyShift | QueueKey(h.Sum64()%(1<<queueKeyShift))
}

// QueueSet is an immutable set of queues. It is its own encoding: the keys in ascending order, each big-endian. "" is the empty set.
type QueueSet string

// QueueSetOf returns the set of some keys.
func QueueSetOf(keys ...QueueKey) QueueSet {
	keys = slices.Clone(keys)
	slices.Sort(keys)
	b := make([]byte, 0, len(keys)*queueKeySize)
	for _, key := range keys {
		b = binary.BigEndian.AppendUint64(b, uint64(key))
	}
	return QueueSet(b)
}

func (s QueueSet) append(dst []byte) []byte {
	return append(le.AppendUint32(dst, uint32(len(s))), s...)
}

func (r *reader) queueSet() QueueSet { return QueueSet(r.bytes(r.uint32())) }

func (s QueueSet) len() int { return len(s) / queueKeySize }

func (s QueueSet) at(i int) QueueKey {
	return QueueKey(binary.BigEndian.Uint64([]byte(s[i*queueKeySize:][:queueKeySize])))
}

// hasBetween reports whether the set has a key from low to high.
func (s QueueSet) hasBetween(low, high QueueKey) bool {
	i := sort.Search(s.len(), func(i int) bool { return s.at(i) >= low })
	return i < s.len() && s.at(i) <= high
}

// Has reports whether a queue is in the set.
func (s QueueSet) Has(name []byte) bool {
	if s == "" {
		return false
	}
	key := KeyOfQueue(name)
	return s.hasBetween(key, key)
}

// MayHaveJob reports whether a job may belong to a queue of the set.
func (s QueueSet) MayHaveJob(id *jobid.ID) bool {
	low := QueueKey(id.Hash()) << queueKeyShift
	return s.hasBetween(low, low|(1<<queueKeyShift-1))
}

// And returns the queues that are in both sets.
func (s QueueSet) And(other QueueSet) QueueSet {
	both := make([]QueueKey, 0, min(s.len(), other.len()))
	for i := range s.len() {
		if key := s.at(i); other.hasBetween(key, key) {
			both = append(both, key)
		}
	}
	return QueueSetOf(both...)
}

// Stage is the part of the queues that the leader gathers in one go. The zero value covers all queues.
type Stage struct {
	Only  QueueSet // empty in the first stage, which covers all queues but those in Later
	Later QueueSet // the queues of the stages that follow
}

// IsFirst reports whether no stage comes before this one.
func (s Stage) IsFirst() bool { return s.Only == "" }

// Covers reports whether a queue belongs to the stage.
func (s Stage) Covers(name []byte) bool {
	if s.IsFirst() {
		return !s.Later.Has(name)
	}
	return s.Only.Has(name)
}

// bytesPerJob is how many bytes of bodies take about as long to fetch as one small job.
const bytesPerJob = 1 << 10

// SizeInJobs returns how many small jobs take as long to gather as some jobs with so many bytes in all.
func SizeInJobs(jobs int, bytes int64) int {
	return max(jobs, int(min(bytes/bytesPerJob, math.MaxInt32)))
}

// QueueSize says how much of a queue a node holds, in whatever state.
type QueueSize struct {
	Key  QueueKey
	Jobs uint32 // see SizeInJobs
}
