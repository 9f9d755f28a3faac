package store

// A node that claims a key gets the answers of the others at different moments. One may say that a job has the key, while
// another one has just forgotten that this job is done. So each node also says whether the key is quiet: no job with it
// has ended recently, as far as the node knows. If all say so, their first answers are enough.

const (
	recentEndBuckets = 4096
	// recentEnd is how long the end of a job counts as recent after the job was forgotten, in milliseconds. All answers must
	// have come in half of this time.
	recentEnd = 400
	// recentUnknownEnd is the same for a job whose key is not known. Its end counts for all keys.
	recentUnknownEnd = 30_000
)

// recentEnds says from when on keys are quiet, in milliseconds.
type recentEnds struct {
	all  int64
	keys *[recentEndBuckets]int64 // by hash; nil until it is needed
}

func recentEndBucket(key string) uint16 { return Hash16([]byte(key)) % recentEndBuckets }

// noteForgotten is called before this node forgets a job.
func (s *protocol) noteForgotten(now int64, id *ID) {
	if s.view.Known.Empty() {
		return
	}
	if o := s.keys.byID[*id]; o != nil {
		if s.recentEnds.keys == nil {
			s.recentEnds.keys = new([recentEndBuckets]int64)
		}
		s.recentEnds.keys[recentEndBucket(o.key)] = now + recentEnd
	}
}

// noteEndWithUnknownKey is called when a job ends whose key this node does not know, or forgets at once.
func (s *protocol) noteEndWithUnknownKey(now int64) { s.recentEnds.all = now + recentUnknownEnd }

// isQuiet reports whether no job that may have the key has ended recently.
func (s *protocol) isQuiet(now int64, key string) bool {
	r := &s.recentEnds
	if now < r.all || len(s.orphanAcks) > 0 {
		return false
	}
	return r.keys == nil || now >= r.keys[recentEndBucket(key)]
}
