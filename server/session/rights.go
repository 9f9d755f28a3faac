package session

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node/publish"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/store/jobid"
)

// user returns the user of the client according to cfg, or nil if the client must log in first.
func (s *Session) user(cfg *config.Config) *acl.User {
	if cfg != s.userCfg && s.guest == nil { // a guest has the user that its node has sent
		s.userCfg, s.cachedUser = cfg, s.Client.Login.Load().Owner(cfg)
	}
	return s.cachedUser
}

// Authenticated reports whether the client is logged in.
func (s *Session) Authenticated(cfg *config.Config) bool { return s.user(cfg) != nil }

// SetLogin changes the user of the client.
func (s *Session) SetLogin(l broker.Login) {
	s.userCfg = nil
	s.Client.Login.Store(&l)
}

// User returns the user for whom the current command was admitted. If the client is no longer logged in, the result is
// a user without rights.
func (s *Session) User() *acl.User {
	if s.cachedUser == nil {
		return acl.Nobody
	}
	return s.cachedUser
}

// permits returns the text of an error if the user may not run the command with these arguments.
func (s *Session) permits(u *acl.User, cmd *Command, args [][]byte) (fault string) {
	sub := ""
	if len(args) > 1 && cmd.HasSubcommands() {
		sub = arg.Lower(args[1][:min(len(args[1]), longestName)])
	}
	right, name := acl.RightFor(cmd.ActsAs, sub)
	if !u.May(right) {
		s.LogRefused(acl.ReasonCommand, u.Name, name)
		return NoCommandPermission(u, name)
	}
	if channel, found := forbiddenChannel(u, cmd, args); found {
		s.LogRefused(acl.ReasonChannel, u.Name, string(channel))
		return "NOPERM No permissions to access a channel"
	}
	if u.Every() {
		return ""
	}
	if cmd.NeedsAllQueues(sub) || reachesAccess(cmd, sub, args) || hearsNothing(u, cmd, args) {
		return s.RefuseLimited(fullName(cmd, args))
	}
	object, job, found := s.forbidden(u, cmd, args)
	if !found {
		return ""
	}
	what := "the queue"
	if job {
		what = queueOfJob
	}
	return s.RefuseQueue(u, what, object)
}

// accessDirectives decide who gets in. Whoever sets one, or reads a password, can reach all jobs.
var accessDirectives = []string{"requirepass", "protected-mode", "cluster-secret", "cluster-secret-also", "sentinel-pass"}

// reachesAccess reports whether a command sets one of accessDirectives, or asks for the password by name.
func reachesAccess(cmd *Command, sub string, args [][]byte) bool {
	if cmd.Name != "config" || len(args) < 3 {
		return false
	}
	for i := 2; sub == "set" && i < len(args); i += 2 {
		if slices.Contains(accessDirectives, arg.Lower(args[i])) {
			return true
		}
	}
	return sub == "get" && arg.Is(args[2], "REQUIREPASS")
}

// hearsNothing reports whether a user without any queue subscribes to a pattern for the broker's channels. They carry only
// the jobs of the user's queues, so it would wait for ever.
func hearsNothing(u *acl.User, cmd *Command, args [][]byte) bool {
	if cmd.Flags&catalog.NamesPatterns == 0 || u.Tenant() {
		return false
	}
	return slices.ContainsFunc(args[1:], func(pattern []byte) bool {
		prefix, open := bytes.CutSuffix(pattern, []byte("*"))
		coversOwn := strings.HasPrefix(publish.JobChannel, string(prefix)) || strings.HasPrefix(publish.DeadChannel, string(prefix))
		meansOwn := open && coversOwn && bytes.HasPrefix(prefix, []byte("disqo")) // * also stands for the user's own channels
		return meansOwn || broker.OwnsChannel(pattern)
	})
}

// queueOfJob stands for a job's queue in errors, which must not tell its name.
const queueOfJob = "the queue of job"

// RefuseLimited logs that a command needs the right to all queues, and returns the text of the error.
func (s *Session) RefuseLimited(command string) (fault string) {
	u := s.User()
	s.LogRefused(acl.ReasonCommand, u.Name, command)
	return NoCommandPermission(u, command) + ": it concerns all queues, so the user needs the rule ~*"
}

