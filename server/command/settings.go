package command

import (
	"errors"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/rules"
	"github.com/disqo/disqo/server/session"
)

// QSET pattern option ...
func qSet(s *session.Session, args [][]byte) {
	pattern, words := string(args[1]), make([]string, len(args)-2)
	for i := range words {
		words[i] = string(args[2+i])
	}
	options, err := rules.Parse(words)
	var wrong *rules.WordError
	switch {
	case len(words) == 0:
		err = session.Fault("ERR QSET needs a setting, such as RATE 50 1; QUNSET removes all settings of a pattern")
	case errors.As(err, &wrong):
		err = session.UsageError(session.ErrSyntax, "QSET", args, 2+wrong.Index)
	case err == nil:
		err = checkPattern(s, pattern)
	}
	if err == nil {
		err = s.Node.SetRules(pattern, options, &s.Logged)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	awaitPeers(s)
	s.Log.Info("the settings of queues were changed", "pattern", pattern, "settings", strings.Join(options.Words(), " "), "client", s.Client.Addr)
	s.Reply.Status("OK")
}

// QUNSET pattern
func qUnset(s *session.Session, args [][]byte) {
	pattern, existed := string(args[1]), false
	err := checkPattern(s, pattern)
	if err == nil {
		existed, err = s.Node.UnsetRules(pattern, &s.Logged)
	}
	if err != nil {
		s.Fail(err)
		return
	}
	if existed {
		awaitPeers(s)
		s.Log.Info("the settings of queues were removed", "pattern", pattern, "client", s.Client.Addr)
	}
	s.Reply.Int(int64(bit(existed)))
}

// checkPattern returns an error if a pattern is wrong, or reaches queues that the user may not access.
func checkPattern(s *session.Session, pattern string) error {
	if u := s.User(); rules.IsGlob(pattern) && !u.Glob(pattern) {
		return session.Fault(s.RefuseQueue(u, "all queues of the pattern", []byte(pattern)))
	}
	return rules.CheckPattern(pattern)
}

// awaitPeers returns when the nodes that answer apply the settings that this one has sent. So the client may go on at any of them.
// A silent node gets the whole table when it returns.
func awaitPeers(s *session.Session) {
	q, err := s.Inquire()
	if err != nil {
		return
	}
	s.Node.DeadlineIn(node.AskWait).Poll(func() bool {
		answers, _ := q.AskAll(settledPart)
		return !slices.ContainsFunc(answers, func(a session.Answer) bool { return string(a.Reply) == ":0\r\n" })
	})
}

const settledPart = "rules-settled"

// rulesSettled is the part that says whether a node applies all settings that it knows.
func rulesSettled(s *session.Session, _ [][]byte) { s.Reply.Int(int64(bit(!s.Node.GathersForRules()))) }

// queuesOfSettings returns the pattern or queue of QSET, QUNSET and QGET.
func queuesOfSettings(args [][]byte, _ *config.Config) ([][]byte, error) {
	return args[1:min(2, len(args))], nil
}

// QGET [queue]
func qGet(s *session.Session, args [][]byte) {
	book := s.Node.Rules()
	switch len(args) {
	case 1:
		u := s.User()
		patterns := slices.DeleteFunc(book.Patterns(), func(p string) bool {
			return !s.Sees(p) || !u.Queue(p) || rules.IsGlob(p) && !u.Glob(p)
		})
		s.Reply.Array(len(patterns))
		for _, p := range patterns {
			setting, _ := book.Find(p)
			writeSetting(s, setting)
		}
	case 2:
		if setting := book.Match(args[1]); setting != nil {
			writeSetting(s, setting)
		} else {
			s.Reply.NullArray()
		}
	default:
		s.Fail(session.UsageError(session.ErrSyntax, "QGET", args, 2))
	}
}

// writeSetting writes a setting as names and values. An option without a value has 1, and one with two has an array.
func writeSetting(s *session.Session, setting *rules.Setting) {
	r := &s.Reply
	r.Array(2 + 2*len(setting.Given) + 2*bit(setting.Node != ""))
	r.BulkString("pattern")
	r.BulkString(s.ShownName(setting.Pattern))
	for _, o := range setting.Given {
		r.BulkString(strings.ToLower(o.Name))
		switch {
		case o.Word != "":
			r.BulkString(o.Word)
		case len(o.Numbers) == 0:
			r.Int(1)
		case len(o.Numbers) > 1:
			r.Array(len(o.Numbers))
		}
		for _, n := range o.Numbers {
			r.Int(n)
		}
	}
	if setting.Node != "" {
		r.BulkString("configured-at")
		r.BulkString(setting.Node)
	}
}

const (
	defaultGroups = 100
	mostGroups    = 100_000
)

// QGROUPS queue [AFTER key] [COUNT n]
func qGroups(s *session.Session, args [][]byte) {
	from, count, err := parseQGroups(args)
	if err == nil && !s.Node.Rules().For(args[1]).HasGroups() {
		err = session.Fault("ERR the queue does not tell its groups apart: give it FAIR, ORDERED or a limit for groups with QSET")
	}
	if err != nil {
		s.Fail(err)
		return
	}
	groups, r := s.Node.Groups(args[1], from, count), &s.Reply
	r.Array(len(groups))
	for _, g := range groups {
		r.Array(10)
		r.BulkString("group")
		r.BulkString(g.Key)
		for i, name := range [...]string{"len", "active", "jobs"} {
			r.BulkString(name)
			r.Int(int64([...]int{g.Queued, g.Active, g.Jobs}[i]))
		}
		r.BulkString("waits-for")
		r.BulkString(g.Obstacle.String())
	}
}

// parseQGroups returns the first key that QGROUPS may show, and how many.
func parseQGroups(args [][]byte) (from string, count int, err error) {
	count = defaultGroups
	for i := 2; i < len(args) && err == nil; i += 2 {
		switch last := i+1 == len(args); {
		case !last && session.Is(args[i], "AFTER"):
			from = string(args[i+1]) + "\x00"
		case !last && session.Is(args[i], "COUNT"):
			var n int64
			n, err = option(args[i+1], 1, mostGroups, "ERR COUNT must be between 1 and 100000; go on with AFTER for more", "")
			count = int(n)
		default:
			err = session.UsageError(session.ErrSyntax, "QGROUPS", args, i)
		}
	}
	return from, count, err
}
