package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file gives jobs other bodies with NACK and WORKING, and longer TTLs with NACK, and checks that each delivery has the latest body.

// newBody is a body that a node has given a job.
type newBody struct {
	text   string
	at     unit.Millis
	id     jobid.ID // that the command has named
	behind bool     // a separated node had moved the job by then, and given it another id

	by        *proc // that ran the command
	confirmed bool  // its client has a reply that is no error

	concurrent []string // the bodies before it that are as late as it is; see concurrentBodies
}

// drawRevision draws the options BODY and TTL of a NACK for one job. Each body is new, and begins with the number of the job.
func (c *clients) drawRevision(j *job) (words []string) {
	draw := func(k uint64) uint64 { return mix(c.s.o.Seed, uint64(j.number), uint64(j.delivered), k) }
	if draw(90)%4 == 0 {
		words = append(words, "TTL", fmt.Sprint(1+draw(91)%300))
	}
	if draw(92)%3 != 0 {
		words = append(words, "BODY", fmt.Sprintf("%d-retry%d%s", j.number, len(j.requests), strings.Repeat("y", int(draw(93)%uint64(c.s.profile.body)))))
	}
	return words
}

// drawSave draws the option BODY of a WORKING with a token.
func (c *clients) drawSave(j *job) []string {
	draw := mix(c.s.o.Seed, uint64(j.number), uint64(len(j.requests)), 94)
	if draw%4 == 0 {
		return nil
	}
	return []string{"BODY", fmt.Sprintf("%d-step%d%s", j.number, len(j.requests), strings.Repeat("z", int(draw/4%uint64(c.s.profile.body))))}
}

// beginRevision notes the body and the TTL of a command, because the node may deliver the job at once. The caller must call finish
// with the outcome.
func (o observer) beginRevision(j *job, id jobid.ID, c wire.Command) (finish func(changed bool)) {
	bodies := j.newBodies
	ttl := j.renewedTTL
	if c.Body != nil {
		b := newBody{text: string(c.Body), at: o.s.now, id: id, behind: j.movedAt > 0 && id != j.movedTo, by: o.p}
		b.concurrent = o.s.concurrentBodies(j, &b)
		j.newBodies = append(bodies, b)
		o.writeHistory(j, "with the body %.20s", c.Body)
	}
	if c.TTL > 0 {
		j.renewedTTL = max(ttl, o.s.now+unit.Millis(c.TTL)*second)
	}
	return func(changed bool) {
		if !changed {
			j.newBodies = bodies
			j.renewedTTL = ttl
		}
	}
}

// concurrentBodies returns the bodies that no node can tell to be earlier than b, which a job gets now. Only the clocks order commands on
// two sides of a cut link, and the time of each node may be ClockTolerance from the median.
func (s *sim) concurrentBodies(j *job, b *newBody) (texts []string) {
	resolution := min(2*wire.ClockTolerance, s.clockSkew())
	for _, other := range j.newBodies {
		separated := other.by != b.by && s.net.faultOfLink(b.by, other.by, cutLink, s.now) != ""
		if separated && j.bodySentAt(b) <= j.bodySentAt(&other)+resolution {
			texts = append(texts, other.text)
		}
	}
	return texts
}

// bodySentAt returns when a client has sent a body. Its command may run much later, and more than once.
func (j *job) bodySentAt(b *newBody) unit.Millis {
	for _, r := range j.requests {
		if slices.Contains(r.options, b.text) {
			return r.sentAt
		}
	}
	return b.at
}

// hasHad reports whether a job has or had a body.
func (j *job) hasHad(body string) bool {
	return body == j.body || slices.ContainsFunc(j.newBodies, func(b newBody) bool { return b.text == body })
}

// confirmBody is called when a command with these options has succeeded.
func (j *job) confirmBody(options []string) {
	for i := range j.newBodies {
		b := &j.newBodies[i]
		b.confirmed = b.confirmed || slices.Contains(options, b.text)
	}
}

// dueBody returns the latest new body that a delivery with this text must respect, or nil. A command may have had no effect if its node
// crashed and its client got no confirmation.
func (j *job) dueBody(text string) *newBody {
	for i, b := range slices.Backward(j.newBodies) {
		if b.confirmed || b.text == text || b.by.faults.since(nodeDown, b.at) == "" {
			return &j.newBodies[i]
		}
	}
	return nil
}

// checkBody checks that a delivery has the body of the latest command that has changed the job, or of one that is concurrent with it.
func (c *clients) checkBody(j *job, d *delivery, body string) {
	s := c.s
	latest := j.dueBody(body)
	if latest == nil {
		return
	}
	if latest.behind && d.id != latest.id { // like an acknowledgement, a new body concerns only its id and later ones
		return
	}
	// Without a fault, the body arrives before the job, so even news on its way is no exemption.
	disturbed := s.faultAtHolder(j, anyFault|requeuing|restarting, min(j.agreedAt, latest.at)) != ""
	outdated := body != latest.text && !slices.Contains(latest.concurrent, body)
	if s.violates("body", j, outdated, s.mayNotKnow(j, latest.at).when(disturbed), s.mayMissMove(j)) {
		s.failAfterEvent("body", j, "node %d delivers %v with the body %.20s, %d ms after a command has made it %.20s", d.by.num, j, body, s.now-latest.at, latest.text)
	}
}
