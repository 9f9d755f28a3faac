package store

// Thinning finds the records of jobs that have come and gone, in consecutive segments of the log. Such records can go from the
// middle of the log, where a backlog keeps the segments before them. The zero value is ready for any segment.
//
// Invariant: a record goes only if all earlier records of its job have gone. Otherwise the job could come back.
type Thinning struct {
	gone map[ID]struct{} // jobs whose records have all gone so far, until their del
}

// thinningJobs bounds the jobs that a Thinning remembers. The small records of further ones stay.
const thinningJobs = 1 << 17

// Keeps reports whether the next record must stay. knows reports whether the node has a job, or keeps it as a finished one.
func (t *Thinning) Keeps(rec []byte, knows func(*ID) bool) bool {
	id, _ := recordID(rec)
	if id == nil {
		return true
	}
	_, gone := t.gone[*id]
	switch rec[0] {
	case recPut, recPutSet, recPutAttributes:
		if gone = (gone || rec[1]&keptFirst != 0) && !knows(id); !gone {
			delete(t.gone, *id)
		} else if len(t.gone) < thinningJobs {
			if t.gone == nil {
				t.gone = map[ID]struct{}{}
			}
			t.gone[*id] = struct{}{}
		}
	case recDel:
		delete(t.gone, *id)
	}
	return !gone
}

// Knows reports whether the shard has a job, in whatever state, or keeps it as a finished one.
func (s *jobTable) Knows(id *ID) bool { return s.index.Find(id) != 0 || s.finished.find(id) != nil }
