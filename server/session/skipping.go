package session

import "slices"

// A queue is unavailable while it is busy with long work (shards.ErrBusy), or while a new leader gathers it (ungathered.go). GETJOB and
// blocking pops skip such a queue, and take from their others. If those are empty, the command waits as usual, and begins again when
// a skipped queue becomes available. A pop that does not block cannot skip, because its reply would say that the list is empty.

// skippedPoll is how often a waiter looks at the queues that it has skipped, in milliseconds.
const skippedPoll = 20

// skipUngathered divides the queues of the current command before its first attempt.
func (s *Session) skipUngathered(queues [][]byte) (available, skipped [][]byte) {
	if s.attempt.ungathered == "" {
		return queues, nil
	}
	return s.skipOrAwait(queues, true)
}

// skipOrAwait divides the queues of the current command. If it may not skip, it waits for the busy ones instead.
func (s *Session) skipOrAwait(queues [][]byte, maySkip bool) (available, skipped [][]byte) {
	for _, name := range queues {
		if !maySkip {
			s.Node.Shards.AwaitQueue(name)
		} else if s.attempt.ungathered.Has(name) || s.Node.Shards.IsBusy(name) {
			skipped = append(skipped, name)
			continue
		}
		available = append(available, name)
	}
	return available, skipped
}

// skip notes queues in whose lines the waiter does not stand. It extends a short timeout, so that a brief pause does not make them
// look empty.
func (w *waiter) skip(queues [][]byte) {
	for _, name := range queues {
		w.skipped = append(w.skipped, slices.Clone(name))
	}
	if w.until != 0 {
		w.until = max(w.until, w.began+timeoutLeast)
	}
}

// isAvailable reports whether a consumer need not skip a queue any longer.
func (s *Session) isAvailable(name []byte) bool {
	return !s.Node.Leader.Deferred().Has(name) && !s.Node.Shards.IsBusy(name)
}
