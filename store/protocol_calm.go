package store

// A node that claims a key gets the answers of the others at different moments. One may say that a job has the key, while
// another one has just forgotten that this job is done. So each node also says whether the key is calm: it has had no
// such news for a while. If all say so, their first answers are enough.

const (
	calmBuckets = 4096
	// calmKey is how long a key is not calm after its job was forgotten, in milliseconds. All answers must have come in half
	// of this time.
	calmKey = 400
	// calmAll is the same for all keys, after the end of a job whose key is not known.
	calmAll = 30_000
)

// calm says from when on keys are calm, in milliseconds.
type calm struct {
	all  int64
	keys *[calmBuckets]int64 // by hash; nil until it is needed
}

func calmBucket(key string) uint16 { return Hash16([]byte(key)) % calmBuckets }

// noteForgotten is called before this node forgets a job.
func (s *protocol) noteForgotten(now int64, id *ID) {
	if s.view.Known.Empty() {
		return
	}
	if o := s.keys.byID[*id]; o != nil {
		if s.calm.keys == nil {
			s.calm.keys = new([calmBuckets]int64)
		}
		s.calm.keys[calmBucket(o.key)] = now + calmKey
	}
}

// noteNamelessEnd is called when a job ends whose key this node does not know, or forgets at once.
func (s *protocol) noteNamelessEnd(now int64) { s.calm.all = now + calmAll }

// isCalm reports whether this node has not heard lately of the end of a job that may have the key.
func (s *protocol) isCalm(now int64, key string) bool {
	return now >= s.calm.all && len(s.orphanAcks) == 0 && (s.calm.keys == nil || now >= s.calm.keys[calmBucket(key)])
}
