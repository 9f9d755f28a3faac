package session

import (
	"errors"
	"slices"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session/forecast"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
)

// An EXEC cannot be undone, so its additions are admitted together, before its first command:
//
//   - They count by their net growth, which a forecast finds out.
//   - If one is refused, no command runs that adds or removes jobs.
//   - Once they are admitted, nothing refuses them. The transaction lock keeps the queues as they are, and an ADDJOB outside of it
//     skips its own checks. A job that gets too few copies stays.
//
// If the EXEC removes nothing, each ADDJOB stands for itself.

// additions is what an EXEC adds, and what was decided about that. It is zero outside an EXEC.
type additions struct {
	creates    bool     // a command may add new jobs
	removes    bool     // a command may end jobs
	ends       bool     // such a command is no deletion; see deletions.go
	takes      bool     // see forecast.Step.TakesJobs
	opaque     bool     // an addition follows a command that a forecast cannot follow
	seenOpaque bool     // there is such a command so far
	queues     [][]byte // the full names of the queues of the ADDJOBs that are admitted with the EXEC
	jobMemory  int64    // what their jobs need

	forecast  *forecast.Forecast       // nil if none was needed
	keyedJobs map[unique.Name]jobid.ID // see execution.admitDuplicates
	class     admission.Class
	admitted  bool  // the additions need not ask again
	err       error // why no further job is added or removed
}

// note is called for each command of the transaction.
func (a *additions) note(cmd *Command) {
	a.creates = a.creates || cmd.IsAddJob || cmd.Lists.Adds()
	if cmd.Forecast.Removes {
		a.removes = true
		a.ends = a.ends || !isDeletion(cmd)
		a.takes = a.takes || cmd.Forecast.TakesJobs()
	}
	if a.seenOpaque && addsJobs(cmd) {
		a.opaque = true
	}
	a.seenOpaque = a.seenOpaque || cmd.Forecast.Opaque
}

// admitPush refuses the push or ZADD of a transaction while the node is above maxmemory, as Redis does both in MULTI and at EXEC.
// If the push may pass on a job, the net growth decides instead.
func (s *Session) admitPush(passesOn bool) error {
	if passesOn || s.Node.Shards.StaysAmple(0) {
		return nil
	}
	servesLists := s.Node.Peers.Standalone() || s.Node.Leader.Leads()
	if used, limit := s.Node.Shards.Memory(); !servesLists || used <= limit {
		return nil
	}
	return s.Node.Admission.Admit(nil, 0, admission.Control)
}

// includeJobs finds the ADDJOBs of a transaction that removes something. If other clients could take the room that its additions need,
// it extends the span over all commands, unless one of them cannot keep its place there.
func (e *execution) includeJobs(t *transaction, span *listSpan) {
	s := e.s
	a := &e.additions
	contested := len(span.targets) > 0
	fits := !s.deletesInCluster(t)
	namesJobs := false
	for cmd, args := range s.commandsOf(t) {
		switch {
		case cmd.IsAddJob:
			a.queues = append(a.queues, args[1])
			a.jobMemory = a.jobMemory + store.ElementCost(len(args[2]))
			contested = contested || hasOption(args, "MAXLEN") || s.Node.Rules.Book().For(args[1]).LimitsAdditions()
		case cmd.Name == "ackjob", cmd.Name == "fastack", cmd.Name == "deljob":
			_, scope := arg.CutScope(args)
			fits = fits && scope != arg.ScopeCluster
			namesJobs = true
		case cmd.Lists == route.NoLists && cmd.Name != "select" && cmd.Name != "publish":
			fits = false
		}
	}
	if contested && fits {
		span.first = 0
		span.last = t.n - 1
		span.wide = span.wide || namesJobs
	}
}

// admit decides about the additions of a transaction. It needs the transaction lock. It returns an error if the node has no
// memory for the elements, which aborts the EXEC as in Redis. Other refusals go to span.err.
func (e *execution) admit(t *transaction, span *listSpan, relaxed bool) error {
	s := e.s
	a := &e.additions
	growth := span.growth.Memory + e.additions.jobMemory
	if span.growth.Memory > 0 {
		if err := s.admitPush(a.takes); err != nil {
			return err
		}
	}
	if !relaxed || span.hasRules || len(a.queues) > 0 {
		a.forecast = e.forecastFrom(t, 0)
	}
	if !relaxed {
		growth = a.forecast.Growth()
		if growth <= 0 || a.forecast.IsRetry() {
			a.class = admission.FollowUp
		}
		for _, list := range span.targets {
			if err := s.Node.Admission.Admit(list, growth, a.class); err != nil {
				return err
			}
		}
		if err := e.admitLeftovers(span); err != nil {
			return err
		}
	}
	a.admitted = a.removes || a.class == admission.FollowUp
	protects := a.removes && !a.opaque
	if span.first == 0 || protects {
		span.err = e.checkTargets(span, a.forecast)
	}
	if span.err == nil && len(a.queues) > 0 {
		span.err = e.admitJobs(span, growth)
	}
	return nil
}

// admitLeftovers returns why the nodes have no memory for the old entries of the jobs that the forecast has seen moved or replaced.
func (e *execution) admitLeftovers(span *listSpan) error {
	gate := &e.s.Node.Admission
	if !gate.KeepsLeftovers() {
		return nil
	}
	bytes := e.additions.forecast.Leftovers()
	for _, queue := range slices.CompactFunc(slices.Concat(span.targets, e.additions.queues), slices.Equal) {
		if err := gate.AdmitLeftovers(queue, bytes, admission.FollowUp); err != nil {
			return err
		}
	}
	return nil
}

