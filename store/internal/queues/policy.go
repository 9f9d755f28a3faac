package queues

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
	"github.com/disqo/disqo/store/model"
)

// The node's model.Policy is read only when a job fails or expires, so other jobs pay nothing for it. What it does to a job is stored
// and sent like the result of BACKOFF or ONEXPIRE dead, which older versions understand too.

func (s *Registry) policy() model.Policy {
	if s.table.Limits().Policy == nil {
		return model.Policy{}
	}
	return s.table.Limits().Policy()
}

// followsPolicy reports whether a job is from ADDJOB, and no framework manages its retries and expiry.
func (s *Registry) followsPolicy(h jobid.Handle, j *table.Slot) bool {
	if !s.table.KindOf(h, j).IsPlain() {
		return false
	}
	// An acknowledged job may have lost its body, and it is safe to keep an acknowledgement for longer.
	return j.State() == jobstate.Acked || !jobkind.OfFramework(s.JobQueue(j).Name(), s.table.BodyOf(j))
}

// KeepsExpired reports whether a job becomes a dead one when its TTL ends. r has the rules of its queue, or is nil.
func (s *Registry) KeepsExpired(h jobid.Handle, j *table.Slot, r *model.Rules) bool {
	if r != nil && (r.KeepsExpired || r.DropsExpired) {
		return r.KeepsExpired
	}
	return s.policy().KeepsExpired && s.followsPolicy(h, j)
}

// KeepsAsDead reports whether ONEXPIRE dead will apply to a job when its TTL ends, if its state and the settings stay as they are.
func (s *Registry) KeepsAsDead(id *jobid.ID) bool {
	if !s.table.Lives(id) {
		return false
	}
	h := s.table.Handle(id)
	j := s.table.Slot(h)
	return !j.IsSpent() && s.KeepsExpired(h, j, s.JobQueue(j).Rules())
}

// ApplyDefaultBackoff gives the policy's back-off to a failing job that has none. Call it before the failure is counted.
func (s *Registry) ApplyDefaultBackoff(h jobid.Handle, j *table.Slot) {
	p := s.policy()
	a := s.table.Attributes(h)
	if p.BackoffFirst == 0 || j.Retry() == 0 || a.HasBackoff() {
		return
	}
	if reservedFromTube := s.table.HistoryOf(h).Consumer != 0; reservedFromTube || !s.followsPolicy(h, j) {
		return
	}
	if r := s.JobQueue(j).Rules(); r != nil && r.Defaults.BackoffFirst > 0 { // the job is older than that QSET
		p.BackoffFirst = r.Defaults.BackoffFirst
		p.BackoffMax = r.Defaults.BackoffMax
	}
	if a == nil {
		uncounted := s.hasUncountedDelivery(h, j)
		a = s.table.AddAttributes(h)
		a.RaiseTries(j.Counts().Nacks) // of the earlier failures, only these are known
		if uncounted {
			a.BeginTry()
		}
	}
	a.AdoptBackoff(p.BackoffFirst, p.BackoffMax)
}

// hasUncountedDelivery is Attributes.Uncounted for any job. Without attributes, each known lease is such a delivery.
func (s *Registry) hasUncountedDelivery(h jobid.Handle, j *table.Slot) bool {
	if a := s.table.Attributes(h); a != nil {
		return a.Uncounted()
	}
	c := s.table.Copies(h)
	leasedElsewhere := j.State() == jobstate.CopyLeased && c != nil && !c.IsUndelivered()
	return j.State() == jobstate.Leased || leasedElsewhere
}

// AttributesWhenDue returns the attributes of a job whose wait has ended, or nil. If that was a lease, they have the default back-off.
func (s *Registry) AttributesWhenDue(h jobid.Handle, j *table.Slot) *table.Attributes {
	if s.hasUncountedDelivery(h, j) {
		s.ApplyDefaultBackoff(h, j)
	}
	return s.table.Attributes(h)
}
