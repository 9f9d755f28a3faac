package audit

import (
	"bytes"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
)

// Rule says how a command is logged. Its functions get the whole command, with a valid number of arguments.
type Rule struct {
	Name string

	when    func(args [][]byte) bool        // nil: in every form
	hides   func(args [][]byte, i int) bool // nil: no argument is secret
	counts  string                          // what a reply that is a number means
	hasJobs bool                            // the reply has bodies, so only an error is quoted
	routine bool                            // programs poll with it, so the reply 0 is not logged
	acks    bool                            // workers remove single jobs with it, so the reply 1 is not logged either
}

// rules has the logged commands, by their original names.
var rules = map[string]*Rule{
	"qpurge":     {Name: "QPURGE", counts: "jobs deleted"},
	"deljob":     {Name: "DELJOB", counts: "jobs deleted", when: namesSeveralJobs},
	"import":     {Name: "IMPORT", hides: isImportedChunk},
	"export":     {Name: "EXPORT", when: exportsPage, hasJobs: true},
	"kick":       {Name: "KICK", counts: "jobs kicked", routine: true},
	"pause":      {Name: "PAUSE", when: changesPause},
	"qset":       {Name: "QSET"},
	"qunset":     {Name: "QUNSET", counts: "patterns removed"},
	"schedule":   {Name: "SCHEDULE", hides: isScheduledBody},
	"unschedule": {Name: "UNSCHEDULE", counts: "schedules removed"},

	"flushall":         {Name: "FLUSHALL"},
	"flushdb":          {Name: "FLUSHDB"},
	"del":              {Name: "DEL", counts: "keys deleted", routine: true},
	"unlink":           {Name: "UNLINK", counts: "keys deleted", routine: true},
	"expire":           {Name: "EXPIRE", counts: "keys deleted", routine: true, when: expiresAtOnce},
	"pexpire":          {Name: "PEXPIRE", counts: "keys deleted", routine: true, when: expiresAtOnce},
	"expireat":         {Name: "EXPIREAT", counts: "keys deleted", routine: true, when: expiresBy(time.Time.Unix)},
	"pexpireat":        {Name: "PEXPIREAT", counts: "keys deleted", routine: true, when: expiresBy(time.Time.UnixMilli)},
	"rename":           {Name: "RENAME"},
	"lrem":             {Name: "LREM", counts: "elements deleted", routine: true, acks: true, hides: isRemovedElement},
	"ltrim":            {Name: "LTRIM"},
	"zremrangebyrank":  {Name: "ZREMRANGEBYRANK", counts: "members deleted", routine: true},
	"zremrangebyscore": {Name: "ZREMRANGEBYSCORE", counts: "members deleted", routine: true},

	"tube-kick":       {Name: "kick"},
	"tube-pause-tube": {Name: "pause-tube"},

	"acl":      {Name: "ACL", counts: "users deleted", when: subcommands("SETUSER", "DELUSER"), hides: isPasswordRule},
	"client":   {Name: "CLIENT", counts: "clients closed", when: subcommands("PAUSE", "KILL")},
	"cluster":  {Name: "CLUSTER", when: changesCluster},
	"config":   {Name: "CONFIG", when: subcommands("SET", "REWRITE", "RESETSTAT"), hides: isSecretValue},
	"debug":    {Name: "DEBUG", when: subcommands("FLUSHALL")},
	"shutdown": {Name: "SHUTDOWN"},
}

// RuleFor returns the rule of a command, or nil if it is never logged.
func RuleFor(command string) *Rule { return rules[command] }

// Commands returns the names of the commands that have a rule.
func Commands() iter.Seq[string] { return maps.Keys(rules) }

func isOneOf(word []byte, names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return arg.Is(word, name) })
}

func subcommands(names ...string) func([][]byte) bool {
	return func(args [][]byte) bool { return len(args) > 1 && isOneOf(args[1], names...) }
}

