package lookup

import (
	"errors"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
)

// FindKeyedJobs asks the cluster which jobs have some UNIQUE keys. The result lacks the keys that are free, and those without an answer
// after lookupWait. It must not be called in a TxLock.
func (ls *Lookups) FindKeyedJobs(keys []unique.Name) map[unique.Name]jobid.ID {
	jobs := map[unique.Name]jobid.ID{}
	deadline := ls.waits.DeadlineIn(lookupWait)
	for i := 0; i < len(keys) && !deadline.Passed(); i++ {
		if taken, ok := errors.AsType[*model.Taken](ls.askForKey(keys[i], deadline)); ok {
			jobs[keys[i]] = taken.ID
		}
	}
	return jobs
}

// keyAnswer gets the result of one claim.
type keyAnswer chan error

// Added implements model.Adder.
func (a keyAnswer) Added(err error) { a <- err }

// askForKey returns a *model.Taken if a job has the key.
func (ls *Lookups) askForKey(key unique.Name, deadline clock.Deadline) (err error) {
	plain := ls.shards.Plain()
	answer := make(keyAnswer, 1)
	waits := false
	spec := &model.Spec{Queue: []byte(key.Queue), Unique: []byte(key.Text), Adder: answer}
	spec.ID = ls.peers.Self.NewJobID(jobid.Hash16(spec.Queue), 0, jobid.AtLeastOnce)
	sh := plain.ByQueue(spec.Queue)
	plain.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, fx *model.Effects) { waits, err = s.AskForKey(now, spec, fx) })
	if !waits {
		return err
	}
	err, answered := clock.ReceiveBy(deadline, answer)
	if !answered {
		plain.ApplyUnlogged(sh, func(s *store.Shard, now unit.Millis, fx *model.Effects) { s.GiveUp(now, &spec.ID, fx) })
	}
	return err
}
