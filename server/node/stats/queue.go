package stats

import "github.com/disqo/disqo/store"

// Queue has the statistics of a queue: those of one node, or the totals of a cluster. A queue that does not exist has the
// zero value.
type Queue struct {
	Queued, Active, Delayed, Dead int64 // jobs. Active ones are those that consumers have
	Consumers                     int64 // that wait for jobs
	Oldest                        int64 // when the oldest queued job was created, Unix milliseconds; 0: there is none
	In, Out                       int64 // jobs that came and left since the queue was created. Of one node, Out may be negative
	InRate, OutRate               int64 // the same per second

	Expired           int64 // jobs that have expired unfinished since the queue was created
	Copies, CopyBytes int64 // unfinished jobs and their bodies, each as often as nodes hold it; only with a quota
	Groups            int64 // with jobs, if the settings tell them apart
	Obstacle          int64 // a store.Obstacle: why the queued jobs wait

	Retrying             int64 // those of the delayed jobs that have failed before
	Done, Failed         int64 // deliveries since the queue was created
	DoneRate, FailedRate int64 // the same per second
	Recent               Recent

	Sorted int64 // above 0 if it is a sorted set
	Memory int64 // bytes, including all copies. Nodes of version 0.4 neither report nor add it
}

// How many numbers a Queue has in a message.
const (
	numFields   = 26
	basicFields = 25 // those that all versions have
)

// Jobs returns the number of unfinished jobs.
func (q *Queue) Jobs() int64 { return q.Queued + q.Active + q.Delayed + q.Dead }

// WaitsFor returns the name of the obstacle.
func (q *Queue) WaitsFor() string { return store.Obstacle(min(max(0, q.Obstacle), 255)).String() }

// fields returns the numbers in the order in which messages have them.
func (q *Queue) fields() [numFields]*int64 {
	return [...]*int64{
		&q.Queued, &q.Active, &q.Delayed, &q.Dead, &q.Consumers, &q.Oldest, &q.In, &q.Out, &q.InRate, &q.OutRate,
		&q.Expired, &q.Copies, &q.CopyBytes, &q.Groups, &q.Obstacle,
		&q.Retrying, &q.Done, &q.Failed, &q.DoneRate, &q.FailedRate, &q.Recent.Done, &q.Recent.Failed, &q.Recent.At, &q.Recent.FailingSince,
		&q.Sorted, &q.Memory,
	}
}

// Add adds the statistics of another node or queue.
func (q *Queue) Add(o Queue) {
	oldest, recent := earlier(q.Oldest, o.Oldest), q.Recent.plus(o.Recent)
	groups, obstacle, from := max(q.Groups, o.Groups), max(q.Obstacle, o.Obstacle), o.fields() // the leader knows best
	for i, n := range q.fields() {
		*n += *from[i]
	}
	q.Oldest, q.Groups, q.Obstacle, q.Recent = oldest, groups, obstacle, recent
}

// queueOf returns the statistics of a queue of this node, without rates. A job that another node handed over is not
// counted again.
func queueOf(st *store.QueueStat) Queue {
	jobs, events := &st.Counts.Jobs, &st.Counts.Events
	q := Queue{
		Queued: int64(jobs[store.ClassQueued] + st.Inherited.Queued), Active: int64(st.Leased + st.Inherited.Leased),
		Delayed: int64(jobs[store.ClassDelayed] + st.Inherited.Delayed), Dead: int64(st.DeadHere),
		Consumers: int64(st.Blocked), Oldest: st.Oldest / 1e6,
		In: int64(events[store.EventQueued] - st.Imported), Out: int64(events[store.EventLeft] - st.Imported),
		Expired: int64(events[store.EventExpired]), Groups: int64(st.Groups), Obstacle: int64(st.Obstacle),
		Retrying: int64(st.Retrying + st.Inherited.Retrying), Done: int64(events[store.EventDone]), Failed: int64(events[store.EventFailed]),
		Memory: st.Memory,
	}
	if st.Sorted {
		q.Sorted = 1
	}
	if st.HasQuota {
		q.Copies, q.CopyBytes = st.Held.Jobs, st.Held.Bytes
	}
	return q
}

// setRates sets the rates. was has the statistics from ago milliseconds earlier.
func (q *Queue) setRates(was *Queue, ago int64) {
	if ago > 0 && q.In >= was.In { // else the queue is a new one
		rate := func(n int64) int64 { return (n*1000 + ago/2) / ago }
		q.InRate, q.OutRate = rate(q.In-was.In), rate(q.Out-was.Out)
		q.DoneRate, q.FailedRate = rate(max(0, q.Done-was.Done)), rate(max(0, q.Failed-was.Failed))
	}
}

// atLeastZero returns the statistics without negative counts. A job that changes its node may be counted in part.
func (q Queue) atLeastZero() Queue {
	q.In, q.Out, q.OutRate = max(0, q.In), max(0, q.Out), max(0, q.OutRate)
	return q
}
