package queues

import (
	"iter"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/wire"
)

// The leader gathers a backlog in stages, and serves the queues of each stage as soon as it has them. For the others, all nodes behave
// as if the leader did not serve yet. protocol/leader_gather.go has the steps of a stage.

// staging is what a shard remembers about the stages.
type staging struct {
	unoffered wire.QueueSet // the queues that the latest offer has left to later stages

	walked   wire.Stage // of the walk that is under way
	coverage []coverage // by the number of the queue
}

// coverage saves a walk from hashing the name of a queue for each of its jobs.
type coverage struct {
	queue   *Queue // the number may pass to another one
	covered bool
}

// RoleFor returns the role of this node as far as one queue is concerned.
func (s *Registry) RoleFor(q *Queue) model.Role {
	if v := s.table.View(); v.Deferred != "" {
		return v.RoleFor(q.name)
	}
	return s.table.View().Role
}

// AppendSizes appends the sizes of the leader's queues that have at least a certain size at this node.
func (s *Registry) AppendSizes(sizes []wire.QueueSize, least int) []wire.QueueSize {
	for q := range s.AllQueues {
		if size := wire.SizeInJobs(q.Total(), q.bytes); size >= least && s.UsedAsList(q) {
			sizes = append(sizes, wire.QueueSize{Key: wire.KeyOfQueue([]byte(q.name)), Jobs: uint32(size)})
		}
	}
	return sizes
}

// SetUnoffered says which queues this node has not offered to its leader yet.
func (s *Registry) SetUnoffered(queues wire.QueueSet) { s.staging.unoffered = queues }

// AwaitsOffer reports whether the jobs of a queue stay here until its stage. An offer is much cheaper than a handover of each job.
func (s *Registry) AwaitsOffer(q *Queue) bool {
	return s.staging.unoffered != "" && s.RoleFor(q) == model.Joining && s.staging.unoffered.Has([]byte(q.name))
}

// skipsPerVisit is how many jobs of other stages WalkStage passes over for the cost of one visit.
const skipsPerVisit = 64

// WalkStage is Table.Walk for the jobs of the queues that a stage covers.
func (s *Registry) WalkStage(stage wire.Stage, cursor *model.Cursor) iter.Seq[jobid.Handle] {
	if stage == (wire.Stage{}) {
		return s.table.Walk(cursor)
	}
	return func(yield func(jobid.Handle) bool) {
		s.beginStageStep(stage)
		if cursor.AtStart() && !s.coversAnyJob() {
			cursor.Finish()
		}
		visits := cursor.Budget
		for pass := 0; pass < skipsPerVisit && visits > 0 && !cursor.Done(); pass++ {
			for h := range s.table.Walk(cursor.For(visits)) {
				if !s.isCovered(s.JobQueue(s.table.Slot(h))) {
					continue
				}
				visits--
				if !yield(h) {
					visits = 0
					break
				}
			}
		}
		if cursor.Done() {
			s.staging.walked = wire.Stage{}
			s.staging.coverage = nil
		}
	}
}

// beginStageStep makes room to remember for each queue whether a stage covers it.
func (s *Registry) beginStageStep(stage wire.Stage) {
	if stage != s.staging.walked {
		s.staging.coverage = nil
	}
	s.staging.walked = stage
	if missing := len(s.queues) - len(s.staging.coverage); missing > 0 {
		s.staging.coverage = append(s.staging.coverage, make([]coverage, missing)...)
	}
}

func (s *Registry) coversAnyJob() bool {
	for q := range s.AllQueues {
		if q.refs > 0 && s.isCovered(q) {
			return true
		}
	}
	return false
}

// isCovered reports whether a queue belongs to the stage of the present walk.
func (s *Registry) isCovered(q *Queue) bool {
	c := &s.staging.coverage[q.num]
	if c.queue != q {
		*c = coverage{q, s.staging.walked.Covers([]byte(q.name))}
	}
	return c.covered
}
