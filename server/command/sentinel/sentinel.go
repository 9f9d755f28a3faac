package sentinel

import (
	"fmt"
	"strconv"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
)

// ROLE, on the data port. Every node accepts every command, so each is a master without replicas.
func Role(s *session.Session, _ [][]byte) {
	s.Reply.Array(3)
	s.Reply.BulkString("master")
	s.Reply.Int(0)
	s.Reply.Array(0)
}

// SENTINEL, on the data port.
func OnDataPort(s *session.Session, args [][]byte) {
	advice := "set sentinel-port, and send it there"
	if s.Sentinel.Port != 0 {
		advice = fmt.Sprint("send it to sentinel-port, which is ", s.Sentinel.Port)
	}
	s.Errorf("ERR unknown command '%s': %s", resp.Echo(args[0]), advice)
}

// ROLE, on sentinel-port.
func RoleOfSentinel(s *session.Session, _ [][]byte) {
	s.Reply.Array(2)
	s.Reply.BulkString("sentinel")
	s.Reply.Array(1)
	s.Reply.BulkString(s.Config.Get().SentinelName)
}

// SENTINEL subcommand ...
func Sentinel(s *session.Session, args [][]byte) {
	switch sub := arg.Lower(args[1]); sub {
	case "masters", "myid":
		if len(args) != 2 {
			wrongSentinelArgs(s, sub, args)
		} else if sub == "myid" {
			s.Reply.BulkString(s.Node.Self.ID())
		} else if master, ok := findMaster(s); ok {
			s.Reply.Array(1)
			masterRecord(s, master)
		}
	case "get-master-addr-by-name", "master", "sentinels", "replicas", "slaves", "ckquorum":
		if len(args) != 3 {
			wrongSentinelArgs(s, sub, args)
		} else {
			aboutMaster(s, sub, string(args[2]))
		}
	case "failover":
		s.Reply.Error("ERR SENTINEL FAILOVER is not supported: to move the lead, send the leader CLUSTER LEAVING yes, and then no")
	case "monitor", "remove", "reset", "set", "config", "flushconfig":
		s.Errorf("ERR SENTINEL %s is not supported: the nodes elect the master themselves, and sentinel-name has its name", resp.Echo(args[1]))
	default:
		reply.NoSubcommand(s, fault.Reply("ERR unknown subcommand '"+resp.Echo(args[1])+"'. Try SENTINEL HELP."), "SENTINEL", args)
	}
}

func wrongSentinelArgs(s *session.Session, sub string, args [][]byte) {
	reply.NoSubcommand(s, fault.Reply("ERR wrong number of arguments for 'sentinel|"+sub+"' command"), "SENTINEL", args)
}

// aboutMaster executes the subcommands that take the name of the master.
func aboutMaster(s *session.Session, sub, name string) {
	known := name == s.Config.Get().SentinelName
	switch {
	case sub == "get-master-addr-by-name" && known:
		if master, ok := findMaster(s); ok {
			s.Reply.Array(2)
			s.Reply.BulkString(master.Host)
			s.Reply.BulkString(strconv.Itoa(master.Port))
		}
	case sub == "get-master-addr-by-name":
		s.Reply.NullArray()
	case !known:
		s.Reply.Error("ERR No such master with that name") // clients compare the whole text
	case sub == "master":
		if master, ok := findMaster(s); ok {
			masterRecord(s, master)
		}
	case sub == "sentinels":
		sentinelRecords(s)
	case sub == "ckquorum":
		checkQuorum(s)
	default: // replicas: a client would read from them to spare the master, but they forward to it
		s.Reply.Array(0)
	}
}

// checkQuorum replies whether another node could become the master if any one fails.
func checkQuorum(s *session.Session) {
	p := s.Node.Peers
	switch {
	case p.Voters() == 0:
		s.Reply.Status("OK A failover needs no quorum")
	case !p.SurvivesAnyStop():
		s.Errorf("NOQUORUM Too few of the %d voters are running to authorize a failover", p.Voters())
	default:
		s.Reply.Status("OK Quorum and failover authorization can be reached")
	}
}

// findMaster returns the master. If no node is known to work, for example while this one loads its AOF, it closes the
// connection without a reply. All clients then ask the next sentinel, but some give up after an error or a null.
func findMaster(s *session.Session) (master broker.Endpoint, ok bool) {
	master = s.Sentinel.Master(s.Client)
	if master.Failed {
		s.Closing = true
	}
	return master, !master.Failed
}

func masterRecord(s *session.Session, master broker.Endpoint) {
	others := len(s.Sentinel.Others(s.Client))
	record(s, s.Config.Get().SentinelName, master, "master",
		"role-reported", "master", "num-slaves", "0", "num-other-sentinels", strconv.Itoa(others), "quorum", "1")
}

func sentinelRecords(s *session.Session) {
	others := s.Sentinel.Others(s.Client)
	s.Reply.Array(len(others))
	for _, e := range others {
		flags := "sentinel"
		if e.Failed {
			flags = "s_down,sentinel,disconnected"
		}
		record(s, e.ID, e, flags)
	}
}

// record writes the fields that describe a node, in the order of Redis, because Predis finds them by position. more has
// further names and values in turn.
func record(s *session.Session, name string, e broker.Endpoint, flags string, more ...string) {
	words := append([]string{"name", name, "ip", e.Host, "port", strconv.Itoa(e.Port), "runid", e.ID, "flags", flags}, more...)
	s.Reply.Map(len(words) / 2)
	for _, w := range words {
		s.Reply.BulkString(w)
	}
}
