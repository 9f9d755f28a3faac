package task

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

const (
	finalKeyTime = time.Hour // in which the final task is not added twice
	cleanUpMax   = 500       // tasks that one command deletes

	shortestPause    = time.Second
	idlePause        = 3 * time.Second // the longest one with few batches
	tasksPerSecond   = 5000            // lengthen the pause after a change, because each save copies their IDs
	batchesPerSecond = 100             // lengthen the pause of an idle batch
)

// followed is one delivery of a batch. It may begin with any earlier state, because the keys return the same IDs, and the counts are
// saved together with the IDs that remain.
//
// The work comes in passes. A pass has a round for each step of tasks to add, and a last one that counts.
type followed struct {
	worker    *link.Worker   // its client speaks about the batch's own job
	client    *client.Client // adds and counts the tasks
	id, queue string
	delivery  string // id:token
	keys      *keyBudget

	// The round that runs owns the rest.
	state      batchState
	unsaved    bool
	changedAt  time.Time // or when it was delivered
	lively     bool      // the next count is the first, or follows a change
	turn       int       // chooses the tasks that a count probes
	finalAdded bool

	refused  map[string]bool // queues that have refused a task in this pass
	doubted  map[string]bool // queues that have accepted no task since they refused one
	obstacle error           // the gravest error of this pass

	unkept map[string]bool // IDs of the uncounted tasks that this delivery has added, and that nobody has asked to keep
	spent  []string        // those of them that have succeeded without a result
}

func newFollowed(w *link.Worker, c *client.Client, j *client.Job, s batchState) *followed {
	return &followed{
		worker: w, client: c, id: j.ID, queue: j.Queue, delivery: fmt.Sprintf("%s:%d", j.ID, j.Token), keys: new(keyBudget),
		state: s, changedAt: time.Now(), lively: true, turn: rand.N(1 << 30),
		refused: map[string]bool{}, doubted: map[string]bool{}, unkept: map[string]bool{},
	}
}

// roundEnd says how a batch goes on after a round.
type roundEnd int

const (
	adding  roundEnd = iota // at once
	counted                 // after a pause
	idle                    // after a pause; nothing has changed
	over                    // not in this worker
)

// settle turns an error after which the batch is no longer this worker's into the end of its rounds.
func settle(next roundEnd, err error) (roundEnd, error) {
	switch {
	case errors.Is(err, errLost):
		return over, nil
	case errors.Is(err, errParkRefused):
		return over, err
	}
	return next, err
}

// round adds one step of tasks, or else ends the pass. The worker follows so many batches. The error is only for the log.
func (b *followed) round(ctx context.Context, batches int) (roundEnd, error) {
	if b.unsaved {
		if err := b.save(ctx); err != nil {
			return settle(idle, err)
		}
	}
	step := b.nextStep()
	if len(step) == 0 {
		return settle(b.endPass(ctx, batches))
	}
	b.add(ctx, step)
	if err := b.save(ctx); err != nil {
		return settle(idle, err)
	}
	return adding, nil
}

func (b *followed) endPass(ctx context.Context, batches int) (roundEnd, error) {
	defer func() {
		clear(b.refused)
		b.obstacle = nil
	}()
	next := b.count(batches)
	if err := b.save(ctx); err != nil {
		return next, err
	}
	if b.state.remaining() == 0 {
		if !b.finalAdded {
			// Cancelling deletes the batch and then its tasks. If that is why they have ended, parking fails.
			if err := b.park(ctx, parkTime); err != nil {
				return next, err
			}
		}
		err := b.finish(ctx)
		if err == nil {
			b.keys.leave(b.state.Total - b.cleanUp(ctx))
			return over, nil
		}
		b.noteObstacle(err)
	}
	if isPermanent(b.obstacle) {
		return b.giveUp(ctx)
	}
	return next, b.obstacle
}

