package command

import (
	"cmp"
	"fmt"
	"math"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

// ADDJOB queue body ms-timeout [REPLICATE n] [SYNC n] [DELAY s] [RETRY s] [TTL s] [MAXLEN n] [PRIORITY n] [MAXTRIES n]
// [BACKOFF base max] [UNIQUE key] [FOR s] [KEEP s] [GROUP key] [ASYNC]
func addJob(s *session.Session, args [][]byte) {
	var req addJobArgs
	if err := req.parse(args, &s.Attributes, s.Config.Get(), s.Node.Rules().For(args[1]), s.Node.DefaultCopies()); err != nil {
		s.Fail(err)
	} else {
		s.Add(&req.spec, req.timeout, req.async)
	}
	s.Attributes.Group = nil // it would keep the client's input from being freed
}

// maxSeconds is the maximum of TTL, RETRY and DELAY.
const maxSeconds = math.MaxUint32

const (
	errUnique session.Fault = "ERR UNIQUE takes a key of 1 to 512 bytes"
	errGroup  session.Fault = "ERR GROUP takes a key of 1 to 512 bytes"
)

// addJobArgs has the arguments of ADDJOB. Queue and body share the memory of the arguments.
type addJobArgs struct {
	spec    node.Spec
	timeout int64 // milliseconds; 0: none
	async   bool
}

// parse parses ADDJOB, and checks everything that does not depend on the node. rules are those of the queue, or
// nil. copies is the default for REPLICATE. attributes is overwritten, and the job may refer to it.
func (req *addJobArgs) parse(args [][]byte, attributes *node.Attributes, cfg *config.Config, rules *node.Rules, copies int) (err error) {
	spec := &req.spec
	spec.Queue, spec.Body = args[1], args[2]
	var set given
	*attributes = node.Attributes{Priority: node.DefaultPriority}
	for i := 4; i < len(args); i++ {
		word := args[i]
		if session.Is(word, "ASYNC") {
			req.async = true
			continue
		}
		if i++; i == len(args) {
			return addJobUsageError(args, i-1)
		}
		var n int64
		switch {
		case session.Is(word, "REPLICATE"):
			n, err = option(args[i], 1, math.MaxUint16, "ERR REPLICATE must be between 1 and 65535", "")
			spec.Repl = uint16(n)
		case session.Is(word, "SYNC"):
			n, err = option(args[i], 1, math.MaxUint16, "ERR SYNC must be between 1 and 65535", "")
			spec.Sync = uint16(n)
		case session.Is(word, "TTL"):
			n, err = option(args[i], 1, maxSeconds, "ERR TTL must be a number > 0", "TTL")
			spec.TTL = uint32(n)
		case session.Is(word, "RETRY"):
			n, err = option(args[i], 0, maxSeconds, "ERR RETRY time must be a non negative number", "RETRY")
			spec.Retry, set.retry = uint32(n), true
		case session.Is(word, "DELAY"):
			n, err = option(args[i], 0, maxSeconds, "ERR DELAY time must be a non negative number", "DELAY")
			spec.Delay = uint32(n)
		case session.Is(word, "MAXLEN"):
			n, err = option(args[i], 1, math.MaxInt64, "ERR MAXLEN must be a positive number", "")
			spec.MaxLen = int(n)
		case session.Is(word, "PRIORITY"):
			n, err = option(args[i], 0, math.MaxUint32, errPriority, "")
			attributes.Priority = uint32(n)
		case session.Is(word, "MAXTRIES"):
			n, err = option(args[i], 0, math.MaxUint16, "ERR MAXTRIES must be between 0 and 65535; 0 is no limit", "")
			attributes.MaxTries, set.maxTries = uint16(n), true
		case session.Is(word, "UNIQUE"):
			if spec.Unique = args[i]; len(spec.Unique) == 0 || len(spec.Unique) > node.MaxKey {
				err = errUnique
			}
		case session.Is(word, "FOR"):
			n, err = option(args[i], 1, maxSeconds, "ERR FOR must be a number of seconds > 0", "FOR")
			spec.For = uint32(n)
		case session.Is(word, "KEEP"):
			n, err = option(args[i], 0, maxSeconds, "ERR KEEP must be a number of seconds; 0 does not keep the job", "KEEP")
			attributes.Keep, set.keep = uint32(n), true
		case session.Is(word, "GROUP"):
			if attributes.Group = args[i]; len(args[i]) == 0 || len(args[i]) > node.MaxGroup {
				err = errGroup
			}
		case session.Is(word, "BACKOFF"):
			if i++; i == len(args) {
				return addJobUsageError(args, i-2)
			}
			attributes.BackoffFirst, attributes.BackoffMax, err = parseBackoff(args[i-1], args[i])
		default:
			err = addJobUsageError(args, i-1)
		}
		if err != nil {
			return err
		}
	}
	if req.timeout, err = session.ParseTimeout(args[3]); err != nil {
		return err
	}
	if rules != nil && spec.TTL == 0 && spec.Delay >= cmp.Or(rules.Defaults.TTL, maxSeconds) {
		return session.Fault(fmt.Sprintf("ERR DELAY %d is not below the TTL %d that QSET has set for the queue: add a longer TTL", spec.Delay, rules.Defaults.TTL))
	}
	applyDefaults(spec, attributes, set, rules, defaultTTL)
	return checkAddJob(req, cfg, copies)
}

// addJobUsageError returns the error for a wrong argument. If the third argument is not a number, the error is about
// that one, because the client has probably forgotten the timeout.
func addJobUsageError(args [][]byte, i int) session.Fault {
	if _, err := session.ParseTimeout(args[3]); err != nil {
		i = 3
	}
	return session.UsageError(session.ErrSyntax, "ADDJOB", args, i)
}

// parseBackoff parses the two times of BACKOFF, in seconds.
func parseBackoff(first, last []byte) (base, longest uint32, err error) {
	const text = "ERR BACKOFF takes two times in seconds, the first and the longest, from 1 to 4294967295"
	a, err := option(first, 1, maxSeconds, text, "")
	if err != nil {
		return 0, 0, err
	}
	b, err := option(last, 1, maxSeconds, text, "")
	if err == nil && b < a {
		err = session.Fault(fmt.Sprintf("ERR BACKOFF %d %d: the longest time is shorter than the first", a, b))
	}
	return uint32(a), uint32(b), err
}

// option parses the number of an option. text is the error, as in Disque. If name is set, a number that is too high
// gets a more precise error.
func option(b []byte, lowest, highest int64, text session.Fault, name string) (int64, error) {
	n, ok := session.ParseInt(b)
	switch {
	case ok && n > highest && name != "":
		return 0, session.Fault(fmt.Sprintf("ERR %s must be at most %d seconds", name, highest))
	case !ok || n < lowest || n > highest:
		return 0, text
	}
	return n, nil
}

func checkAddJob(req *addJobArgs, cfg *config.Config, copies int) error {
	spec := &req.spec
	if spec.Repl != 0 {
		copies = int(spec.Repl)
	}
	switch {
	case req.async && spec.Sync > 1:
		return session.Fault("ERR ASYNC answers at once, SYNC when so many nodes hold the job: choose one of them")
	case int(spec.Sync) > copies:
		return session.Fault(fmt.Sprintf("ERR SYNC %d is more than the %d nodes that shall hold the job; see REPLICATE", spec.Sync, copies))
	case copies > 1 && spec.Retry == 0:
		return session.Fault("ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)")
	case spec.Retry == 0 && spec.Attributes != nil && spec.Attributes.MaxTries > 0:
		return session.Fault("ERR MAXTRIES needs RETRY above 0: a job with RETRY 0 is delivered once at most")
	case spec.Retry == 0 && spec.Attributes != nil && spec.Attributes.BackoffFirst > 0:
		return session.Fault("ERR BACKOFF needs RETRY above 0: a job with RETRY 0 is delivered once at most")
	case spec.For > 0 && len(spec.Unique) == 0:
		return session.Fault("ERR FOR says how long the key of UNIQUE stays taken: add UNIQUE key")
	case spec.Delay >= spec.TTL:
		return session.Fault("ERR The specified DELAY is greater than TTL. Job refused since would never be delivered")
	}
	return cmp.Or(checkJobSize(spec.Body, cfg), session.CheckQueueName(spec.Queue, cfg))
}

func checkJobSize(body []byte, cfg *config.Config) error {
	if int64(len(body)) > cfg.MaxJobSize {
		return session.Fault(fmt.Sprintf("ERR job of %d bytes exceeds max-job-size %d", len(body), cfg.MaxJobSize))
	}
	return nil
}
