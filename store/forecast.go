package store

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Outlook is what the earlier commands of a transaction will have made of a queue.
type Outlook = model.Outlook

// CheckAddition returns why a queue would refuse a job after the earlier commands of a transaction.
func (s *Shard) CheckAddition(spec *Spec, after *Outlook) error {
	return s.layers.CheckAddition(spec, after)
}

// CheckInsert returns an error if a list takes no element between others.
func (s *Shard) CheckInsert(name []byte) error { return s.layers.CheckInsert(name) }

// KeyOwner returns the job that has the UNIQUE key of a new one, as far as this node knows.
func (s *Shard) KeyOwner(now int64, spec *Spec) (id jobid.ID, taken bool) {
	return s.layers.KeyOwner(now, spec)
}

// AskForKey claims the key of a job as Add does, but adds nothing. If the key belongs to another job, the error is *Taken, here or for
// the Adder.
func (s *Shard) AskForKey(now int64, spec *Spec, fx *Effects) (waits bool, err error) {
	return s.layers.AskForKey(now, spec, fx)
}

// BlocksPop reports whether a pause, a limit or ORDERED keeps a pop from the jobs of a queue.
func (s *Shard) BlocksPop(now int64, name []byte, side Side) bool {
	return s.layers.BlocksPop(now, name, side)
}

// WouldEnd returns the job that an acknowledgement with a token, or 0, would end. known is false if this node has no copy.
func (s *Shard) WouldEnd(id *jobid.ID, token int64) (j *Job, known bool) {
	return s.layers.WouldEnd(id, token)
}