// count ends early if the worker begins to stop.
func (b *followed) count(batches int) roundEnd {
	probes := probesMax
	if !b.lively {
		probes = max(1, probesMax/batches)
	}
	ends, err := b.state.count(b.worker.Stopping, b.client, probes, b.turn)
	b.turn++
	if err != nil {
		b.noteObstacle(fmt.Errorf("cannot count the tasks of the batch: %w", err))
	}
	for id, end := range ends {
		if b.unkept[id] && end == doneWithoutResult {
			b.spent = append(b.spent, id)
		}
		delete(b.unkept, id)
	}
	b.lively = len(ends) > 0
	if !b.lively {
		return idle
	}
	b.noteChange()
	return counted
}

func (b *followed) noteChange() {
	b.changedAt = time.Now()
	b.state.Changed = b.changedAt.Unix()
	b.unsaved = true
}

func (b *followed) noteObstacle(err error) {
	if b.obstacle == nil || isPermanent(err) && !isPermanent(b.obstacle) {
		b.obstacle = err
	}
}

// isPermanent reports whether waiting does not help against an error.
func isPermanent(err error) bool {
	return link.IsRefusal(err) && !errors.Is(err, client.ErrPaused) && !errors.Is(err, client.ErrMaxLen)
}

// giveUp returns the batch to its queue with the obstacle, because only a handler can fail a job.
func (b *followed) giveUp(ctx context.Context) (roundEnd, error) {
	b.state.Error = b.obstacle.Error()
	b.unsaved = true
	err := b.park(ctx, 0)
	b.state.Error = ""
	if err != nil {
		return idle, err
	}
	return over, nil
}

// finish adds the final task if there is one, and acknowledges the batch.
func (b *followed) finish(ctx context.Context) error {
	if b.state.Then != nil && !b.finalAdded {
		if err := b.addFinal(ctx); err != nil {
			return fmt.Errorf("cannot add the final task of the batch to queue %q: %w", b.state.Then.Queue, err)
		}
		b.finalAdded = true
	}
	counts, err := encode(b.state.Counts)
	if err == nil {
		err = link.DoAll(ctx, b.worker.Client, [][]any{{"ACKJOB", b.id, "RESULT", counts}})[0].Err()
	}
	if err != nil {
		return fmt.Errorf("cannot acknowledge the batch: %w", err)
	}
	return nil
}

func (b *followed) addFinal(ctx context.Context) error {
	body, err := b.state.finalBody()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, addTime)
	defer cancel()
	then := b.state.Then
	_, err = b.client.Add(ctx, then.Queue, body, append(then.Options.forAdd(), client.FollowUp(), client.Unique(b.id+":then", finalKeyTime))...)
	return err
}

// cleanUp deletes the finished tasks that only the batch has needed. An error ends it quietly: the user need not have +deljob, and the
// broker drops finished jobs itself when it needs their memory.
func (b *followed) cleanUp(ctx context.Context) (deleted int) {
	if len(b.spent) == 0 {
		return 0
	}
	// While a node is down, the others remember each deletion for it, and their room for that is limited.
	shown, err := b.client.Do(ctx, "SHOW", b.id, "CLUSTER")
	if err != nil || isIncomplete(shown) {
		return 0
	}
	for ids := range slices.Chunk(b.spent, cleanUpMax) {
		// Only the plain form frees keys, but without command-scope cluster it reaches only one node.
		for _, reply := range link.DoAll(ctx, b.client, [][]any{deletion(ids), append(deletion(ids), "CLUSTER")}) {
			if reply.Err() != nil {
				return deleted
			}
		}
		deleted += len(ids)
	}
	return deleted
}

// isIncomplete reports whether a reply to SHOW CLUSTER ends with the note that a node has not answered.
func isIncomplete(shown any) bool {
	list, _ := shown.([]any)
	return len(list)%2 == 1 || field(shown, "incomplete") != nil
}

// pause returns the time until the next round.
func (b *followed) pause(after roundEnd, batches int) time.Duration {
	switch after {
	case adding:
		return 0
	case counted:
		return max(shortestPause, time.Duration(len(b.state.Waiting))*time.Second/tasksPerSecond)
	}
	longest := idlePause + time.Duration(batches)*time.Second/batchesPerSecond
	return min(max(shortestPause, time.Since(b.changedAt)/2), longest)
}
