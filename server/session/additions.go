package session

import (
	"errors"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/session/forecast"
	"github.com/disqo/disqo/server/session/route"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unique"
)

// An EXEC cannot be undone, so its additions are admitted together, before its first command:
//
//   - They count by their net growth, which a forecast finds out.
//   - If one is refused, no command runs that adds or removes jobs.
//   - Once they are admitted, nothing refuses them. The transaction lock keeps the queues as they are, and an ADDJOB outside of it
//     skips its own checks. A job that gets too few copies stays.
//
// If the EXEC removes nothing, each ADDJOB stands for itself. With "compatibility 0.4" it always does, and a refusal
// stops only list commands.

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
	keyOwners map[unique.Name]jobid.ID // see admitDuplicates
	class     admission.Class
	admitted  bool  // the additions need not ask again
	err       error // why no further job is added or removed
}

// note is called for each command of the transaction.
func (a *additions) note(cmd *Command) {
	a.creates = a.creates || cmd.IsAddJob || cmd.Lists.Adds()
	if cmd.Forecast.Removes {
		a.removes, a.ends = true, a.ends || !isDeletion(cmd)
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
func (s *Session) includeJobs(t *transaction, span *listSpan) {
	if s.Config.Get().Like04() {
		return
	}
	a := &s.atomic.additions
	contested, fits, namesJobs := len(span.targets) > 0, !s.deletesInCluster(t), false
	for cmd, args := range s.commandsOf(t) {
		switch {
		case cmd.IsAddJob:
			a.queues, a.jobMemory = append(a.queues, args[1]), a.jobMemory+store.ElementCost(len(args[2]))
			contested = contested || hasOption(args, "MAXLEN") || s.Node.Rules.Book().For(args[1]).LimitsAdditions()
		case cmd.Name == "ackjob", cmd.Name == "fastack", cmd.Name == "deljob":
			_, scope := arg.CutScope(args)
			fits, namesJobs = fits && scope != arg.ScopeCluster, true
		case cmd.Lists == route.NoLists && cmd.Name != "select" && cmd.Name != "publish":
			fits = false
		}
	}
	if contested && fits {
		span.first, span.last, span.wide = 0, t.n-1, span.wide || namesJobs
	}
}

// admitExec decides about the additions of a transaction. It needs the transaction lock. It returns an error if the node has no
// memory for the elements, which aborts the EXEC as in Redis. Other refusals go to span.err.
func (s *Session) admitExec(t *transaction, span *listSpan, relaxed bool) error {
	a, growth := &s.atomic.additions, span.growth.Memory+s.atomic.additions.jobMemory
	if span.growth.Memory > 0 {
		if err := s.admitPush(a.takes); err != nil {
			return err
		}
	}
	if !relaxed || span.hasRules || len(a.queues) > 0 {
		a.forecast = s.forecastFrom(t, 0)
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
	}
	a.admitted = a.removes || a.class == admission.FollowUp
	protects := a.removes && !a.opaque
	if span.first == 0 || protects {
		span.err = s.checkTargets(span, a.forecast)
	}
	if span.err == nil && len(a.queues) > 0 {
		span.err = s.admitJobs(span, growth)
	}
	return nil
}

// admitDuplicates is called after admitExec has set span.err. An ADDJOB adds nothing if its key is taken, which only other nodes may
// know. So it asks them, without the transaction lock, and decides again.
func (s *Session) admitDuplicates(t *transaction, span *listSpan, relaxed bool) error {
	a, refusal := &s.atomic.additions, span.err
	if a.forecast == nil || s.Node.Peers.Size() == 1 {
		return nil
	}
	keys := a.forecast.FreeKeys()
	if len(keys) == 0 {
		return nil
	}
	s.endTxLock()
	a.keyOwners = s.Node.Lookups.FindKeyOwners(keys)
	s.lockSpan(span)
	if span.err != nil || len(a.keyOwners) == 0 {
		span.err = refusal
		return nil
	}
	a.class = admission.New
	return s.admitExec(t, span, relaxed)
}

// forecastFrom makes the dry run of a transaction from the command with a number on.
func (s *Session) forecastFrom(t *transaction, first int) *forecast.Forecast {
	f := &forecast.Forecast{Node: s.Node, Config: s.Config.Get(), ByConsumer: s.Access.User().MayConsume()}
	f.Elsewhere = func(id *jobid.ID) bool { return len(s.atomic.found[*id].Queues) > 0 }
	f.KeyOwners = s.atomic.additions.keyOwners
	withJobs := first == 0 && len(s.atomic.additions.queues) > 0
	for cmd, args := range s.commandsOf(t.from(first)) {
		if standsAlone := cmd.IsAddJob && !withJobs; cmd.Forecast.Follow != nil && !standsAlone {
			cmd.Forecast.Follow(f, args)
		}
	}
	return f
}

// checkTargets returns why a queue, the disk or the other nodes cannot take the additions. f may be nil.
func (s *Session) checkTargets(span *listSpan, f *forecast.Forecast) error {
	a := &s.atomic.additions
	err := s.reserveAOF(span.growth.AOFBytes, a.class)
	for i := 0; i < len(span.targets) && err == nil; i++ {
		err = arg.CheckQueueName(span.targets[i], s.Config.Get())
		if err == nil && i == 0 && span.growth.Memory > 0 {
			err = s.Node.Queues.CheckCopies(span.targets[i], a.class == admission.FollowUp)
		}
		if err == nil {
			err = s.Node.Queues.PreparePush(span.targets[i], store.Load{})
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
	var rule *store.RuleError
	return errors.As(err, &rule) && rule.Full
}

// admitJobs returns why the memory, the disk or the other nodes cannot take the jobs of the ADDJOBs.
func (s *Session) admitJobs(span *listSpan, growth int64) error {
	a, bytes, onDisk := &s.atomic.additions, span.growth.AOFBytes, admission.FollowUp
	quota := &s.Node.Shards.QueueQuota
	for _, job := range a.forecast.Jobs() {
		spec := *job.Spec
		spec.Replaces = a.class == admission.FollowUp && s.Node.Admission.Check(spec.Queue, growth, a.class) == admission.None
		err := s.Node.Queues.CheckAdd(spec, job.Async, max(1, growth))
		if nearMaxQueues := quota.Taken()+int64(len(a.queues)) > quota.Max(); err == nil && nearMaxQueues {
			err = s.Node.Queues.PreparePush(spec.Queue, store.Load{}) // it creates the queue
		}
		if err != nil {
			return err
		}
		bytes, onDisk = bytes+spec.PutSize()+aof.RecordOverhead+shards.ChangeSize, min(onDisk, admission.ClassOf(&spec))
	}
	return s.reserveAOF(bytes, onDisk)
}

func (s *Session) reserveAOF(bytes int, class admission.Class) error {
	return s.Node.Admission.CountDisk(s.Node.Shards.Reserve(shards.Reservation{Bytes: min(bytes, shards.AtomicAOFBytes), Class: class.OnDisk()}))
}

// exemptJob exempts the job of an ADDJOB from the checks that its EXEC has made. It reports whether the job must stay even with too few copies.
func (s *Session) exemptJob(spec *store.Spec) (keeps bool) {
	a := &s.atomic.additions
	if len(a.queues) > 0 {
		spec.Replaces = true
		if a.forecast.Counts(spec.Queue) {
			spec.SkipQuotas()
		}
	}
	if s.atomic.deletions.guarded { // they wait for the copies
		return a.ends
	}
	return a.removes
}

// refusalOf returns why a command of an EXEC must not run after a refused addition, or nil.
func (s *Session) refusalOf(cmd *Command) error {
	a := &s.atomic.additions
	switch {
	case a.err == nil:
		return nil
	case len(a.queues) == 0 && s.Config.Get().Like04(): // a CONFIG SET meanwhile must not split what was refused together
		return nil
	case cmd.Forecast.Removes:
		return errAdditionRefused
	case cmd.IsAddJob && len(a.queues) > 0:
		return a.err
	}
	return nil
}
