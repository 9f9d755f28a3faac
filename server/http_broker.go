package server

import (
	"cmp"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/stats"
	"github.com/disqo/disqo/store"
)

// httpBroker implements httpapi.Broker: it gives the HTTP side access to the server. Call is in http_call.go.
type httpBroker struct{ s *Server }

// Ready implements httpapi.Broker.
func (h httpBroker) Ready() error {
	if reason := h.s.unready(); reason != "" {
		return httpapi.NotReady(reason)
	}
	return nil
}

// Full implements httpapi.Broker.
func (h httpBroker) Full() string {
	switch s := h.s; {
	case s.Node.AOF.Info().Full != nil:
		return "the disk of the append-only file is full"
	case s.Node.Shards.MemoryLevel() >= 2:
		return "it is out of memory: more than 95 per cent of maxmemory is used"
	}
	return ""
}

// Admits implements httpapi.Broker. Protected mode holds for both ports.
func (h httpBroker) Admits(address string) bool {
	if cfg := h.s.Config.Get(); !cfg.ProtectedMode || !cfg.Open() {
		return true
	}
	addr, err := netip.ParseAddrPort(address)
	return err == nil && addr.Addr().Unmap().IsLoopback()
}

// Open implements httpapi.Broker.
func (h httpBroker) Open() bool { return h.s.Config.Get().Open() }

// Login implements httpapi.Broker. An unknown user name means the default user.
func (h httpBroker) Login(from, name, password string) httpapi.Login {
	cfg := h.s.Config.Get()
	if cfg.Account(name) == nil {
		name = acl.DefaultName
	}
	l := broker.Login{Name: name, Password: acl.HashOf([]byte(password))}
	if l.Owner(cfg) == nil {
		h.s.newCaller(from, broker.Login{}).s.LogRefused(acl.ReasonAuth, name, "AUTH")
		return nil
	}
	return l
}

// MaySeeStats implements httpapi.Broker.
func (h httpBroker) MaySeeStats(who httpapi.Login, queues bool) error {
	l := asLogin(who)
	switch u := l.Owner(h.s.Config.Get()); {
	case u == nil:
		return httpapi.Fault(fault.ErrNoAuth)
	case !u.May(rightInfo):
		return httpapi.Fault(session.NoCommandPermission(u, "info"))
	case queues && !u.Every():
		return httpapi.Fault("NOPERM User " + u.Name + " has no permissions to access all queues")
	}
	return nil
}

// rightInfo is the right that a user needs to see the statistics of the node.
var rightInfo, _ = acl.RightFor("info", "")

// asLogin returns the result of Login, or that of a client without a name.
func asLogin(who httpapi.Login) broker.Login {
	l, _ := who.(broker.Login)
	return l
}

// Queues implements httpapi.Broker.
func (h httpBroker) Queues() []store.QueueStat { return h.s.listed.list(h.s.Node) }

// EachQueue implements httpapi.Broker.
func (h httpBroker) EachQueue(do func(*store.QueueStat)) {
	h.s.Node.Shards.ScanQueues(0, -1, true, func(q store.QueueStat) bool {
		do(&q)
		return true
	})
}

// Scope implements httpapi.Broker.
func (h httpBroker) Scope(who httpapi.Login) httpapi.Scope {
	l := asLogin(who)
	u := cmp.Or(l.Owner(h.s.Config.Get()), acl.Nobody)
	if u.Every() {
		return httpapi.Scope{}
	}
	return httpapi.Scope{Rules: u.Patterns(), Has: u.Queue}
}

// Overview implements httpapi.Broker.
func (h httpBroker) Overview(scope httpapi.Scope) *stats.Overview {
	return h.s.Node.Stats.Overview(scope.Has)
}

// Totals implements httpapi.Broker.
func (h httpBroker) Totals(queue string) stats.Queue {
	total, _, _ := h.s.Node.Stats.Queue([]byte(queue))
	return total
}

// Rules implements httpapi.Broker.
func (h httpBroker) Rules(queue string) *store.Rules { return h.s.Node.Rules.Book().For([]byte(queue)) }

// OperatorPause implements httpapi.Broker.
func (h httpBroker) OperatorPause(queue string) store.Pause {
	return h.s.Node.Queues.OperatorPause([]byte(queue))
}

// HiddenBy implements httpapi.Broker.
func (h httpBroker) HiddenBy(pattern string) (wider string, words []string) {
	if hidden := h.s.Node.Rules.Book().HiddenBy(pattern); hidden != nil {
		return hidden.Of, hidden.Words()
	}
	return "", nil
}

var rightQSet, _ = acl.RightFor("qset", "")

// MayChangeSettings implements httpapi.Broker.
func (h httpBroker) MayChangeSettings(who httpapi.Login) bool {
	l := asLogin(who)
	return cmp.Or(l.Owner(h.s.Config.Get()), acl.Nobody).May(rightQSet)
}

// Dashboard implements httpapi.Broker.
func (h httpBroker) Dashboard() string { return h.s.Config.Get().Dashboard }

