package torture

import "sync"

// What the Checker knows about a job, as bits.
const (
	once      uint8 = 1 << iota // RETRY 0: it can be delivered at most once
	added                       // ADDJOB returned an id
	refused                     // ADDJOB returned an error
	delivered                   // a GETJOB returned it
	acking                      // an ACKJOB was sent and has no reply yet
	unsure                      // an ACKJOB was sent and had no reply when the broker died
	again                       // more than one ACKJOB was sent
	acked                       // an ACKJOB has a reply
)

// Checker finds lost and duplicate jobs in a torture test. Clients report to it what they send and what the broker
// replies. It finds these faults:
//
//   - lost: ADDJOB returned an id, no ACKJOB was sent, and the job never comes;
//     or the broker does not know a job that it delivered;
//   - undone: a job is delivered to a GETJOB that was sent after the reply to
//     the job's ACKJOB;
//   - unexpected: a job comes that was never sent or was refused, or that has
//     another id or body;
//   - twice: an at-most-once job is delivered twice.
//
// If the broker dies before it replies, the Checker accepts both outcomes: the ADDJOB or ACKJOB took effect or not, and
// the GETJOB took at-most-once jobs or not.
//
// Clients must report each request before they send it, and each reply after they read it. The Checker keeps five bytes
// for each job, and the id of each due job. It is safe for concurrent use. Start with Send, Added, Delivered and Acked.
type Checker struct {
	mu          sync.Mutex
	state       []uint8
	ackedAt     []uint32          // by job: the clock at the reply to its first ACKJOB
	due         map[uint64]string // ids of the due jobs: added, and neither acknowledged nor used up (at-most-once jobs that were delivered)
	clock       uint32            // number of GETJOBs sent
	lostReplies []lostReply
	verdict     Verdict
}

// lostReply is a GETJOB that got no reply. Several at the same time can share one.
type lostReply struct {
	sent uint64 // jobs with a lower number were sent before it
	most int    // most at-most-once jobs that it can have taken
}

// NewChecker returns a Checker that knows no jobs.
func NewChecker() *Checker { return &Checker{due: make(map[uint64]string)} }

// Send returns the number of a new job. Call it before sending the ADDJOB.
func (c *Checker) Send(atMostOnce bool) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := uint8(0)
	if atMostOnce {
		s = once
	}
	c.state = append(c.state, s)
	c.ackedAt = append(c.ackedAt, 0)
	return uint64(len(c.state) - 1)
}

// Added reports that the ADDJOB of job n returned an id.
func (c *Checker) Added(n uint64, id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verdict.Added++
	s := c.state[n]
	c.state[n] |= added
	if s&acked == 0 && s&(once|delivered) != once|delivered {
		c.due[n] = id
	}
}

// Refused reports that the ADDJOB of job n returned an error which means that the job was not added.
func (c *Checker) Refused(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verdict.Refused++
	c.state[n] |= refused
	if c.state[n]&delivered != 0 {
		c.verdict.Unexpected.add(n, c.due[n], "was refused, but delivered before")
	}
}

// Asked returns the stamp of a GETJOB. Call it before sending the GETJOB.
func (c *Checker) Asked() uint32 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.clock++
	return c.clock
}

// Abandoned reports that a GETJOB will get no reply. It can have taken up to `most` at-most-once jobs.
func (c *Checker) Abandoned(most int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lostReplies = append(c.lostReplies, lostReply{sent: uint64(len(c.state)), most: most})
}

// Unexpected reports that the broker delivered something that is not a job of this test.
func (c *Checker) Unexpected(id, why string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verdict.Delivered++
	c.verdict.Unexpected.add(0, id, why)
}

// Delivered reports that the GETJOB with this stamp returned job n. It returns false if job n was never sent.
func (c *Checker) Delivered(stamp uint32, n uint64, id string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.verdict.Delivered++
	if n >= uint64(len(c.state)) {
		c.verdict.Unexpected.add(n, id, "was never sent")
		return false
	}
	s := c.state[n]
	if known := c.due[n]; known != "" && known != id {
		c.verdict.Unexpected.add(n, id, "was added as "+known)
	}
	switch {
	case s&refused != 0:
		c.verdict.Unexpected.add(n, id, "was refused")
	case s&once != 0 && s&delivered != 0:
		c.verdict.Twice.add(n, id, "")
	case s&acked != 0 && stamp > c.ackedAt[n]:
		c.verdict.Undone.add(n, id, "")
	}
	if s&delivered != 0 {
		c.verdict.Duplicates++
	}
	c.state[n] = s&^unsure | delivered // the job came again, so the earlier ACKJOB did not take effect
	if s&once != 0 {
		delete(c.due, n)
	}
	return true
}

// Acking reports that an ACKJOB of job n will be sent.
func (c *Checker) Acking(n uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.state[n]&(acking|unsure|acked) != 0 {
		c.state[n] |= again
	}
	c.state[n] |= acking
}

// Acked reports that an ACKJOB of job n got a reply. counted is true if the reply counts the job. If the job was
// acknowledged before, it need not be counted.
func (c *Checker) Acked(n uint64, counted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.state[n]
	if !counted && s&(added|again) == added {
		c.verdict.Lost.add(n, c.due[n], "was delivered, but its first ACKJOB is answered with 0")
	}
	if s&acked == 0 {
		c.verdict.Acked++
		c.ackedAt[n] = c.clock
	}
	c.state[n] = s&^acking | acked
	delete(c.due, n)
}
