package admin

import (
	"slices"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/broker/pubsub"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/subscriber"
)

const errRedirect fault.Reply = "ERR The client ID you want redirect to does not exist: " +
	"name a connection to the same node that has the same user, or subscribes to __redis__:invalidate"

// clientTracking is CLIENT TRACKING ON|OFF [option ...].
func clientTracking(s *session.Session, rest [][]byte) {
	o, err := parseTracking(s, rest)
	switch {
	case err != nil:
		s.Fail(err)
		return
	case arg.Is(rest[0], "ON"):
		s.Subscriber.StartTracking(o, s.Exec.IsRunning())
	default:
		s.Subscriber.StopTracking()
	}
	s.Reply.Status("OK")
}

// parseTracking ignores the options that only save invalidations.
func parseTracking(s *session.Session, rest [][]byte) (o subscriber.TrackingOptions, err error) {
	if !arg.Is(rest[0], "ON") && !arg.Is(rest[0], "OFF") {
		return o, fault.ErrSyntax
	}
	for i := 1; i < len(rest); i++ {
		hasValue := i+1 < len(rest)
		switch word := arg.Lower(rest[i]); {
		case word == "optin":
			o.OptIn = true
		case word == "optout":
			o.OptOut = true
		case word == "bcast":
			o.Broadcast = true
		case word == "noloop":
		case word == "prefix" && hasValue:
			i++
		case word == "redirect" && hasValue:
			i++
			o.Redirect = redirectTarget(s, rest[i])
			if o.Redirect == nil {
				return o, errRedirect
			}
		default:
			return o, fault.ErrSyntax
		}
	}
	return o, nil
}

// redirectTarget returns the client with an id, or nil if this client may not send it invalidations.
func redirectTarget(s *session.Session, word []byte) *broker.Client {
	id, ok := arg.StrictInt(word)
	c := s.Clients.Get(id)
	if !ok || c == nil || c.HTTP || c.Sentinel() {
		return nil
	}
	isChannel := func(name []byte) bool { return string(name) == subscriber.InvalidationChannel }
	listens := c.Subscribed() && slices.ContainsFunc(s.PubSub.Names(c.Subscriber.Load(), pubsub.Channel), isChannel)
	if c.UserName() != s.Client.UserName() && !listens {
		return nil
	}
	return c
}

// clientCaching is CLIENT CACHING YES|NO.
func clientCaching(s *session.Session, rest [][]byte) {
	yes := arg.Is(rest[0], "YES")
	if !yes && !arg.Is(rest[0], "NO") {
		s.Fail(arg.UsageError(fault.ErrSyntax, "CLIENT CACHING", rest, 0))
		return
	}
	if err := s.Subscriber.SetCaching(yes); err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Status("OK")
}
