package client

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

// sharing lets concurrent commands for one node travel in one write, which saves both sides most of their system calls.
//
// Replies come in order, so a command waits for those before it. Therefore only commands of one lane share a write, and each write has a
// connection of its own. The auto-pipelining of go-redis puts all commands into one order, and knows no deadline for each.
//
// A write leaves as soon as the callers that have just got their replies have run, since they often come straight back. It does not wait
// for earlier writes, unless its lane has writesMax of them under way.
type sharing struct {
	mu    sync.Mutex
	lanes map[laneKey]*lane // those with commands under way
	near  bool              // a write has taken less than nearTrip, so the network is not what a slower one waits for
}

// laneKey has what decides how long the broker may take for a command.
type laneKey struct {
	command, queue string
	copying
	worker *Worker // if it is set, each write also fetches a job of this worker for each of its callers
}

type lane struct {
	key      laneKey
	underWay int    // writes
	waking   int    // callers that have their replies, and have not run yet
	next     *write // nil: no command waits
}

// room returns how many commands a write of a lane may have. For a distant node, several small writes keep both sides busy, while a large
// one lets each side wait for the other.
func (s *sharing) room(l *lane) int {
	if !s.near && l.underWay < writesMax {
		return distantSharedMax
	}
	return sharedMax
}

func (l *lane) isIdle() bool { return l.underWay+l.waking == 0 }

func (l *lane) callerLeft(w *write) {
	w.callers--
	if w.answered {
		l.waking--
	}
}

// write is the commands of one round trip. They do not change once it is no longer the next one of its lane.
type write struct {
	ctx      context.Context // has the values of its first caller
	commands []*redis.Cmd
	deadline time.Time   // the latest of its callers
	overdue  *time.Timer // lets it leave if the lane stays full; nil: it has not been full
	done     chan struct{}
	jobs     []*Job // one for each of its first callers

	callers  int // that still wait for it
	leaving  bool
	answered bool
}

const (
	writesMax        = 8                     // of a lane; each needs a connection
	replyPatience    = 2 * time.Millisecond  // how long a write waits for a place among those
	sharedMax        = 128                   // commands in one write
	distantSharedMax = 8                     // the same for a distant node, while the lane has a place for another write
	nearTrip         = time.Millisecond      // a node that has never answered a write so soon is distant
	sharedBytesMax   = 16 << 10              // a larger body would hold up the others
	deadlineSlack    = 20 * time.Millisecond // by which a caller outwaits its deadline, to learn whether its command was sent
)

// share runs a command, perhaps together with others of its lane. ctx must have a deadline. As in go-redis, only that ends the wait once
// the command is sent. In the lane of a worker, it may also return a job, even if the command has failed.
func (n *node) share(ctx context.Context, key laneKey, words []any) (*redis.Cmd, *Job) {
	if isLarge(words) || ctx.Err() != nil {
		return n.runAlone(ctx, key, words)
	}
	s := &n.sharing
	s.mu.Lock()
	l := s.lane(key)
	if l.isIdle() {
		l.underWay++
		s.mu.Unlock()
		defer n.update(l, func() { l.underWay-- })
		return n.runAlone(ctx, key, words)
	}
	cmd := redis.NewCmd(ctx, ownWords(words)...)
	w := n.join(ctx, l, cmd)
	place := len(w.commands) - 1
	s.mu.Unlock()
	defer n.update(l, func() { l.callerLeft(w) })
	if key.worker != nil { // nobody else would run its job, so it waits until the deadline of the write
		<-w.done
		return cmd, jobAt(w.jobs, place)
	}
	select {
	case <-w.done:
		return cmd, nil
	case <-ctx.Done():
		return n.giveUp(ctx, l, w, cmd), nil
	}
}

func (n *node) runAlone(ctx context.Context, key laneKey, words []any) (*redis.Cmd, *Job) {
	if key.worker == nil {
		return n.redis.do(ctx, words...), nil
	}
	cmd := redis.NewCmd(ctx, words...)
	return cmd, jobAt(n.runLane(ctx, key, []*redis.Cmd{cmd}), 0)
}

// runLane makes one round trip with commands of a lane.
func (n *node) runLane(ctx context.Context, key laneKey, commands []*redis.Cmd) []*Job {
	if key.worker == nil {
		n.redis.pipeline(ctx, commands, nil)
		return nil
	}
	return n.fetchAfter(ctx, commands, key.worker.orderAfter(key.queue, len(commands)))
}

