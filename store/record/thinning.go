package record

import "github.com/disqo/disqo/store/jobid"

// Thinning finds the records of jobs that have come and gone, in consecutive segments of the AOF. Such records can go from the
// middle of the AOF, where a backlog keeps the segments before them. The zero value is ready for any segment.
//
// Invariant: a record goes only if all earlier records of its job have gone. Otherwise the job could come back.
type Thinning struct {
	gone map[jobid.ID]struct{} // jobs whose records have all gone so far, until their del
}

// thinningJobs bounds the jobs that a Thinning remembers. The small records of further ones stay.
const thinningJobs = 1 << 17

// Keeps reports whether the next record must stay. knows reports whether the node has a job, or keeps it as a finished one.
func (t *Thinning) Keeps(rec []byte, knows func(*jobid.ID) bool) bool {
	if kind, note := cutNote(rec); followsJob(kind) && len(note) >= len(jobid.ID{}) {
		return knows((*jobid.ID)(note))
	}
	id, _ := JobID(rec)
	if id == nil {
		return true
	}
	_, gone := t.gone[*id]
	switch rec[0] {
	case recPut, recPutSet, recPutAttributes:
		gone = (gone || rec[1]&First != 0) && !knows(id)
		if !gone {
			delete(t.gone, *id)
		} else if len(t.gone) < thinningJobs {
			if t.gone == nil {
				t.gone = map[jobid.ID]struct{}{}
			}
			t.gone[*id] = struct{}{}
		}
	case recDel:
		delete(t.gone, *id)
	}
	return !gone
}

// followsJob reports whether notes of a kind begin with the id of a job, and mean nothing without it.
func followsJob(kind byte) bool {
	return kind == noteFailure || kind == noteHistory || kind == noteScore || kind == noteHeadStart
}