// Broadcasts implements httpapi.Broker.
func (h httpBroker) Broadcasts(queue string) bool { return h.s.broadcasts.has(queue) }

// SetBroadcasts implements httpapi.Broker.
func (h httpBroker) SetBroadcasts(queue string, all bool) error {
	return h.s.broadcasts.set(queue, all)
}

// Check implements httpapi.Broker.
func (h httpBroker) Check(who httpapi.Login, from string, command [][]byte) error {
	if h.s.Stopping() {
		return httpapi.Fault(fault.ErrLeaving)
	}
	if refusal := h.s.newCaller(from, asLogin(who)).s.Check(command); refusal != "" {
		return httpapi.Fault(refusal)
	}
	return nil
}

// MaxJob implements httpapi.Broker.
func (h httpBroker) MaxJob() int64 { return h.s.Config.Get().MaxJobSize }

// Stats implements httpapi.Broker.
func (h httpBroker) Stats() httpapi.Stats {
	s := h.s
	st, subscriptions := &s.Stats, s.PubSub.Stats()
	out := httpapi.Stats{
		ID: s.Node.Self.ID(), Version: s.Build.Version, Commit: s.Build.Commit, Uptime: time.Since(s.Started),
		Connections: st.Connections.Total(), Rejected: st.Rejected.Total(), Connected: int64(s.Clients.Len()), Blocked: st.Blocked.Load(),
		NetInput: st.NetInput.Total(), NetOutput: st.NetOutput.Total(),
		Channels: subscriptions.Channels, Patterns: subscriptions.Patterns, Subscribers: subscriptions.Clients, Unpublished: s.Node.Publisher.Unpublished(),
		Jobs: s.Node.Shards.Counts(), QueueCount: s.Node.Shards.Queues(),
		MemoryUsed: s.Node.Shards.Used(), MemoryMax: s.Config.Get().MaxMemory,
		Log: s.Node.AOF.Info(), Loading: s.Loading(), Sick: s.Sickness() != nil,
		Known: s.Node.Peers.Size(), Reachable: s.Node.Peers.Reachable(), LostCopies: s.Node.Recovery.Copies(), Leaving: s.Node.Self.Leaving(),
		Leader: s.LeaderID(), Copies: histogram(&st.Copies), Now: s.Node.Time.Now(),
	}
	out.ClientMemoryMax, out.Evicted = s.ClientMemory.Limit(), st.Evicted.Total()
	for part, bytes := range s.ClientMemory.Usage().Parts {
		out.ClientMemory = append(out.ClientMemory, httpapi.MemoryPart{Name: broker.Part(part).String(), Bytes: bytes})
	}
	for _, cmd := range s.commands.All() {
		if cmd.WasCalled() {
			out.Commands = append(out.Commands, httpapi.Command{Name: cmd.Name, Calls: histogram(&cmd.Took)})
		}
	}
	for _, m := range s.Cluster.Members() {
		switch {
		case m.Self:
			out.Address, out.Zone = m.Address(), m.Zone
		case !m.Handshake:
			out.Peers = append(out.Peers, httpapi.Peer{ID: m.ID, Address: m.Address(), Zone: m.Zone, State: s.Node.Peers.State(m.ID), Failed: m.Failed, Leaving: m.Leaving})
		}
	}
	_, _, out.LinksSent, out.LinksRead = s.Node.Peers.LinkStats()
	out.BadMessages, _ = s.Node.BadMessages()
	return out
}

func histogram(h *broker.Histogram) httpapi.Histogram {
	buckets, count, sum := h.Read()
	return httpapi.Histogram{Buckets: buckets, Count: count, Sum: sum}
}

// listedQueues remembers which queues the HTTP side shows if there are too many to show all. A queue stays listed
// until one that needs attention takes its place, so that its series has few gaps.
type listedQueues struct {
	mu    sync.Mutex
	names []string
}

// list returns up to httpapi.QueuesMax queues, the most urgent first.
func (l *listedQueues) list(n *node.Node) []store.QueueStat {
	l.mu.Lock()
	defer l.mu.Unlock()
	const maxQueues = httpapi.QueuesMax
	list := make([]store.QueueStat, 0, min(maxQueues, n.Shards.Queues()))
	listed, now := make(map[string]bool, len(l.names)), n.Clock.Now()
	for _, name := range slices.Concat(n.Stats.Overview(nil).Urgent, l.names) {
		if listed[name] || len(list) == maxQueues {
			continue
		}
		n.Shards.ByQueue([]byte(name)).Read(func(s *store.Shard) {
			if q, ok := s.Stat(now, []byte(name), true); ok {
				list, listed[name] = append(list, q), true
			}
		})
	}
	n.Shards.ScanQueues(0, -1, true, func(q store.QueueStat) bool {
		if len(list) < maxQueues && !listed[q.Name] {
			list = append(list, q)
		}
		return len(list) < maxQueues
	})
	l.names = l.names[:0]
	for i := range list {
		l.names = append(l.names, list[i].Name)
	}
	return list
}