func jobAt(jobs []*Job, place int) *Job {
	if place >= len(jobs) {
		return nil
	}
	return jobs[place]
}

func isLarge(words []any) bool {
	return slices.ContainsFunc(words, func(word any) bool {
		b, _ := word.([]byte)
		return len(b) > sharedBytesMax
	})
}

// ownWords copies the bytes among some words, because their caller may return before they are written.
func ownWords(words []any) []any {
	for i, word := range words {
		if b, ok := word.([]byte); ok {
			words[i] = string(b)
		}
	}
	return words
}

func (s *sharing) lane(key laneKey) *lane {
	l := s.lanes[key]
	if l == nil {
		l = &lane{key: key}
		s.lanes[key] = l
	}
	return l
}

// join adds a command to the next write of a lane. The caller holds the lock.
func (n *node) join(ctx context.Context, l *lane, cmd *redis.Cmd) *write {
	w := l.next
	if w == nil {
		w = &write{ctx: context.WithoutCancel(ctx), done: make(chan struct{})}
		l.next = w
	}
	w.commands = append(w.commands, cmd)
	w.callers++
	if deadline, _ := ctx.Deadline(); deadline.After(w.deadline) {
		w.deadline = deadline
	}
	n.leaveIfDue(l)
	return w
}

// leaveIfDue sends the next write of a lane, unless it should wait for more commands. The caller holds the lock.
func (n *node) leaveIfDue(l *lane) {
	switch w := l.next; {
	case w == nil:
	case len(w.commands) >= n.sharing.room(l):
		n.leave(l, w)
		l.next = nil
	case w.leaving, l.waking > 0:
	case l.underWay < writesMax:
		n.leave(l, w)
	case w.overdue == nil:
		w.overdue = time.AfterFunc(replyPatience, func() { n.update(l, func() { n.leave(l, w) }) })
	}
}

// leave sends a write, once. Its goroutine ends at the deadline, or when the client is closed. The caller holds the lock.
func (n *node) leave(l *lane, w *write) {
	if w.leaving {
		return
	}
	w.leaving = true
	if w.overdue != nil {
		w.overdue.Stop()
	}
	l.underWay++
	go func() {
		runtime.Gosched() // callers that are ready to run can still join
		n.update(l, func() {
			if l.next == w {
				l.next = nil
			}
		})
		ctx, cancel := context.WithDeadline(w.ctx, w.deadline)
		defer cancel()
		sent := time.Now()
		n.inUse.RLock() // the write may outlive its callers
		w.jobs = n.runLane(ctx, l.key, w.commands)
		n.inUse.RUnlock()
		n.update(l, func() {
			n.sharing.near = n.sharing.near || time.Since(sent) < nearTrip
			l.underWay--
			l.waking += w.callers
			w.answered = true
		})
		close(w.done)
	}()
}

// update changes a lane under the lock. Then it sends the next write if that is due, or forgets the lane if it is idle.
func (n *node) update(l *lane, change func()) {
	s := &n.sharing
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	n.leaveIfDue(l)
	if l.isIdle() && s.lanes[l.key] == l {
		delete(s.lanes, l.key)
	}
}

// giveUp returns the result of a command whose context has ended. The other commands of its write go on.
func (n *node) giveUp(ctx context.Context, l *lane, w *write, cmd *redis.Cmd) *redis.Cmd {
	if n.sharing.withdraw(l, w, cmd) {
		return redis.NewCmdResult(nil, notExecuted{ctx.Err()})
	}
	deadline, _ := ctx.Deadline()
	limit := time.NewTimer(time.Until(deadline) + deadlineSlack)
	defer limit.Stop()
	select {
	case <-w.done:
		return cmd
	case <-limit.C:
		return redis.NewCmdResult(nil, context.DeadlineExceeded)
	}
}

// withdraw takes a command out of its write, and reports whether that had not left yet. A write without commands sends nothing.
func (s *sharing) withdraw(l *lane, w *write, cmd *redis.Cmd) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if l.next != w {
		return false
	}
	w.commands = slices.DeleteFunc(w.commands, func(c *redis.Cmd) bool { return c == cmd })
	return true
}
