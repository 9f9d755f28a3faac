package ownership

import (
	"errors"

	"github.com/disqo/disqo/store/internal/jobstate"
)

// What the exploration can find.
var (
	errTwice     = errors.New("the job can be delivered twice")
	errTwoOwners = errors.New("two nodes keep the job in their queues")
	errOwnerless = errors.New("the job gets no owner in time")
	errRestless  = errors.New("the nodes never come to rest")
)

const (
	promptly = 5000 // milliseconds in which a job gets an owner, unless a holder waits for a lease, delay or back-off
	depthMax = 400
)

// check returns what is wrong with a state:
//
//   - Two consumers could have the job at once, although no announcement or question was lost. So a kill alone is no excuse.
//   - The fault is over and all messages have arrived, but two nodes have the job queued.
//   - The job has had no owner for longer than a takeover takes, or the nodes have nothing left to do and none has it.
func (w *world) check() error {
	inQueues := 0
	for i := range w.nodes {
		if w.nodes[i].state == jobstate.Queued {
			inQueues++
		}
	}
	healed := !w.outage.lasts && w.inFlight == 0 && !earliest(w.nodes[0].notice, w.nodes[1].notice, w.nodes[2].notice).runs()
	switch {
	case !w.excused && (inQueues > 1 || inQueues == 1 && w.consumer.runs()):
		return errTwice
	case healed && inQueues > 1:
		return errTwoOwners
	case w.ownerless > promptly+w.patience, healed && !w.nextDeadline().runs() && inQueues == 0:
		return errOwnerless
	}
	return nil
}

// notePatience allows for the time in which a holder must assume that a consumer, delay or back-off still has the job.
func (w *world) notePatience() {
	if w.owners() > 0 {
		w.patience = 0
		w.ownerless = 0
		return
	}
	for i := range w.nodes {
		if st := w.nodes[i].state; st.In(jobstate.AnyLease) || st == jobstate.CopyDelayed {
			w.patience = retry + leaseMargin
		}
	}
}
