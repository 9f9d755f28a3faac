package fanout

import (
	"cmp"
	"hash/crc32"
	"math"
	"slices"

	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// A CLUSTER form that needs the true state of jobs locates them: it asks all nodes what they know about these ids, and chooses one
// holder of each job as its owner. That is the node that has the job, or else the one that knows most. Only the owner sends the body.
// Changes do not rely on this choice: an owner call finds the owner itself.

// Batch is how many jobs are located with one request.
const Batch = 1000

// replicaStatus is the record of a holder about a job. Its text is the job's reason.
type replicaStatus struct {
	Index uint32 // of the id in the request
	store.ReplicaStatus
	Foreign bool   // the job is in a queue that the user may not access; the other fields say nothing
	Fitness uint32 // decides between holders that know the same
	Size    uint32 // about that of SHOW FULL, in bytes
}

// Job is a job with its owner.
type Job struct {
	ID jobid.ID
	replicaStatus
	Owner  string // "" if no node knows the job
	Reason []byte

	detail *wire.Detail // of the owner; nil if that has version 0.4
}

// Matches reports whether a filter selects the state and the reason that the job has at its owner. Version 0.4 does not say whether a
// delayed job has failed before.
func (j *Job) Matches(f *store.Filter) bool {
	otherDelay := j.State == store.Delayed && j.detail != nil && !f.SelectsDelayed(j.detail.HasFailed)
	return f.States.Has(j.State) && !otherDelay && f.SelectsReason(j.Reason)
}

// shownExtra is about what SHOW FULL has besides the texts of a job, in bytes.
const shownExtra = 800

// statusOf returns what a user may know of a job that a node can show, and its reason.
func statusOf(q *session.FanOut, node string, ids []jobid.ID, i int, d *wire.Detail) (replicaStatus, []byte) {
	if !q.MayAccess(d.Queue) {
		return replicaStatus{Index: uint32(i), Foreign: true}, nil
	}
	seen := store.ReplicaStatus{State: store.State(d.State), Own: d.Own, Generation: d.Generation, Number: d.Number, Serves: d.Serves}
	return replicaStatus{Index: uint32(i), ReplicaStatus: seen, Fitness: fitnessFor(node, &ids[i], d.Unfit), Size: d.Size + shownExtra}, d.Reason
}

// fitnessFor ranks the holders of a job, differently for each job. Unfit ones come last.
func fitnessFor(node string, id *jobid.ID, unfit bool) uint32 {
	rank := crc32.ChecksumIEEE([]byte(node)) * (id.Sum() | 1) >> 1
	if unfit {
		return rank
	}
	return rank | (math.MaxInt32 + 1)
}

// statusesIn returns the replica statuses in the answer of a node, and their reasons.
func statusesIn(q *session.FanOut, ids []jobid.ID, a session.Description) (found []replicaStatus, reasons [][]byte) {
	for i := range ids {
		if d := &a.Jobs[i]; d.Shown {
			seen, reason := statusOf(q, a.Node, ids, i, d)
			found, reasons = append(found, seen), append(reasons, reason)
		}
	}
	return found, reasons
}

// Locate returns the jobs with these ids, in the same order. They are at most about Batch.
func Locate(q *session.FanOut, ids []jobid.ID) ([]Job, error) {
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
func ChooseOwners(q *session.FanOut, jobs []*Job) error {
	if len(jobs) == 0 {
		return nil
	}
	ids := make([]jobid.ID, len(jobs))
	for i, j := range jobs {
		ids[i] = j.ID
	}
	outdated := map[string][][]byte{}
	for _, a := range q.Find(ids) {
		if len(a.Jobs) != len(ids) {
			outdated[a.Node] = [][]byte{Pack(ids...)}
			continue
		}
		found, reasons := statusesIn(q, ids, a)
		if err := noteStatuses(jobs, a.Node, found, reasons); err != nil {
			return err
		}
		for i, j := range jobs {
			if j.Owner == a.Node {
				j.detail = &a.Jobs[i]
			}
		}
	}
	return askOutdated(q, jobs, outdated)
}

// noteStatuses makes a node the owner of the jobs about which it knows most so far.
func noteStatuses(jobs []*Job, node string, found []replicaStatus, reasons [][]byte) error {
	for i, seen := range found {
		if int(seen.Index) >= len(jobs) || seen.State > store.Delayed {
			return ErrBadRecords
		}
		if j := jobs[seen.Index]; j.Owner == "" || cmp.Or(seen.Compare(j.ReplicaStatus), cmp.Compare(seen.Fitness, j.Fitness)) > 0 {
			*j = Job{ID: j.ID, replicaStatus: seen, Owner: node, Reason: reasons[i]}
		}
	}
	return nil
}

// LocateOwn is locate for ids that the client has named. It returns an error if a job is in a queue that the user may not access.
func LocateOwn(s *session.Session, q *session.FanOut, ids []jobid.ID) (jobs []Job, err error) {
	for batch := range slices.Chunk(ids, Batch) {
		found, err := Locate(q, batch)
		if err != nil {
			return nil, err
		}
		for i := range found {
			if found[i].Foreign {
				return nil, s.Access.RefuseJob(&found[i].ID)
			}
		}
		jobs = append(jobs, found...)
	}
	return jobs, nil
}
