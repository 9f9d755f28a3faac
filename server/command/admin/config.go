package admin

import (
	"errors"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// CONFIG GET pattern | SET name value [name value ...] | RESETSTAT | REWRITE
func Config(s *session.Session, args [][]byte) {
	words := map[string]int{"get": 3, "set": 4, "resetstat": 2, "rewrite": 2}
	sub := arg.Lower(args[1])
	want, ok := words[sub]
	setsSeveral := sub == "set" && len(args) > want && len(args)%2 == 0
	switch {
	case !ok:
		reply.NoSubcommand(s, "ERR CONFIG subcommand must be one of GET, SET, RESETSTAT, REWRITE", "CONFIG", args)
		return
	case len(args) != want && !setsSeveral:
		reply.NoSubcommand(s, fault.Reply("ERR Wrong number of arguments for CONFIG "+resp.Echo(args[1])), "CONFIG", args)
		return
	}
	switch sub {
	case "get":
		pairs := s.Config.Match(string(args[2]))
		if !s.Access.User().Every() { // with the password of default, it could reach all queues
			pairs = slices.DeleteFunc(pairs, func(p config.Pair) bool { return p.Name == "requirepass" })
		}
		s.Reply.Map(len(pairs))
		for _, p := range pairs {
			s.Reply.BulkString(p.Name)
			s.Reply.BulkString(p.Value)
		}
	case "set":
		pairs := make([]string, len(args)-2)
		for i, a := range args[2:] {
			pairs[i] = string(a)
		}
		configSet(s, pairs)
	case "resetstat":
		resetStats(s)
		s.Reply.Status("OK")
	case "rewrite":
		configRewrite(s)
	}
}

// sleepLimits has the directives that a connection has read before it began to sleep. It must wake up to apply new values.
type sleepLimits struct {
	timeouts  [5]int
	passwords [2]string
	input     int64
	output    config.OutputLimits
}

func sleepLimitsOf(c *config.Config) sleepLimits {
	return sleepLimits{
		[...]int{c.Timeout, c.CommandTimeout, c.AuthTimeout, c.ClientWriteTimeout, c.ClusterNodeTimeout},
		[...]string{c.RequirePass, c.SentinelPass}, c.ClientInputBufferLimit, c.ClientOutputBufferLimit,
	}
}

func configSet(s *session.Session, pairs []string) {
	old := s.Config.Get()
	err := s.Config.Update(pairs...)
	var unknown *config.UnknownError
	var invalid *config.InvalidError
	switch {
	case err == nil:
		for i := 0; i < len(pairs); i += 2 {
			if strings.EqualFold(pairs[i], "requirepass") {
				updateLogin(s, pairs[i+1])
				s.Closing = s.CloseUnauthorized(old, s.Client, true) || s.Closing
			}
		}
		if old.SentinelPass != s.Config.Get().SentinelPass {
			s.Closing = s.CloseUnauthorized(old, s.Client, true) || s.Closing
		}
		if sleepLimitsOf(old) != sleepLimitsOf(s.Config.Get()) {
			s.Clients.WakeAll()
		}
		s.Reply.Status("OK")
	case errors.As(err, &unknown):
		s.Fail(unsupportedDirective(unknown.Name))
	case errors.As(err, &invalid) && strings.EqualFold(invalid.Name, "dir"):
		s.Errorf("ERR Changing directory: %s", fault.Sentence(invalid.Why))
	case errors.As(err, &invalid):
		s.Errorf("ERR Invalid argument '%s' for CONFIG SET '%s': %s", resp.Echo([]byte(invalid.Value)), resp.Echo([]byte(invalid.Name)), invalid.Why)
	case len(pairs) == 2 && strings.EqualFold(pairs[0], "appendonly"):
		s.Log.Warn("the append-only file could not be switched; fix the error and repeat CONFIG SET", "to", pairs[1], "error", err)
		s.Errorf("ERR Unable to turn %s AOF. Check server logs: %s", map[bool]string{true: "on", false: "off"}[strings.EqualFold(pairs[1], "yes")], err)
	default:
		s.Errorf("ERR %s", err)
	}
}

// unsupportedDirective returns the error for a directive that CONFIG SET does not know or cannot change. It may suggest
// a similar name.
func unsupportedDirective(name string) fault.Reply {
	begin := fault.Reply("ERR Unsupported CONFIG parameter: " + resp.Echo([]byte(name)))
	var settable []string
	for _, d := range config.Directives() {
		switch {
		case strings.EqualFold(d.Name, name):
			return begin
		case d.Settable:
			settable = append(settable, d.Name)
		}
	}
	if similar := config.Nearest(name, settable); similar != "" {
		return begin + fault.Reply(", did you mean '"+similar+"'?")
	}
	return begin
}

// updateLogin keeps a default user logged in after it has changed requirepass, because this user knows the new
// password. If requirepass was removed, the login does not change.
func updateLogin(s *session.Session, value string) {
	if value != "" && s.Client.UserName() == acl.DefaultName {
		s.Access.SetLogin(broker.Login{Name: acl.DefaultName, Password: acl.HashOf([]byte(value))})
	}
}

func configRewrite(s *session.Session) {
	err := s.Config.Rewrite()
	switch {
	case err == nil:
		s.Reply.Status("OK")
	case errors.Is(err, config.ErrNoFile):
		s.Reply.Error("ERR The server is running without a config file")
	default:
		s.Log.Warn("rewriting the configuration file failed; check permissions and free space, then repeat CONFIG REWRITE",
			"file", s.Config.File(), "error", err)
		s.Errorf("ERR Rewriting config file: %s", err)
	}
}

func resetStats(s *session.Session) {
	s.Stats.Reset()
	s.ResetRefusals()
	s.Commands.Reset()
}