func namesSeveralJobs(args [][]byte) bool {
	if len(args) < 3 {
		return false
	}
	_, _, err := jobid.Parse(args[2])
	return err == nil
}

// changesPause includes BCAST and CLUSTER, which send this node's state to the others even without a new one.
func changesPause(args [][]byte) bool {
	return slices.ContainsFunc(args[2:], func(word []byte) bool { return isOneOf(word, "NONE", "IN", "OUT", "ALL", "BCAST", "CLUSTER") })
}

func changesCluster(args [][]byte) bool {
	setsLeaving := len(args) > 2 && arg.Is(args[1], "LEAVING")
	return setsLeaving || subcommands("MEET", "FORGET", "RESET", "RECOVER")(args)
}

// exportsPage covers every cursor, because a client need not begin with 0.
func exportsPage(args [][]byte) bool { return len(args) > 2 }

func expiresAtOnce(args [][]byte) bool {
	n, ok := arg.StrictInt(args[2])
	return ok && n <= 0
}

// expiresBy returns the condition that an absolute time has come. inUnit converts to the command's unit.
func expiresBy(inUnit func(time.Time) int64) func([][]byte) bool {
	return func(args [][]byte) bool {
		n, ok := arg.StrictInt(args[2])
		return ok && n <= inUnit(time.Now())
	}
}

func isImportedChunk(args [][]byte, i int) bool {
	return !isOneOf(args[i], "DRYRUN", "ATMOSTONCE", "FORCE", "RECORDS")
}

func isScheduledBody(_ [][]byte, i int) bool { return i == 4 }

func isRemovedElement(_ [][]byte, i int) bool { return i == 3 }

func isPasswordRule(args [][]byte, i int) bool { return bytes.ContainsAny(args[i], "><#!") }

func isSecretValue(args [][]byte, i int) bool {
	return i > 2 && i%2 == 1 && !config.IsPublic(string(args[i-1]))
}

// Covers reports whether this form of the command is logged. r may be nil.
func (r *Rule) Covers(args [][]byte) bool { return r != nil && (r.when == nil || r.when(args)) }

// Skips reports whether a reply needs no line. If a command with secrets is refused, they may be in any of its words, or in the error.
func (r *Rule) Skips(reply []byte) bool {
	if r.hides != nil && bytes.HasPrefix(reply, []byte("-")) {
		return true
	}
	if r.acks && string(reply) == ":1\r\n" {
		return true
	}
	return r.routine && string(reply) == ":0\r\n"
}

// A line has about textMax bytes of a command, and at most wordMax of an argument or a reply.
const (
	textMax = 512
	wordMax = 200
)

// Text returns the command for a line.
func (r *Rule) Text(args [][]byte) string {
	text := r.Name
	for i := 1; i < len(args); i++ {
		switch {
		case len(text) > textMax:
			return fmt.Sprintf("%s (and %d more)", text, len(args)-i)
		case r.hides != nil && r.hides(args, i):
			text += " <hidden>"
		default:
			text += " " + Word(args[i])
		}
	}
	return text
}

// Word shortens an argument, and quotes it if its ends would be unclear.
func Word(b []byte) string {
	word := shorten(b)
	if word == "" || strings.ContainsAny(word, " \"\r\n") {
		return strconv.Quote(word)
	}
	return word
}

func shorten(b []byte) string {
	if len(b) > wordMax {
		return string(b[:wordMax]) + "..."
	}
	return string(b)
}

// Result describes a reply in RESP. It is empty if the client got none.
func (r *Rule) Result(reply []byte) string {
	if len(reply) == 0 {
		return "no reply"
	}
	switch kind, n, rest, _ := resp.CutHead(reply); {
	case r.hasJobs && kind != '-':
		return "OK"
	case kind == ':':
		return strings.TrimSpace(strconv.Itoa(n) + " " + r.counts)
	case kind == '$':
		return shorten(bytes.TrimSpace(rest))
	default:
		return strings.Join(strings.Fields(shorten(reply[1:])), " ")
	}
}
