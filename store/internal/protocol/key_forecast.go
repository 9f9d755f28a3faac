package protocol

import (
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unique"
	"github.com/disqo/disqo/store/unit"
)

// A transaction cannot be undone, so it asks beforehand whether its keys are free. queues/forecast.go has its other questions.

// KeyedJob returns the job that has the UNIQUE key of a new one, as far as this node knows.
func (s *Shard) KeyedJob(now unit.Millis, spec *model.Spec) (id jobid.ID, taken bool) {
	known := s.keyState(now, unique.Name{Queue: string(spec.Queue), Text: string(spec.Unique)}, jobid.ID{})
	return known.TakenBy()
}

// AskForKey claims the key of a job as Add does, but adds nothing. If the key belongs to another job, the error is *Taken, here or for
// the Adder.
func (s *Shard) AskForKey(now unit.Millis, spec *model.Spec, fx *model.Effects) (waits bool, err error) {
	spec.OnlyAsks = true
	return s.Claims.begin(now, spec, fx)
}
