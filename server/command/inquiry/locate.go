package inquiry

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"

	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
)

// A CLUSTER form that needs the true state of jobs locates them: it asks all nodes what they know about these ids, and chooses one
// holder of each job as its owner. That is the node that has the job, or else the one that knows most. Only the owner sends the body.
// Changes do not rely on this choice: an errand finds the owner itself.

// Batch is how many jobs are located with one request.
const Batch = 1000

// sighting is the record of a holder about a job. Its text is the job's reason.
type sighting struct {
	Index uint32 // of the id in the request
	store.Sighting
	Foreign bool   // the job is in a queue that the user may not access; the other fields say nothing
	Fitness uint32 // decides between holders that know the same
	Size    uint32 // about that of SHOW FULL, in bytes
}

// Job is a job with its owner.
type Job struct {
	ID jobid.ID
	sighting
	Owner  string // "" if no node knows the job
	Reason []byte
}

// shownExtra is about what SHOW FULL has besides the texts of a job, in bytes.
const shownExtra = 800

// SightJobs is the part "sight-jobs ids".
func SightJobs(s *session.Session, args [][]byte) {
	ids, err := Unpack[jobid.ID](args[1], 0)
	if err != nil {
		s.Fail(err)
		return
	}
	var found []sighting
	var reasons [][]byte
	for i := range ids {
		fitness := fitnessFor(s, &ids[i])
		s.Node.Searcher.Sight(&ids[i], func(j *store.Job, seen store.Sighting) {
			if !s.User().Queue(j.Queue) {
				found, reasons = append(found, sighting{Index: uint32(i), Foreign: true}), append(reasons, nil)
				return
			}
			size := len(j.Queue) + len(j.Body) + len(j.WholeReason()) + shownExtra
			if j.End != nil {
				size += len(j.End.Result)
			}
			found, reasons = append(found, sighting{uint32(i), seen, false, fitness, uint32(size)}), append(reasons, slices.Clone(j.Reason()))
		})
	}
	ReplyRecords(s, found, reasons...)
}

// fitnessFor ranks the holders of a job, differently for each job. Nodes that leave or are short of memory come last.
func fitnessFor(s *session.Session, id *jobid.ID) uint32 {
	rank := crc32.ChecksumIEEE([]byte(s.Node.Self.ID())) * (id.Sum() | 1) >> 1
	if s.Node.Self.Leaving() || s.Node.Shards.MemoryLevel() > 0 {
		return rank
	}
	return rank | (math.MaxInt32 + 1)
}

// Locate returns the jobs with these ids, in the same order. They are at most about Batch.
func Locate(q *session.Inquiry, ids []jobid.ID) ([]Job, error) {
	jobs := make([]Job, len(ids))
	var all, missed []*Job
	for i := range ids {
		jobs[i].ID = ids[i]
		all = append(all, &jobs[i])
	}
	if err := ChooseOwners(q, all); err != nil {
		return nil, err
	}
	for _, j := range all {
		if j.Owner == "" && j.ID.AtMostOnce() { // it has one holder, and may have moved between two answers
			missed = append(missed, j)
		}
	}
	return jobs, ChooseOwners(q, missed)
}

// ChooseOwners asks all nodes about jobs that have no owner.
func ChooseOwners(q *session.Inquiry, jobs []*Job) error {
	if len(jobs) == 0 {
		return nil
	}
	ids := make([]jobid.ID, len(jobs))
	for i, j := range jobs {
		ids[i] = j.ID
	}
	answers, err := q.AskAll("sight-jobs", Pack(ids...))
	if err != nil {
		return err
	}
	for _, a := range answers {
		found, reasons, err := ReadRecords[sighting](a, 1, 0)
		if err != nil {
			return err
		}
		for i, seen := range found {
			if int(seen.Index) >= len(jobs) || seen.State > store.Delayed {
				return ErrBadRecords
			}
			if j := jobs[seen.Index]; j.Owner == "" || cmp.Or(seen.Compare(j.Sighting), cmp.Compare(seen.Fitness, j.Fitness)) > 0 {
				j.sighting, j.Owner, j.Reason = seen, a.Node, reasons[i]
			}
		}
	}
	return nil
}

// LocateOwn is locate for ids that the client has named. It returns an error if a job is in a queue that the user may not access.
func LocateOwn(s *session.Session, q *session.Inquiry, ids []jobid.ID) (jobs []Job, err error) {
	for batch := range slices.Chunk(ids, Batch) {
		found, err := Locate(q, batch)
		if err != nil {
			return nil, err
		}
		for i := range found {
			if found[i].Foreign {
				return nil, s.RefuseJob(&found[i].ID)
			}
		}
		jobs = append(jobs, found...)
	}
	return jobs, nil
}
