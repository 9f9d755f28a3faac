package client

import (
	"strings"
	"time"
)

// SetBody sets the body with which the job comes again if the handler fails or postpones it, for example to save its progress. It stays
// the same job. A nil body is none, unlike an empty one. The handler must not change the bytes afterwards.
//
// The broker refuses that if it is full, or the body is too large. The worker then logs an error, and gives the job back unchanged.
func (j *Job) SetBody(body []byte) { j.revision.body = body }

// ExtendTTL lets the job live for at least this time after the handler has failed or postponed it. The broker can refuse that like
// [Job.SetBody].
func (j *Job) ExtendTTL(d time.Duration) { j.revision.ttl = d }

// revision is what a handler changes in a job that comes again.
type revision struct {
	body []byte // nil: it stays
	ttl  time.Duration

	// instead returns the verdict in case the broker refuses the revision. If it is nil, the job is given back unchanged.
	instead func(refusal error) verdict
}

// options returns the options that a command gets for the revision.
func (r revision) options(command string) (options []any) {
	if command == "NACK" && r.ttl > 0 {
		options = append(options, "TTL", whole(r.ttl))
	}
	if command == "NACK" && r.body != nil {
		options = append(options, "BODY", r.body)
	}
	return options
}

// nextBody returns the body with which the job comes again.
func (j *Job) nextBody() []byte {
	if j.revision.body != nil {
		return j.revision.body
	}
	return j.Body
}

// refusesRevision reports whether a NACK may have failed only because of its revision.
func refusesRevision(err error) bool {
	if isRefusal(err) {
		return !strings.Contains(err.Error(), "leave out GROUP")
	}
	return hasCode(err, "OOM", "MISCONF")
}
