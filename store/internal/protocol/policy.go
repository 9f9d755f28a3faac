package protocol

import (
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
)

// The node's model.Policy is read only when a job fails or expires, so other jobs pay nothing for it. What it does to a job is stored
// and sent like the result of BACKOFF or ONEXPIRE dead, which older versions understand too.

func (s *Shard) policy() model.Policy {
	if s.Limits().Policy == nil {
		return model.Policy{}
	}
	return s.Limits().Policy()
}

// followsPolicy reports whether a job is from ADDJOB, and no framework manages its retries and expiry.
func (s *Shard) followsPolicy(h uint32, j *table.Slot) bool {
	if !s.KindOf(h, j).IsPlain() {
		return false
	}
	// An acknowledged job may have lost its body, and it is safe to keep an acknowledgement for longer.
	return j.State() == table.StateAcked || !jobkind.OfFramework(s.JobQueue(j).Name(), s.BodyOf(j))
}

// keepsExpired reports whether a job becomes a dead one when its TTL ends. r has the rules of its queue, or is nil.
func (s *Shard) keepsExpired(h uint32, j *table.Slot, r *model.Rules) bool {
	if r != nil && (r.KeepsExpired || r.DropsExpired) {
		return r.KeepsExpired
	}
	return s.policy().KeepsExpired && s.followsPolicy(h, j)
}

// applyDefaultBackoff gives the policy's back-off to a failing job that has none. Call it before the failure is counted.
func (s *Shard) applyDefaultBackoff(h uint32, j *table.Slot) {
	p, a := s.policy(), s.Attributes(h)
	if p.BackoffFirst == 0 || j.Retry() == 0 || a.HasBackoff() {
		return
	}
	if reservedFromTube := s.HistoryOf(h).Consumer != 0; reservedFromTube || !s.followsPolicy(h, j) {
		return
	}
	if r := s.JobQueue(j).Rules(); r != nil && r.Defaults.BackoffFirst > 0 { // the job is older than that QSET
		p.BackoffFirst, p.BackoffMax = r.Defaults.BackoffFirst, r.Defaults.BackoffMax
	}
	if a == nil {
		uncounted := s.hasUncountedDelivery(h, j)
		a = s.AddAttributes(h)
		a.RaiseTries(j.Counts().Nacks) // of the earlier failures, only these are known
		if uncounted {
			a.BeginTry()
		}
	}
	a.AdoptBackoff(p.BackoffFirst, p.BackoffMax)
}

// hasUncountedDelivery is Attributes.Uncounted for any job. Without attributes, each known lease is such a delivery.
func (s *Shard) hasUncountedDelivery(h uint32, j *table.Slot) bool {
	if a := s.Attributes(h); a != nil {
		return a.Uncounted()
	}
	c := s.Copies(h)
	leasedElsewhere := j.State() == table.CopyLeased && c != nil && !c.Is(table.FlagUnclaimed)
	return j.State() == table.StateLeased || leasedElsewhere
}

// attributesWhenDue returns the attributes of a job whose wait has ended, or nil. If that was a lease, they have the default back-off.
func (s *Shard) attributesWhenDue(h uint32, j *table.Slot) *table.Attributes {
	if s.hasUncountedDelivery(h, j) {
		s.applyDefaultBackoff(h, j)
	}
	return s.Attributes(h)
}
