package leader

import (
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A former leader passes jobs under limits and elements that had a delay on one by one, and may stop before the last. Its successor can claim
// the rest only when that node is gone. So claiming walks through the shards again until no job is missing. A copy may be outdated, so the wait
// also ends when no more jobs arrive.

// Times in milliseconds.
const (
	walkPause = 100 // between two walks

	// How long a stage waits without progress.
	firstStageWait = 1000 // all small queues wait, too
	laterStageWait = 6000 // enough for a node to exit after its shutdown-timeout, and for the verdict on it
)

// missingJobs follows the jobs that a stage could not claim; see Shard.Gathering.QueueElements.
type missingJobs struct {
	count      int         // in the present walk
	least      int         // in an earlier one; 0: none were missing
	progressAt unit.Millis // when least was set, ms
	walkAt     unit.Millis // when the present walk may begin, ms
	confirms   bool        // an earlier walk has found all jobs
}

// endWalk reports whether the stage needs another walk.
func (m *missingJobs) endWalk(now unit.Millis, stage wire.Stage) (again bool) {
	if m.count == 0 { // a follower may have taken over some of the same jobs meanwhile, so one more walk confirms this
		again = m.least > 0 && !m.confirms
		m.confirms = true
		m.least = 0
		m.walkAt = now + walkPause
		return again
	}
	if m.least == 0 || m.count < m.least {
		m.least = m.count
		m.progressAt = now
	}
	m.count = 0
	m.walkAt = now + walkPause
	if stage.IsFirst() {
		return now < m.progressAt+firstStageWait
	}
	return now < m.progressAt+laterStageWait
}