// RefuseQueue logs that a user may not access a queue, and returns the text of the error. object names the queue, or what
// belongs to it.
func (s *Session) RefuseQueue(u *acl.User, what string, object []byte) (fault string) {
	s.LogRefused(acl.ReasonQueue, u.Name, string(object))
	return "NOPERM User " + u.Name + " has no permissions to access " + what + " '" + resp.Echo(object) + "'"
}

// NoCommandPermission returns the error for a user who may not run a command.
func NoCommandPermission(u *acl.User, command string) string {
	return "NOPERM User " + u.Name + " has no permissions to run the '" + command + "' command"
}

// forbidden returns the first queue in the arguments that the user may not access. For commands with job IDs, it
// returns the first job that is in such a queue, if this node knows the job; job_rights.go has the rest.
func (s *Session) forbidden(u *acl.User, cmd *Command, args [][]byte) (object []byte, job, found bool) {
	queues, err := cmd.QueuesIn(args, s.Config.Get())
	if err != nil {
		return nil, false, false // the command itself reports the error
	}
	for _, q := range queues {
		if !u.Queue(string(q)) {
			return q, false, true
		}
	}
	if cmd.Flags&catalog.NamesJobs != 0 {
		for _, word := range args[1:] {
			id, _, valid, err := arg.ParseDelivery(word)
			if err != nil {
				break // this is an option
			}
			if valid && s.holdsForeignJob(u, &id) {
				return word, true, true
			}
		}
	}
	if cmd.Flags&catalog.NamesChannels != 0 {
		for _, channel := range args[1:] {
			if queue, ok := broker.QueueOfChannel(channel); ok && !u.Queue(string(queue)) {
				return queue, false, true
			}
		}
	}
	return nil, false, false
}

// holdsForeignJob reports whether this node knows that a job is in a queue that the user may not access.
func (s *Session) holdsForeignJob(u *acl.User, id *jobid.ID) bool {
	queue, ok := s.Node.Shards.QueueOf(id)
	return ok && !u.Queue(queue)
}

// forbiddenChannel returns the first channel or pattern in the arguments that the user may not access.
func forbiddenChannel(u *acl.User, cmd *Command, args [][]byte) (name []byte, found bool) {
	names, may := args[1:], u.Channel
	switch {
	case cmd.Flags&catalog.NamesChannel != 0:
		names = names[:1]
	case cmd.Flags&catalog.NamesPatterns != 0:
		may = u.ChannelPattern
	case cmd.Flags&catalog.NamesChannels == 0:
		return nil, false
	}
	for _, name := range names {
		if !may(string(name)) {
			return name, true
		}
	}
	return nil, false
}

// LogRefused adds an entry to ACL LOG.
func (s *Session) LogRefused(reason, user, object string) {
	s.ACLLog.Add(s.refusal(reason, user, object), time.Now(), s.Config.Get().ACLLogMaxLen)
}

// refusal returns an entry for ACL LOG.
func (s *Session) refusal(reason, user, object string) acl.Event {
	context := "toplevel"
	switch {
	case s.Client.HTTP:
		context = "http"
	case s.tx != nil || s.InExec:
		context = "multi"
	}
	return acl.Event{Reason: reason, Context: context, Object: object, User: user, Client: s.Client.Line(time.Now())}
}

// RightsLost reports whether the user has lost rights since the current command was admitted. Before a client waits for
// a job, uses MONITOR or subscribes to channels, it first marks itself, and then calls RightsLost.
// Broker.CloseUnauthorized comes after a change of rights and looks for this mark. So at least one of them notices the
// change.
func (s *Session) RightsLost() bool { return s.lostRightsOf(s.User()) }

// lostRightsOf reports whether the client has fewer rights now than it had as oldUser.
func (s *Session) lostRightsOf(oldUser *acl.User) bool {
	newUser := s.user(s.Config.Get())
	return newUser != oldUser && (newUser == nil || !newUser.Covers(oldUser))
}
