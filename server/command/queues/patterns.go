package queues

import (
	"github.com/disqo/disqo/server/config/rules"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/internal/glob"
	"github.com/disqo/disqo/server/node/absence"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// QSET takes a pattern, so people give one to other commands too. But a queue's name may also contain * or ?. Such a word therefore
// counts as a name if a queue with that name is in use.

// RefusingPatterns returns a command whose first argument is a queue, and whose reply is a count. It refuses a pattern that matches other
// queues with jobs. If it matches none, the count of 0 is right either way.
func RefusingPatterns(run func(*session.Session, [][]byte)) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		if matchesOthers(s, string(args[1])) {
			if err := checkNoPattern(s, args[1]); err != nil {
				s.Fail(err)
				return
			}
		}
		run(s, args)
	}
}

// matchesOthers reports whether this node has jobs of a queue that a pattern matches, and that the client may see.
func matchesOthers(s *session.Session, pattern string) bool {
	if !rules.IsGlob(pattern) {
		return false
	}
	u := s.Access.User()
	matches := func(name string) bool { return s.Access.Sees(name) && u.Queue(name) && glob.Match(pattern, name) }
	return len(pattern) <= rules.MaxPattern && len(s.Node.Shards.LargestQueues(1, matches)) > 0
}

// checkNoPattern returns an error if a word looks like a pattern, unless a queue with that name is in use.
func checkNoPattern(s *session.Session, word []byte) error {
	if !rules.IsGlob(string(word)) {
		return nil
	}
	q := s.BeginLocalFanOut()
	c, err := countOnce(q, word, true, false)
	if err == nil && !c.inUse() && s.MayFanOut() {
		if q, err = s.BeginFanOutFor(arg.ScopeUnified, absence.Concern{Queue: word}); err == nil {
			c, err = tallyQueue(s, q, word, true, nil)
		}
	}
	if err != nil || c.inUse() {
		return err
	}
	return fault.Reply("ERR this command takes the name of one queue, not a pattern, and no queue is named '" +
		resp.Echo([]byte(s.Access.ShownName(string(word)))) + "': list the queues with QSCAN, and send it for each one")
}

// inUse reports whether a queue has jobs or waiting workers, or has had jobs lately.
func (q *queueStat) inUse() bool { return q.In+q.Len+q.Active+q.Delayed+q.Dead+q.Blocked > 0 }
