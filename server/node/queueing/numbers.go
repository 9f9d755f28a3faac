package queueing

import (
	"runtime"

	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// The methods in this file find jobs by their numbers, or by their places in a queue. They are for the leader, which takes a job over if
// an earlier leader still owns it.

// shardOf returns the shard that has the job with a number, if any has.
func (qs *Queues) shardOf(n jobid.Number) *shards.Shard {
	low, high := n.Hashes()
	for _, sh := range qs.shards.All()[low>>qs.shards.HashShift : high>>qs.shards.HashShift] {
		found := false
		sh.Read(func(s *store.Shard) { found = s.Queues.Status(0, n).Job != nil })
		if found {
			return sh
		}
	}
	return qs.shards.ByHash(high)
}

// Look calls look with the job that has a number, if there is one, under the lock of its shard.
func (qs *Queues) Look(n jobid.Number, look func(model.Status)) {
	qs.shards.ReadSettled(qs.shardOf(n), func(s *store.Shard) {
		if st := s.Queues.Status(qs.clock.Now(), n); st.Job != nil {
			look(st)
		}
	})
}

// Decision says what ChangeIf does to a job.
type Decision struct {
	wire.Command
	SetsPriority  bool // the job first gets the Priority of the command
	OutlastsDelay bool // a NACK extends the TTL if its delay leaves the job no time to run
}

// ChangeIf shows decide the status of a job, and runs the chosen command under the same lock if decide returns true. It reports
// whether the job has changed.
func (qs *Queues) ChangeIf(n jobid.Number, logged *shards.AOFPos, decide func(model.Status) (Decision, bool)) (changed bool, err error) {
	var refused error
	err = qs.shards.Apply(qs.shardOf(n), shards.ForJobs(2), logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
		st := s.Queues.Status(now, n)
		if st.Job == nil {
			return
		}
		d, ok := decide(st)
		target := wire.Target{ID: st.ID, Token: st.Token}
		if d.OutlastsDelay {
			d.TTL = s.Queues.TTLToRun(now, &target.ID, d.Delay)
		}
		if ok && d.SetsPriority && d.Priority != st.Priority() {
			_, refused = runHere(s, now, wire.Command{Op: wire.OpPromote, Priority: d.Priority}, target, fx)
		}
		if ok && refused == nil {
			changed, refused = runHere(s, now, d.Command, target, fx)
		}
	})
	return changed, shards.FirstError(err, refused)
}

func runHere(s *store.Shard, now unit.Millis, c wire.Command, t wire.Target, fx *model.Effects) (changed bool, err error) {
	r, _, err := s.Run(now, &wire.Request{Command: c, TakeOver: true}, &t, nil, fx)
	return r.Value > 0, err
}

// agendaBatch is how many jobs enter the agenda before the shard's lock is released for a moment.
const agendaBatch = 1024

// withAgenda returns the shard of a queue when its agenda is complete.
func (qs *Queues) withAgenda(name []byte) *shards.Shard {
	sh := qs.shards.ByQueue(name)
	for complete := false; ; {
		qs.shards.ApplyUnlogged(sh, func(s *store.Shard, _ unit.Millis, _ *model.Effects) { complete = s.Queues.BuildAgenda(agendaBatch) })
		if complete {
			return sh
		}
		runtime.Gosched() // see purgeBatch
	}
}

// First calls look with the result of Shard.Queues.First, under the lock of the shard.
func (qs *Queues) First(name []byte, phase model.State, look func(*model.Job)) {
	qs.shards.ReadSettled(qs.withAgenda(name), func(s *store.Shard) { look(s.Queues.First(name, phase)) })
}

// Inventory counts the jobs of a queue.
func (qs *Queues) Inventory(name []byte) (in model.Inventory) {
	qs.withAgenda(name).Read(func(s *store.Shard) { in = s.Queues.Inventory(qs.clock.Now(), name) })
	return in
}

// ClusterShare counts those jobs of a queue that no other node counts.
func (qs *Queues) ClusterShare(name []byte, leads bool) (in model.Inventory) {
	qs.withAgenda(name).Read(func(s *store.Shard) { in = s.ClusterShare(qs.clock.Now(), name, leads) })
	return in
}

// ChangeFirst runs a command for the first count jobs of a queue in a phase, and returns how many have changed. The command must end
// that phase. For awaitHolders, see Kick.
func (qs *Queues) ChangeFirst(name []byte, phase model.State, count int, op wire.Op, awaitHolders func(), logged *shards.AOFPos) (done int, err error) {
	var refused error
	for more := true; more && done < count && err == nil; {
		if done > 0 && done%kickWindow == 0 {
			awaitHolders()
		}
		end := min(count, done+shards.FetchBatch)
		err = qs.shards.Apply(qs.withAgenda(name), shards.ForJobs(2*(end-done)), logged, func(s *store.Shard, now unit.Millis, fx *model.Effects) {
			for ; done < end; done++ {
				j := s.Queues.First(name, phase)
				more = j != nil
				if more {
					more, refused = runHere(s, now, wire.Command{Op: op}, wire.Target{ID: j.ID}, fx)
				}
				if !more {
					return
				}
			}
		})
	}
	return done, shards.FirstError(err, refused)
}
