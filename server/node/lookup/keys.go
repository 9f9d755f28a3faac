package lookup

import (
	"errors"

	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/unique"
)

// FindKeyOwners asks the cluster which jobs have some UNIQUE keys. The result lacks the keys that are free, and those without an answer
// after lookupWait. It must not be called in a TxLock.
func (ls *Lookups) FindKeyOwners(keys []unique.Name) map[unique.Name]jobid.ID {
	owners, deadline := map[unique.Name]jobid.ID{}, ls.waits.DeadlineIn(lookupWait)
	for i := 0; i < len(keys) && !deadline.Passed(); i++ {
		var taken *store.Taken
		if errors.As(ls.askForKey(keys[i], deadline), &taken) {
			owners[keys[i]] = taken.ID
		}
	}
	return owners
}

// keyAnswer gets the result of one claim.
type keyAnswer chan error

// Added implements store.Adder.
func (a keyAnswer) Added(err error) { a <- err }

// askForKey returns a *store.Taken if a job has the key.
func (ls *Lookups) askForKey(key unique.Name, deadline clock.Deadline) (err error) {
	plain, answer, waits := ls.shards.Plain(), make(keyAnswer, 1), false
	spec := &store.Spec{Queue: []byte(key.Queue), Unique: []byte(key.Text), Adder: answer}
	spec.ID = ls.peers.Self.NewJobID(jobid.Hash16(spec.Queue), 0, false)
	sh := plain.ByQueue(spec.Queue)
	plain.ApplyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) { waits, err = s.AskForKey(now, spec, fx) })
	if !waits {
		return err
	}
	err, answered := clock.ReceiveBy(deadline, answer)
	if !answered {
		plain.ApplyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) { s.GiveUp(now, &spec.ID, fx) })
	}
	return err
}
