package protocol

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// PurgeOwn goes on with a purge for up to n jobs.
func (s *Shard) PurgeOwn(now unit.Millis, name []byte, p *model.OwnPurge, n int, fx *model.Effects) {
	if p.CreatedUntil == 0 {
		p.CreatedUntil = s.newestCreation(now, withForeignJobs)
		s.createAfterMillis(s.Table.ToClusterTime(now))
	}
	step := &Purging{Queue: string(name), Classes: p.Classes, CreatedUntil: p.CreatedUntil, onlyOwn: true, date: p.Date}
	step.cursor.Position = p.Position
	p.Deleted += int64(s.purgeJobs(now, step, n, fx))
	p.Position = step.cursor.Position
}

// answersFor reports whether a job is in one of some classes, and this node is the one that counts it.
func (s *Shard) answersFor(h jobid.Handle, which model.Classes) bool {
	if s.isInherited(h) || !s.ownsInClass(h, which&model.Purgeable) { // the owner of an inherited job may answer after all
		return false
	}
	return s.Table.Slot(h).State() != jobstate.Dead || s.Queues.CountsDead(h, s.Table.View().Responsive())
}
