package client

import (
	"errors"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"
)

// problem says what an error means for the command.
type problem int

const (
	answered   problem = iota // the node has replied, perhaps with an error
	unsent                    // the command was not executed, and another node may take it
	unanswered                // nobody knows
)

// notExecuted marks an error after which another node should be asked.
type notExecuted struct{ error }

func (e notExecuted) Unwrap() error { return e.error }

func classify(err error) problem {
	switch {
	case err == nil:
		return answered
	case errors.As(err, new(notExecuted)), hasCode(err, "LEAVING", "LOADING", "TRYAGAIN", "ERR max number of clients"),
		errors.Is(err, redis.ErrPoolTimeout), errors.Is(err, redis.ErrPoolExhausted), errors.Is(err, redis.ErrClosed):
		return unsent
	case errors.As(err, new(redis.Error)):
		return answered
	}
	return unanswered
}

// hasCode reports whether err is a reply of the broker that begins with one of the codes.
func hasCode(err error, codes ...string) bool {
	var reply redis.Error
	return errors.As(err, &reply) && slices.ContainsFunc(codes, func(code string) bool { return strings.HasPrefix(reply.Error(), code+" ") })
}

// isRefusal reports whether an error is one that a repetition does not change.
func isRefusal(err error) bool {
	return hasCode(err, "ERR", "BADID", "NOAUTH", "WRONGPASS", "NOPERM", "NOPROTO", "DENIED", "OLDNODE") && classify(err) == answered
}

// passing marks the replies of a node that cannot serve a worker for now, such as OOM, so that another node is asked.
func passing(err error) error {
	if err == nil || errors.Is(err, redis.Nil) || classify(err) != answered || isRefusal(err) || hasCode(err, "TOOLATE") {
		return err
	}
	return notExecuted{err}
}
