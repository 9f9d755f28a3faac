// Package verdict decides whether another node is alive, silent, gone or removed. Takeover, election, repair, readiness and Sentinel
// all go by its result.
//
// Each node turns its own [Evidence] about a peer into a contact, and reports that to the others. [Judge] combines the contacts:
//
//   - Without the majority rule, the best one counts. A node that anybody reaches is alive.
//   - Under the majority rule, a node is absent or gone only if a majority says so.
//
// The package has no I/O, no clock and no lock. Times are in milliseconds.
package verdict

import (
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// Verdict is what a node believes about another one.
type Verdict uint8

// The verdicts. Silent has two stages, and users see one name for both.
const (
	Removed Verdict = iota // it is no member
	Alive                  // a link, gossip or a peer reaches it
	Silent                 // nobody does at the moment
	Absent                 // silent for AbsentAfter: it loses the lead, and its jobs with a short RETRY
	Gone                   // silent for the node timeout, or its process has ended: it loses all its jobs
)

// String returns the name that INFO shows.
func (v Verdict) String() string {
	return [...]string{"removed", "alive", "silent", "silent", "gone"}[v]
}

// Report is the contact that a witness has with a node.
type Report struct {
	Witness nodeset.ID
	Contact wire.Contact
}

// Case is what a node knows about a member.
type Case struct {
	Last    Verdict
	Own     wire.Contact
	Reports []Report // of the other peers whose links work

	// IsMajority reports whether this node and some peers are a majority. It is nil without the majority rule.
	IsMajority func(peers []nodeset.ID) bool
}

var ofContact = [...]Verdict{
	wire.ContactLinked: Alive, wire.ContactHeard: Alive, wire.ContactQuiet: Silent, wire.ContactAbsent: Absent, wire.ContactLost: Gone,
}

// Judge returns the verdict on a member.
func Judge(c Case) Verdict {
	best := c.Own
	if planted.Is(planted.LoneVerdict) {
		return ofContact[best]
	}
	for _, r := range c.Reports {
		best = min(best, r.Contact)
	}
	switch v := ofContact[best]; {
	case c.IsMajority != nil:
		return max(min(v, Silent), c.agreed())
	case v == Alive:
		return Alive
	default: // a witness that has just started or stalled has not waited for long yet, which is no sign of life
		return max(v, c.Last)
	}
}

// agreed returns Gone or Absent if a majority that includes this node says so, and otherwise Alive.
func (c *Case) agreed() Verdict {
	for contact := c.Own; contact >= wire.ContactAbsent; contact-- {
		var agree []nodeset.ID
		for _, r := range c.Reports {
			if r.Contact >= contact {
				agree = append(agree, r.Witness)
			}
		}
		if c.IsMajority(agree) {
			return ofContact[contact]
		}
	}
	return Alive
}
