package schedule

import (
	"errors"
	"log/slog"
	"math"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/settings"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// A run is skipped if it gets no job of its own. There are three ways:
//
//   - It ends without a job, because of MAXLEN or the schedule's UNIQUE key.
//   - It fails until the next run is due, and one job will stand for both.
//   - It is missed, because no node was running.
//
// The count is stored and replicated with the schedule. Only runs after the last skipped one are added, so several nodes can count the
// same runs, and none counts twice.

// countedExactly is how many runs in a row are visited one by one. The number of further ones follows from their mean interval.
const countedExactly = 1000

// ageSlack is by how many milliseconds the nodes may disagree on when a job was added.
const ageSlack = 100

// skipsWhenOver adds what this run and those before it have skipped. result is that of its job.
func (r *run) skipsWhenOver(skips wire.Skips, result error, wall unit.Millis) wire.Skips {
	st := &r.began
	earlier := wire.SkipMissed
	if st.failure != nil {
		earlier = r.s.causeOf(st.failure)
	}
	skips = st.withMissed(skips, r.at, wall)
	skips = st.withSkipped(skips, gap{first: r.at, end: r.upTo, cause: earlier}, wall)
	own := gap{first: r.upTo, end: r.upTo + 1}
	switch holder := r.earlierHolder(result, wall); {
	case errors.Is(result, model.ErrMaxLen):
		own.cause = wire.SkipMaxLen
	case holder == nil:
		return skips
	case holder.Dead:
		own.cause = wire.SkipDeadJob
		own.job = holder.ID
	default:
		own.cause = wire.SkipUnique
		own.job = holder.ID
	}
	return st.withSkipped(skips, own, wall)
}

// earlierHolder returns the job that has kept this run from adding one, or nil. A job that was added after the run became due does not
// count: usually another node has added it for the same run.
func (r *run) earlierHolder(result error, wall unit.Millis) *model.Taken {
	var holder *model.Taken
	if !r.ownKey || !errors.As(result, &holder) || holder.ID == r.id {
		return nil
	}
	if isRecent := holder.Age != 0 && wall-holder.Age >= r.upTo-ageSlack; isRecent && !holder.Dead {
		return nil
	}
	return holder
}

// announceFailure logs and replicates the runs that a failed attempt has given up. It leaves out those that a later node may still make.
// If the AOF has no space, the next run that succeeds counts them.
func (r *run) announceFailure() {
	s := r.s
	wall := s.node.SystemTime()
	failed := gap{first: r.at, end: r.upTo, cause: s.causeOf(r.err)}
	if nodes := s.node.Size(); nodes > 1 {
		failed.end = min(failed.end, wall-unit.Millis(nodes)*failoverStep)
	}
	if failed.first < failed.end {
		r.amend(sparesReserve, func(stored *settings.Schedule) {
			stored.Skips = r.began.withSkipped(r.began.withMissed(stored.Skips, r.at, wall), failed, wall)
		})
	}
}

func (s *Scheduler) causeOf(err error) wire.SkipCause {
	if errors.Is(err, errRunTimeout) {
		return wire.SkipCopies
	}
	return s.node.CauseOf(err)
}

// warnOfDeadJob logs once for each dead job that it stops the schedule, because that does not end by itself.
func (r *run) warnOfDeadJob(result error) {
	holder := r.earlierHolder(result, r.s.node.SystemTime())
	if holder == nil || !holder.Dead {
		return
	}
	if last := r.began.Skips; last.Cause != wire.SkipDeadJob || last.Job != holder.ID {
		r.s.warnings.Say(slog.LevelWarn, admission.Known(r.began.Name), "a schedule skips its runs, because a dead job has its UNIQUE key; "+
			"retry that job with KICKJOB, or delete it", "schedule", r.began.Name, "job", holder.ID.String())
	}
}

// gap is a row of skipped runs.
type gap struct {
	first unit.Millis // the time of a run
	end   unit.Millis // runs from this time on do not belong to it
	cause wire.SkipCause
	job   jobid.ID
}

// withMissed adds the runs that the plan has left out between the last run and the next one.
func (st *state) withMissed(skips wire.Skips, next, wall unit.Millis) wire.Skips {
	return st.withSkipped(skips, gap{first: st.after(st.Ran, st.Ran), end: min(next, wall), cause: wire.SkipMissed}, wall)
}

// skipsOf returns the skipped runs of a schedule, including the missed ones that are not stored yet.
func (s *Scheduler) skipsOf(name string, wall unit.Millis) wire.Skips {
	st, ok := s.stateOf(name)
	if !ok {
		return wire.Skips{}
	}
	return st.withMissed(st.Skips, st.next, wall)
}

// withSkipped adds those runs of a gap that are not counted yet.
func (st *state) withSkipped(skips wire.Skips, g gap, wall unit.Millis) wire.Skips {
	if clockWasSetBack := skips.At > wall; g.first <= skips.At && !clockWasSetBack {
		g.first = st.after(g.first, skips.At)
	}
	if g.first >= g.end {
		return skips
	}
	last := unit.Millis(st.times.Last(time.UnixMilli(int64(g.first)), time.UnixMilli(int64(g.end-1))).UnixMilli())
	count := min(int64(skips.Count)+st.countRuns(g.first, last), math.MaxUint32)
	return wire.Skips{Count: uint32(count), Cause: g.cause, At: last, Job: g.job}
}

// countRuns returns the number of runs from first to last, including both.
func (st *state) countRuns(first, last unit.Millis) int64 {
	intervals := int64(0)
	at := first
	for ; at < last && intervals < countedExactly; intervals++ {
		at = st.after(at, at)
	}
	if at < last {
		intervals = intervals * int64(last-first) / int64(at-first)
	}
	return intervals + 1
}

// SkipReason explains the cause of a skipped run, and says what to do.
func SkipReason(cause wire.SkipCause) string {
	switch cause {
	case wire.SkipUnique:
		return "an earlier job still had the UNIQUE key, because it was unfinished or FOR kept the key"
	case wire.SkipDeadJob:
		return "a dead job had the UNIQUE key; runs are skipped until you retry it with KICKJOB or delete it"
	case wire.SkipMaxLen:
		return "the queue had MAXLEN jobs; check its workers"
	case wire.SkipQuota:
		return "the queue had used up a quota; finish or delete jobs, including dead ones, or raise the quota with QSET"
	case wire.SkipPause:
		return "the queue was paused in input; PAUSE with NONE resumes it"
	case wire.SkipMemory:
		return "the nodes were out of memory; INFO memory says what uses it"
	case wire.SkipDisk:
		return "the disk of the append-only file was full or too slow"
	case wire.SkipCopies:
		return "too few nodes took a copy of the job; check that they are up, have memory and have not paused the queue"
	case wire.SkipSettings:
		return "the settings of the queue refused the job; compare its options with QGET"
	case wire.SkipMissed:
		return "no node was able to run at that time, or the clock was set forward"
	}
	return "the job could not be added; the log of the nodes has the error"
}
