package fault

import (
	"errors"
	"strings"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/ownercall"
	"github.com/disqo/disqo/server/node/queueing"
	"github.com/disqo/disqo/server/node/rulebook"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Reply is an error whose text is the complete error reply, including the error code.
type Reply string

func (f Reply) Error() string { return string(f) }

// Limit is a Reply with which a command is refused because of a limit, and not because it is wrong.
type Limit string

func (f Limit) Error() string { return string(f) }

const ErrOOM Limit = "OOM command not allowed when used memory > 'maxmemory'."

// Errors that several commands use.
const (
	ErrSyntax     Reply = "ERR syntax error"
	ErrBadID      Reply = "BADID Invalid Job ID format."
	ErrNotInteger Reply = "ERR value is not an integer or out of range"
	ErrNoAuth     Reply = "NOAUTH Authentication required."
	ErrRightsLost Reply = "NOPERM the rights of this user have changed meanwhile"
	ErrLeaving    Reply = "LEAVING This node is leaving the cluster, please connect to a different one"
)

// Unanswered is the reply to a forwarded command whose outcome is unknown. Refusal may change its code.
const Unanswered = "ERR the leader has failed before it answered, so the command may or may not have been executed"

// Refusal returns the text of an error with which a command is refused for a reason that Redis does not have. If the
// command is one of Redis' writes, the code FAILED takes the place of ERR: phpredis throws no exception for ERR, and
// programs such as Laravel then take the write for done.
func Refusal(command, text string) string {
	if reason, isPlain := strings.CutPrefix(text, "ERR "); isPlain && catalog.IsRedisWrite(command) {
		return "FAILED " + reason
	}
	return text
}

// nodeErrors maps errors of the node to error replies.
var nodeErrors = []struct{ err, fault error }{
	{model.ErrPaused, Limit("PAUSED Queue paused in input, try later")},
	{model.ErrMaxLen, Limit("MAXLEN Queue is already longer than the specified MAXLEN count")},
	{model.ErrTooManyQueues, Limit("ERR the node has as many queues as max-queues allows; use existing ones or raise it")},
	{model.ErrFull, Limit("OOM the node cannot address more jobs; consume some or add a node")},
	{shards.ErrMemory, ErrOOM},
	{model.ErrNoMemory, Limit("OOM " + model.ErrNoMemory.Error())},
	{model.ErrBodyGrows, Limit("OOM " + model.ErrBodyGrows.Error())},
	{rulebook.ErrNoMemoryForGroups, Limit("OOM " + rulebook.ErrNoMemoryForGroups.Error())},
	{queueing.ErrNoMemoryForOrder, Limit("OOM " + queueing.ErrNoMemoryForOrder.Error())},
	{queueing.ErrStalled, Reply("TRYAGAIN " + queueing.ErrStalled.Error())},
	{queueing.ErrInterrupted, Reply("FAILED " + queueing.ErrInterrupted.Error())},
	{ownercall.ErrOwnerSilent, Reply("TRYAGAIN no node that answers knows the job, and some node does not answer; CLUSTER NODES shows which")},
	{model.ErrTooManyAcks, Reply("TRYAGAIN " + model.ErrTooManyAcks.Error())},
	{model.ErrNoJob, Reply("NOJOB Job not known in the context of this node.")},
	{model.ErrTooLate, Reply("TOOLATE Half of job TTL already elapsed, you are no longer allowed to postpone the next delivery.")},
	{aof.ErrBusy, Limit("MISCONF Errors writing to the AOF file: the disk does not keep up, try again later")},
	{jobid.ErrBadID, ErrBadID},
	{model.ErrWrongType, Reply("WRONGTYPE Operation against a key holding the wrong kind of value")},
	{model.ErrNotANumber, Reply("ERR resulting score is not a number (NaN)")},
}

// Text returns the error reply for an error.
func Text(err error) string { return Of(err).Error() }

// Of returns the Reply or Limit for an error.
func Of(err error) error {
	var (
		fault Reply
		limit Limit
		full  *aof.FullError
		short *replication.Shortage
		rule  *model.RuleError
		owner ownercall.OwnersError
		named *admission.Refusal
		kept  *admission.LeftoversError
		more  *admission.Advised
	)
	switch {
	case errors.As(err, &more):
		return Limit(strings.TrimSuffix(Text(more.Unwrap()), ".") + ". " + more.Advice)
	case errors.As(err, &fault):
		return fault
	case errors.As(err, &limit):
		return limit
	case errors.As(err, &owner):
		return Reply(owner)
	case errors.As(err, &named):
		return Limit("OOM " + named.Error())
	case errors.As(err, &kept):
		return Limit("OOM " + kept.Error())
	case errors.As(err, &full):
		return Limit("MISCONF Errors writing to the AOF file: " + full.Error() +
			". No job is added until there is space; acknowledging jobs goes on and makes some")
	case errors.Is(err, admission.ErrPeersDisks):
		return Limit("MISCONF " + admission.ErrPeersDisks.Error())
	case errors.As(err, &short):
		return Limit("NOREPL " + short.Error())
	case errors.As(err, &rule) && rule.Full: // producers know this code for a queue that is full
		return Limit("MAXLEN " + rule.Text)
	}
	for _, e := range nodeErrors {
		if errors.Is(err, e.err) {
			return e.fault
		}
	}
	return Reply("ERR " + err.Error())
}

// WithAdvice adds advice to an error. It also adds the wrong word, if the error does not contain it yet.
func WithAdvice(begin Reply, word []byte, what string) Reply {
	named := "'" + resp.Echo(word) + "'"
	switch {
	case !strings.Contains(string(begin), named):
		what = named + ", " + what
		if !strings.HasSuffix(string(begin), ".") {
			return begin + ": " + Reply(what)
		}
	case !strings.HasSuffix(string(begin), "."):
		return begin + ", " + Reply(what)
	}
	return begin + " " + Reply(Sentence(what))
}

// Sentence returns text with its first letter in upper case.
func Sentence(text string) string {
	if text == "" {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}
