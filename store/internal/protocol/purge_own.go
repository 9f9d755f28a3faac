package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/model"
)

// OwnPurge is a purge of the jobs that a node answers for. If all nodes run one, each job is deleted and counted by exactly one of them.
// The client's node keeps this record between the steps, so its fields are part of the protocol between nodes.
type OwnPurge struct {
	Classes      model.Classes
	CreatedUntil int64 // see Purging; 0: it has not begun
	Position     int64 // of the next job; -1: it is done
	Deleted      int64
	Date         PurgeDate // zero, unless the purge must spare the jobs that were added since its command
}

// Done reports whether the purge has visited all jobs.
func (p *OwnPurge) Done() bool { return p.Position < 0 }

// PurgeOwn goes on with a purge for up to n jobs.
func (s *Shard) PurgeOwn(now int64, name []byte, p *OwnPurge, n int, fx *model.Effects) {
	if p.CreatedUntil == 0 {
		p.CreatedUntil = s.newestCreation(now, true)
		s.createAfterMillis(s.ToClusterTime(now))
	}
	step := &Purging{Queue: string(name), Classes: p.Classes, CreatedUntil: p.CreatedUntil, pos: p.Position, onlyOwn: true, date: p.Date}
	next, deleted := s.purgeJobs(now, step, n, fx)
	p.Position, p.Deleted = next, p.Deleted+int64(deleted)
}

// answersFor reports whether a job is in one of some classes, and this node is the one that counts it.
func (s *Shard) answersFor(h uint32, which model.Classes) bool {
	if s.isInherited(h) || !s.ownsInClass(h, which&model.Purgeable) { // the owner of an inherited job may answer after all
		return false
	}
	return s.Slot(h).State() != table.StateDead || s.CountsDead(h, s.View().Responsive())
}
