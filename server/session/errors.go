package session

import (
	"bytes"
	"errors"
	"strconv"
	"strings"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/resp"
)

// Fault is an error whose text is the complete error reply, including the error code.
type Fault string

func (f Fault) Error() string { return string(f) }

// LimitFault is a Fault with which a command is refused because of a limit, and not because it is wrong.
type LimitFault string

func (f LimitFault) Error() string { return string(f) }

const errOOM LimitFault = "OOM command not allowed when used memory > 'maxmemory'."

// Errors that several commands use.
const (
	ErrSyntax     Fault = "ERR syntax error"
	ErrBadID      Fault = "BADID Invalid Job ID format."
	ErrNotInteger Fault = "ERR value is not an integer or out of range"
	ErrNoAuth     Fault = "NOAUTH Authentication required."
	ErrRightsLost Fault = "NOPERM the rights of this user have changed meanwhile"
	ErrLeaving    Fault = "LEAVING This node is leaving the cluster, please connect to a different one"

	errTimeoutValue Fault = "ERR timeout is not an integer or out of range"
	errTimeoutSign  Fault = "ERR timeout is negative"
)

// Refusal returns the text of an error with which a command is refused for a reason that Redis does not have. If the
// command is one of Redis' writes, the code FAILED takes the place of ERR: phpredis throws no exception for ERR, and
// programs such as Laravel then take the write for done.
func Refusal(command, text string) string {
	if reason, isPlain := strings.CutPrefix(text, "ERR "); isPlain && catalog.IsRedisWrite(command) {
		return "FAILED " + reason
	}
	return text
}

// sickError is the error of a node that cannot work. It has the code for which clients go to another node.
func sickError(sick *broker.Sickness) string {
	return "LEAVING This node cannot work, please connect to a different one: " + sick.Reason
}

// nodeErrors maps errors of the node to error replies.
var nodeErrors = []struct{ err, fault error }{
	{node.ErrPaused, LimitFault("PAUSED Queue paused in input, try later")},
	{node.ErrMaxLen, LimitFault("MAXLEN Queue is already longer than the specified MAXLEN count")},
	{node.ErrTooManyQueues, LimitFault("ERR the node has as many queues as max-queues allows; use existing ones or raise it")},
	{node.ErrFull, LimitFault("OOM the node cannot address more jobs; consume some or add a node")},
	{node.ErrMemory, errOOM},
	{node.ErrNoMemory, LimitFault("OOM " + node.ErrNoMemory.Error())},
	{node.ErrNoMemoryForGroups, LimitFault("OOM " + node.ErrNoMemoryForGroups.Error())},
	{node.ErrNoMemoryForOrder, LimitFault("OOM " + node.ErrNoMemoryForOrder.Error())},
	{node.ErrOwnerSilent, Fault("TRYAGAIN no node that answers knows the job, and some node does not answer; CLUSTER NODES shows which")},
	{node.ErrTooManyAcks, Fault("TRYAGAIN " + node.ErrTooManyAcks.Error())},
	{node.ErrNoJob, Fault("NOJOB Job not known in the context of this node.")},
	{node.ErrTooLate, Fault("TOOLATE Half of job TTL already elapsed, you are no longer allowed to postpone the next delivery.")},
	{node.ErrLogBusy, LimitFault("MISCONF Errors writing to the AOF file: the disk does not keep up, try again later")},
	{node.ErrBadID, ErrBadID},
}

// ErrorText returns the error reply for an error.
func ErrorText(err error) string { return faultOf(err).Error() }

// faultOf returns the Fault or LimitFault for an error.
func faultOf(err error) error {
	var (
		fault Fault
		limit LimitFault
		full  *node.FullError
		short *node.Shortage
		rule  *node.RuleError
		owner node.OwnersError
	)
	switch {
	case errors.As(err, &fault):
		return fault
	case errors.As(err, &limit):
		return limit
	case errors.As(err, &owner):
		return Fault(owner)
	case errors.As(err, &full):
		return LimitFault("MISCONF Errors writing to the AOF file: " + full.Error() +
			". No job is added until there is space; acknowledging jobs goes on and makes some")
	case errors.As(err, &short):
		return LimitFault("NOREPL " + short.Error())
	case errors.As(err, &rule) && rule.Full: // producers know this code for a queue that is full
		return LimitFault("MAXLEN " + rule.Text)
	}
	for _, e := range nodeErrors {
		if errors.Is(err, e.err) {
			return e.fault
		}
	}
	return Fault("ERR " + err.Error())
}

// UsageError returns the error for a wrong or missing argument args[i] of a command or subcommand. It adds a suggestion
// or the usage to begin.
func UsageError(begin Fault, name string, args [][]byte, i int) Fault {
	line, words := catalog.UsageOf(name)
	if i == len(args) {
		return begin + ": a word is missing, try " + Fault(line)
	}
	word := args[i]
	for _, w := range words {
		if !Is(word, w) {
			continue
		}
		if i+valuesOf(line, w) >= len(args) {
			return begin + Fault(": a value of "+w+" is missing, try "+line)
		}
		return WithAdvice(begin, word, "try "+line)
	}
	if similar := config.Nearest(string(word), words); similar != "" {
		return WithAdvice(begin, word, "did you mean '"+similar+"'?")
	}
	return WithAdvice(begin, word, "try "+line)
}

// valuesOf returns the number of values of an option, according to a usage line.
func valuesOf(line, option string) int {
	_, rest, _ := strings.Cut(line, option+" ")
	if end := strings.IndexAny(rest, "[]|"); end >= 0 {
		rest = rest[:end]
	}
	return len(strings.Fields(rest))
}

// WithAdvice adds advice to an error. It also adds the wrong word, if the error does not contain it yet.
func WithAdvice(begin Fault, word []byte, what string) Fault {
	named := "'" + resp.Echo(word) + "'"
	switch {
	case !strings.Contains(string(begin), named):
		what = named + ", " + what
		if !strings.HasSuffix(string(begin), ".") {
			return begin + ": " + Fault(what)
		}
	case !strings.HasSuffix(string(begin), "."):
		return begin + ", " + Fault(what)
	}
	return begin + " " + Fault(Sentence(what))
}

// Sentence returns text with its first letter in upper case.
func Sentence(text string) string {
	if text == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// Is reports whether an argument is the given upper-case word. The argument may have any case.
func Is(arg []byte, word string) bool {
	return len(arg) == len(word) && (string(arg) == word || bytes.EqualFold(arg, []byte(word)))
}

// Lower returns an argument in lower case.
func Lower(b []byte) string { return strings.ToLower(string(b)) }

// ParseInt parses a signed 64-bit integer as Disque does: a leading + is allowed, and the empty string means 0.
func ParseInt(b []byte) (int64, bool) {
	if len(b) == 0 {
		return 0, true
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil
}

// StrictInt parses an integer as Redis does: without spaces, a sign + or leading zeros.
func StrictInt(b []byte) (int64, bool) {
	n, err := strconv.ParseInt(string(b), 10, 64)
	if err != nil {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if leadingZero := len(b) > 1 && digits[0] == '0'; leadingZero || b[0] == '+' {
		return 0, false
	}
	return n, true
}

// ParseTimeout parses a timeout in milliseconds. 0 means no timeout.
func ParseTimeout(b []byte) (int64, error) {
	n, ok := ParseInt(b)
	if !ok {
		return 0, errTimeoutValue
	}
	if n < 0 {
		return 0, errTimeoutSign
	}
	return min(n, MaxTimeout), nil
}

// MaxTimeout is the maximum timeout in milliseconds. A time.Duration can hold it.
const MaxTimeout = 1 << 42
