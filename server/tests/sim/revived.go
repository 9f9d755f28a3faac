package sim

import "slices"

// This file checks that acknowledged jobs do not come back. When no node knows such a job any more, no later fault may
// revive it, unless a holder loses the end of its log. Messages about the job can still be on their way when the last
// node forgets it, so the job is checked again after some time.

const ackedCheckTime = 10 * second

// watchAcked checks the acknowledged jobs every ackedCheckTime.
func (s *sim) watchAcked() {
	s.clients.checkAcked()
	s.in(ackedCheckTime, s.watchAcked)
}

func (c *clients) checkAcked() {
	s := c.s
	dying := c.ackedJobs[:0]
	for _, j := range c.ackedJobs {
		// Such a node may know more jobs than it shows now.
		hidden := slices.ContainsFunc(j.holders, func(h holder) bool { return !h.p.alive || h.p.frozen || h.p.since > s.now-ackedCheckTime })
		switch {
		case hidden, c.isKnown(j):
			j.unknownSince = 0
		case j.unknownSince == 0:
			j.unknownSince = s.now
		case s.now-j.unknownSince >= 2*ackedCheckTime:
			j.forgottenAt = s.now
			c.forgottenJobs = append(c.forgottenJobs, j)
			continue
		}
		dying = append(dying, j)
	}
	c.ackedJobs = dying
}

// checkRevived is called when a node delivers a job that was forgotten, and for all such jobs in the end.
// It checks that an acknowledged job does not come back.
func (c *clients) checkRevived(j *job, back bool) {
	if c.s.violates("revived", j, back, c.s.faultAtHolder(j, unsyncedLoss, j.forgottenAt)) {
		c.s.fail("revived", j, "%v is back, although it was acknowledged and no node knew it: %s", j, c.s.describeCopies(j))
	}
}

// isKnown reports whether any node knows a job.
func (c *clients) isKnown(j *job) bool {
	return slices.ContainsFunc(j.holders, func(h holder) bool { return h.p.holds(j) })
}
