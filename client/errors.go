package client

import (
	"errors"
	"net"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// problem says what an error means for the command.
type problem int

const (
	answered   problem = iota // the node has replied, perhaps with an error
	unsent                    // the command was not executed, and another node may take it
	unanswered                // no reply came, so the command may have been executed
	busy                      // the node is healthy, but cannot execute the command now
	full                      // the node is healthy, but has no room for the command, which another node may have
	uncertain                 // the node is healthy, but does not know whether the command was executed
)

func (p problem) mayHaveRun() bool { return p == unanswered || p == uncertain }

// notExecuted marks an error after which another node should be asked.
type notExecuted struct{ error }

func (e notExecuted) Unwrap() error { return e.error }

// classify implements the table of errors in docs/reference/client-contract.md.
func classify(err error) problem {
	switch {
	case err == nil:
		return answered
	case errors.As(err, new(notExecuted)), hasCode(err, "LEAVING", "LOADING", "ERR max number of clients"),
		errors.Is(err, redis.ErrPoolTimeout), errors.Is(err, redis.ErrPoolExhausted), errors.Is(err, redis.ErrClosed):
		return unsent
	case hasCode(err, "TRYAGAIN", "UNBLOCKED"), errors.Is(err, errElsewhere):
		return busy
	case isFull(err):
		return full
	case hasCode(err, "ERR the leader has failed", "NOREPL", "INCOMPLETE"):
		return uncertain
	case isReply(err):
		return answered
	}
	return unanswered
}

// hasCode reports whether err is a reply of the broker that begins with one of the codes.
func hasCode(err error, codes ...string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(reply.Error(), code+" ") })
}

// markIncomplete adds ErrUnanswered to the reply of a node that has not heard from all others.
func markIncomplete(err error) error {
	if hasCode(err, "INCOMPLETE") {
		return errors.Join(ErrUnanswered, err)
	}
	return err
}

func isReply(err error) bool {
	_, ok := errors.AsType[redis.Error](err)
	return ok
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// isStopping reports whether a node has announced its stop. It executes no later ADDJOB of that connection.
func isStopping(err error) bool {
	return hasCode(err, "LEAVING") && strings.Contains(err.Error(), "This node is stopping")
}

// isFull reports whether a node lacks memory or disk space. Like Disque, a full node replies NOREPL to ADDJOB.
func isFull(err error) bool {
	return hasCode(err, "OOM", "MISCONF") || hasCode(err, "NOREPL") && strings.Contains(err.Error(), "out of memory")
}

// needsRoom is like isFull, but includes a job whose copies the other nodes have refused. That job may have been added.
func needsRoom(err error) bool {
	return isFull(err) || hasCode(err, "NOREPL") && strings.Contains(err.Error(), "memory")
}

// isRefusal reports whether an error is one that a repetition does not change.
func isRefusal(err error) bool {
	return err != nil && !errors.Is(err, redis.Nil) && classify(err) == answered
}
