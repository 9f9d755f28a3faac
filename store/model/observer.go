package model

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// Observer is told where and when the commands of clients take effect, which their replies do not say. Only the simulator has one.
// Its methods are called under the lock of the shard, before the change, and must not use the shard. They get values, so that
// nothing moves to the heap for their sake.
type Observer interface {
	// Adds is called for a new job. The shard may still refuse it.
	Adds(spec Spec)
	// LowersSync is called when the producer of a job waits for fewer copies from now on.
	LowersSync(id jobid.ID, sync uint16)
	// Delivers is called when the lease of a job has begun. j is valid during the call.
	Delivers(j *Job, how FetchOptions)
	// Returns is called when a delivery is taken back, because it has not reached its consumer.
	Returns(id jobid.ID)
	// Moves is called when a job has got a new id in another queue, before anybody hears of it. j is valid during the call.
	Moves(old jobid.ID, j *Job)
	// Kicks is called when a dead job is put back.
	Kicks(id jobid.ID)
	// Runs is called when the node runs a command as the owner of a job, or in its place. live is false if it has no copy, or
	// knows that the job has ended. The shard calls done with Result.Value.
	Runs(c wire.Command, t wire.Target, live bool) (done func(value uint32))
}
