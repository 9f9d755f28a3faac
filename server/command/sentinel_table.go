package command

import (
	"slices"
	"strings"

	"github.com/disqo/disqo/server/broker/pubsub"
	"github.com/disqo/disqo/server/command/admin"
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/command/connection"
	"github.com/disqo/disqo/server/command/info"
	"github.com/disqo/disqo/server/command/sentinel"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// sentinelCommands are the commands of sentinel-port. Its clients may have sent no password at all, so none of these
// may show or change jobs, channels, other clients or the configuration.
func sentinelCommands() map[string]func(*session.Session, [][]byte) {
	return map[string]func(*session.Session, [][]byte){
		"auth":         ifMasterKnown(connection.Auth),
		"client":       ifMasterKnown(sentinelClient),
		"command":      admin.Command,
		"hello":        ifMasterKnown(connection.Hello),
		"info":         info.Info,
		"ping":         ifMasterKnown(connection.Ping),
		"psubscribe":   onEvents((*session.Session).Subscribe, "psubscribe", pubsub.EventPattern),
		"punsubscribe": onEvents((*session.Session).Unsubscribe, "punsubscribe", pubsub.EventPattern),
		"quit":         connection.Quit,
		"role":         sentinel.RoleOfSentinel,
		"sentinel":     sentinel.Sentinel,
		"subscribe":    onEvents((*session.Session).Subscribe, "subscribe", pubsub.EventChannel),
		"unsubscribe":  onEvents((*session.Session).Unsubscribe, "unsubscribe", pubsub.EventChannel),
	}
}

// NewSentinel returns the commands of sentinel-port. Those of the data port are in it too, but only say where they work.
func NewSentinel() (*session.Commands, error) {
	offered := sentinelCommands()
	table := map[string]*session.Command{}
	for _, row := range catalog.Commands {
		run := offered[row.Name]
		if run == nil {
			run = wrongPort
		}
		table[row.Name] = &session.Command{Run: run, StaysHere: true} // the leader would run the command of the data port
	}
	commands, err := session.NewCommands(table, nil)
	if err != nil {
		return nil, err
	}
	for _, cmd := range commands.All() {
		row := catalog.Command{Name: cmd.Name}
		if offered[cmd.Name] != nil {
			row = *cmd.Command
		}
		row.Flags |= catalog.Loading | catalog.Secret // MONITOR and SLOWLOG are about the data port
		cmd.Command = &row
		cmd.OtherPort = offered[cmd.Name] == nil
	}
	return commands, nil
}

func wrongPort(s *session.Session, args [][]byte) {
	master := s.Sentinel.Master(s.Client)
	s.Refuse(fault.Reply("ERR unknown command '" + resp.Echo(args[0]) + "': this is sentinel-port; send it to " + master.Address()))
}

// onEvents returns SUBSCRIBE or one of its relatives for the events of the sentinel.
func onEvents(do func(*session.Session, string, pubsub.Kind, [][]byte), name string, kind pubsub.Kind) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) { do(s, name, kind, args[1:]) }
}

// ifMasterKnown makes a command of a handshake hang up at a node that can name no master. Lettuce stays with the first sentinel
// that completes the handshake. INFO still works, and shows the state.
func ifMasterKnown(run func(*session.Session, [][]byte)) func(*session.Session, [][]byte) {
	return func(s *session.Session, args [][]byte) {
		if s.Sentinel.KnowsMaster() {
			run(s, args)
		} else {
			s.Closing = true
		}
	}
}

// sentinelClient is CLIENT with the subcommands that concern only the client itself.
func sentinelClient(s *session.Session, args [][]byte) {
	own := []string{"id", "info", "getname", "setname", "setinfo"}
	ignored := []string{"tracking", "no-evict", "no-touch"} // rueidis sends sentinels its options for the master
	switch sub := arg.Lower(args[1]); {
	case slices.Contains(own, sub):
		admin.Client(s, args)
	case slices.Contains(ignored, sub):
		s.Reply.Status("OK")
	default:
		s.Errorf("ERR unknown subcommand '%s'. On sentinel-port, CLIENT has only %s.", resp.Echo(args[1]), strings.ToUpper(strings.Join(own, ", ")))
	}
}
