package command

import (
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/pubsub"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

const errOwnChannel session.Fault = "ERR only the broker publishes on channels that begin with " + node.JobChannel + " or " + node.DeadChannel +
	"; use another name"

// PUBLISH channel message.
func publish(s *session.Session, args [][]byte) {
	channel, message := args[1], args[2]
	switch size := len(channel) + len(message); {
	case broker.OwnsChannel(channel):
		s.Fail(errOwnChannel)
	case len(message) > node.PublishMax:
		s.Refuse(&resp.TooLargeError{Size: int64(len(message)), Limit: node.PublishMax, Message: true})
	case size > node.PublishTotalMax:
		s.Refuse(&resp.TooLargeError{Size: int64(size), Limit: node.PublishTotalMax, Whole: true})
	default:
		s.Node.AwaitPublish(size)
		s.Reply.Int(int64(s.Publish(channel, message)))
	}
}

// SUBSCRIBE channel [channel ...]
func subscribe(s *session.Session, args [][]byte) { s.Subscribe("subscribe", pubsub.Channel, args[1:]) }

// PSUBSCRIBE pattern [pattern ...]
func pSubscribe(s *session.Session, args [][]byte) {
	s.Subscribe("psubscribe", pubsub.Pattern, args[1:])
}

// UNSUBSCRIBE [channel ...]
func unsubscribe(s *session.Session, args [][]byte) {
	s.Unsubscribe("unsubscribe", pubsub.Channel, args[1:])
}

// PUNSUBSCRIBE [pattern ...]
func pUnsubscribe(s *session.Session, args [][]byte) {
	s.Unsubscribe("punsubscribe", pubsub.Pattern, args[1:])
}

// PUBSUB CHANNELS [pattern] | NUMSUB [channel ...] | NUMPAT. All are about the subscribers of this node.
func pubSub(s *session.Session, args [][]byte) {
	switch sub, rest := session.Lower(args[1]), args[2:]; {
	case sub == "channels" && len(rest) <= 1:
		listChannels(s, rest)
	case sub == "numsub":
		countSubscribers(s, rest)
	case sub == "numpat" && len(rest) == 0:
		s.Reply.Int(int64(s.PubSub.Stats().Patterns))
	case sub == "channels":
		noSubcommand(s, session.Fault("ERR unknown subcommand or wrong number of arguments for '"+resp.Echo(args[1])+"'. Try PUBSUB HELP."), "PUBSUB", args)
	case sub == "numpat":
		s.Reply.Error("ERR wrong number of arguments for 'pubsub|numpat' command")
	default:
		noSubcommand(s, session.Fault("ERR unknown subcommand '"+resp.Echo(args[1])+"'. Try PUBSUB HELP."), "PUBSUB", args)
	}
}

// listChannels is PUBSUB CHANNELS. It leaves out the channels that are hidden from the user.
func listChannels(s *session.Session, patterns [][]byte) {
	channels := s.PubSub.Channels(patterns...)
	visible, err := s.VisibleChannels(channels)
	if err != nil {
		s.Fail(err)
		return
	}
	shown := channels[:0]
	for i, name := range channels {
		if visible[i] {
			shown = append(shown, name)
		}
	}
	s.Reply.Array(len(shown))
	for _, name := range shown {
		s.Reply.Bulk(name)
	}
}

// countSubscribers is PUBSUB NUMSUB. For a tenant, a hidden channel has no subscribers.
func countSubscribers(s *session.Session, channels [][]byte) {
	visible, err := s.VisibleChannels(channels)
	if err != nil {
		s.Fail(err)
		return
	}
	s.Reply.Array(2 * len(channels))
	for i, name := range channels {
		n := 0
		if visible[i] || !s.User().Tenant() {
			n = s.PubSub.Subscribers(string(name))
		}
		s.Reply.Bulk(name)
		s.Reply.Int(int64(n))
	}
}