// admitDuplicates is called after execution.admit has set span.err. An ADDJOB adds nothing if its key is taken, which only other nodes may
// know. So it asks them, without the transaction lock, and decides again.
func (e *execution) admitDuplicates(t *transaction, span *listSpan, relaxed bool) error {
	s := e.s
	a := &e.additions
	refusal := span.err
	if a.forecast == nil || s.Node.Peers.Size() == 1 {
		return nil
	}
	keys := a.forecast.FreeKeys()
	if len(keys) == 0 {
		return nil
	}
	s.atomic.end()
	a.keyedJobs = s.Node.Lookups.FindKeyedJobs(keys)
	e.lockSpan(span)
	if span.err != nil || len(a.keyedJobs) == 0 {
		span.err = refusal
		return nil
	}
	a.class = admission.New
	return e.admit(t, span, relaxed)
}

// forecastFrom makes the dry run of a transaction from the command with a number on.
func (e *execution) forecastFrom(t *transaction, first int) *forecast.Forecast {
	s := e.s
	f := &forecast.Forecast{Node: s.Node, Config: s.Config.Get(), ByConsumer: s.Access.User().MayConsume()}
	f.Elsewhere = func(id *jobid.ID) bool { return len(e.found[*id].Queues) > 0 }
	f.KeyedJobs = e.additions.keyedJobs
	withJobs := first == 0 && len(e.additions.queues) > 0
	for cmd, args := range s.commandsOf(t.from(first)) {
		if standsAlone := cmd.IsAddJob && !withJobs; cmd.Forecast.Follow != nil && !standsAlone {
			cmd.Forecast.Follow(f, args)
		}
	}
	return f
}

// checkTargets returns why a queue, the disk or the other nodes cannot take the additions. f may be nil.
func (e *execution) checkTargets(span *listSpan, f *forecast.Forecast) error {
	s := e.s
	a := &e.additions
	err := e.reserveAOF(span.growth.AOFBytes, a.class)
	for i := 0; i < len(span.targets) && err == nil; i++ {
		err = arg.CheckQueueName(span.targets[i], s.Config.Get())
		if err == nil && i == 0 && span.growth.Memory > 0 {
			err = s.Node.Queues.CheckCopies(span.targets[i], a.class == admission.FollowUp)
		}
		if err == nil {
			err = s.Node.Queues.PreparePush(span.targets[i], model.Load{})
		}
	}
	for i := 0; i < len(span.sets) && err == nil; i++ {
		err = s.Node.Queues.PrepareMembers(span.sets[i])
	}
	if err != nil || f == nil {
		return err
	}
	if a.removes || exceedsQuota(f.Refusal()) {
		return f.Refusal()
	}
	return nil // nothing can be lost, so the commands before the refused one run
}

func exceedsQuota(err error) bool {
	var rule *model.RuleError
	return errors.As(err, &rule) && rule.Full
}

// admitJobs returns why the memory, the disk or the other nodes cannot take the jobs of the ADDJOBs.
func (e *execution) admitJobs(span *listSpan, growth int64) error {
	s := e.s
	a := &e.additions
	bytes := span.growth.AOFBytes
	onDisk := admission.FollowUp
	quota := &s.Node.Shards.QueueQuota
	for _, job := range a.forecast.Jobs() {
		spec := *job.Spec
		spec.Replaces = a.class == admission.FollowUp && s.Node.Admission.Check(spec.Queue, growth, a.class) == admission.None
		err := s.Node.Queues.CheckAdd(spec, job.Async, max(1, growth))
		if nearMaxQueues := quota.Taken()+int64(len(a.queues)) > quota.Max(); err == nil && nearMaxQueues {
			err = s.Node.Queues.PreparePush(spec.Queue, model.Load{}) // it creates the queue
		}
		if err != nil {
			return err
		}
		bytes = bytes + spec.PutSize() + aof.RecordOverhead + shards.ChangeSize
		onDisk = min(onDisk, admission.ClassOf(&spec))
	}
	return e.reserveAOF(bytes, onDisk)
}

func (e *execution) reserveAOF(bytes int, class admission.Class) error {
	s := e.s
	return s.Node.Admission.CountDisk(s.Node.Shards.Reserve(shards.Reservation{Bytes: min(bytes, shards.AtomicAOFBytes), Class: class.OnDisk()}))
}

// exemptJob exempts the job of an ADDJOB from the checks that its EXEC has made. It reports whether the job must stay even with too few copies.
func (e *execution) exemptJob(spec *model.Spec) (keeps bool) {
	a := &e.additions
	if len(a.queues) > 0 {
		spec.Replaces = true
		if a.forecast.Counts(spec.Queue) {
			spec.SkipQuotas()
		}
	}
	if e.deletions.guarded { // they wait for the copies
		return a.ends
	}
	return a.removes
}

// refusalOf returns why a command of an EXEC must not run after a refused addition, or nil.
func (e *execution) refusalOf(cmd *Command) error {
	a := &e.additions
	switch {
	case a.err == nil:
		return nil
	case cmd.Forecast.Removes:
		return errAdditionRefused
	case cmd.IsAddJob && len(a.queues) > 0:
		return a.err
	}
	return nil
}

// hasAdmitted reports whether the additions of the current command were admitted with its EXEC.
func (e *execution) hasAdmitted() bool { return e.additions.admitted }
