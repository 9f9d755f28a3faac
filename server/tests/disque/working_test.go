//go:build integration

package disque

import (
	"testing"
	"time"
)

// TestUnit11Working checks that WORKING delays the next delivery.
func TestUnit11Working(t *testing.T) {
	u := startUnit(t)
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "123")
	u.must(j, u.do(0, "WORKING", j.id) == int64(123), "WORKING to return RETRY")
	u.do(0, "ACKJOB", j.id)

	j = u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "3")
	u.receive(0, j)
	for range 10 {
		u.do(0, "WORKING", j.id)
		u.always(time.Second, j, "the job is not queued", func() bool { return len(u.nodesWith(j, "queued")) == 0 })
	}
}

// TestUnit12Counters checks that NACK queues a job again, and that failed deliveries are counted.
func TestUnit12Counters(t *testing.T) {
	u := startUnit(t)
	u.testParallel(map[string]func(*unit){
		"NACK": func(u *unit) {
			j := addAndFetch(u)
			u.do(0, "NACK", j.id)
			u.eventually(j, "the job is queued", func() bool { return u.copies(j, "queued") > 0 })
			nacks := u.counters(j)[4]
			u.must(j, nacks.(int64) > 0, "nacks to be counted, not %d", nacks)
		},
		"timeout": func(u *unit) {
			j := addAndFetch(u)
			u.eventually(j, "the job is queued", func() bool { return u.copies(j, "queued") > 0 })
			deliveries := u.counters(j)[6]
			u.must(j, deliveries.(int64) > 0, "additional deliveries to be counted, not %d", deliveries)
		},
	})
}

// addAndFetch adds a job and fetches it.
func addAndFetch(u *unit) job {
	u.t.Helper()
	j := u.addHere(0, u.queue(), "myjob", 5000, "REPLICATE", "3", "RETRY", "3")
	u.receive(0, j)
	u.must(j, len(u.nodesWith(j, "queued")) == 0, "the job not to be queued")
	return j
}

// counters fetches a job with WITHCOUNTERS.
func (u *unit) counters(j job) []any {
	u.t.Helper()
	got := u.get(0, j.queue, "WITHCOUNTERS")
	u.must(j, len(got) == 7 && got[1] == j.id, "the job with counters, not %q", got)
	return got
}
