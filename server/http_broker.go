package server

import (
	"cmp"
	"net/netip"
	"sync"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/stats"
)

// joinTimeout is how long a node with the directive join is not ready if it finds no other node. After that it may be
// the first node of a new cluster.
const joinTimeout = 15 * time.Second

// httpBroker implements httpapi.Broker: it gives the HTTP side access to the server. Call is in http_call.go.
type httpBroker struct{ s *Server }

// Ready implements httpapi.Broker.
func (h httpBroker) Ready() error {
	s := h.s
	switch sick := s.Sickness(); {
	case s.Stopping() || s.delaying.Load():
		return httpapi.NotReady("it is stopping")
	case s.Loading():
		return httpapi.NotReady("the append-only file is being loaded")
	case sick != nil:
		return httpapi.NotReady(sick.Reason)
	case s.Node.Leaving():
		return httpapi.NotReady("it is leaving the cluster")
	case s.Cluster.CheckVersions() != nil:
		return httpapi.NotReady("most other nodes run version 0.1 or 0.2: upgrade them to 0.3 first (from 0.1 by way of 0.2)")
	case len(s.Config.Get().Join) > 0 && s.Node.Size() == 1 && time.Since(s.Started) < joinTimeout:
		return httpapi.NotReady("it has not found the nodes that it shall join")
	}
	return nil
}

// Full implements httpapi.Broker.
func (h httpBroker) Full() string {
	switch s := h.s; {
	case s.Node.LogInfo().Full != nil:
		return "the disk of the append-only file is full"
	case s.Node.MemoryLevel() >= 2:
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
		return httpapi.Fault(session.ErrNoAuth)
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
func (h httpBroker) Queues() []node.QueueStat { return h.s.listed.list(h.s.Node) }

// EachQueue implements httpapi.Broker.
func (h httpBroker) EachQueue(do func(*node.QueueStat)) {
	h.s.Node.ScanQueues(0, -1, true, func(q node.QueueStat) bool {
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

// ClusterQueues implements httpapi.Broker.
func (h httpBroker) ClusterQueues() (queues map[string]stats.Queue, nodes int) {
	return h.s.Node.ClusterStats().Queues()
}

// Totals implements httpapi.Broker.
func (h httpBroker) Totals(queue string) stats.Queue {
	total, _, _ := h.s.Node.ClusterStats().Queue([]byte(queue))
	return total
}

// Rules implements httpapi.Broker.
func (h httpBroker) Rules(queue string) *node.Rules { return h.s.Node.Rules().For([]byte(queue)) }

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
		return httpapi.Fault(session.ErrLeaving)
	}
	if fault := h.s.newCaller(from, asLogin(who)).s.Check(command); fault != "" {
		return httpapi.Fault(fault)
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
		ID: s.Node.ID(), Version: s.Build.Version, Commit: s.Build.Commit, Uptime: time.Since(s.Started),
		Connections: st.Connections.Total(), Rejected: st.Rejected.Total(), Connected: int64(s.Clients.Len()), Blocked: st.Blocked.Load(),
		NetInput: st.NetInput.Total(), NetOutput: st.NetOutput.Total(),
		Channels: subscriptions.Channels, Patterns: subscriptions.Patterns, Subscribers: subscriptions.Clients, Unpublished: s.Node.Unpublished(),
		Jobs: s.Node.Counts(), QueueCount: s.Node.Queues(),
		MemoryUsed: s.Node.Used(), MemoryMax: s.Config.Get().MaxMemory,
		Log: s.Node.LogInfo(), Loading: s.Loading(), Sick: s.Sickness() != nil,
		Known: s.Node.Size(), Reachable: s.Node.Reachable(), LostCopies: s.Node.Copies(), Leaving: s.Node.Leaving(),
		Leader: s.LeaderID(), Copies: histogram(&st.Copies),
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
			out.Peers = append(out.Peers, httpapi.Peer{ID: m.ID, Address: m.Address(), Zone: m.Zone, State: s.Node.PeerState(m.ID), Failed: m.Failed, Leaving: m.Leaving})
		}
	}
	_, _, out.LinksSent, out.LinksRead = s.Node.LinkStats()
	out.BadMessages, _ = s.Node.BadMessages()
	return out
}

func histogram(h *broker.Histogram) httpapi.Histogram {
	buckets, count, sum := h.Read()
	return httpapi.Histogram{Buckets: buckets, Count: count, Sum: sum}
}

// listedQueues remembers which queues the HTTP side shows if there are too many to show all. A queue stays listed as
// long as it exists, so the metrics always show the same queues.
type listedQueues struct {
	mu    sync.Mutex
	names []string
}

// list returns up to httpapi.QueuesMax queues.
func (l *listedQueues) list(n *node.Node) []node.QueueStat {
	l.mu.Lock()
	defer l.mu.Unlock()
	const maxQueues = httpapi.QueuesMax
	list := make([]node.QueueStat, 0, min(maxQueues, n.Queues()))
	n.ScanQueues(0, -1, true, func(q node.QueueStat) bool {
		list = append(list, q)
		return len(list) <= maxQueues
	})
	if len(list) <= maxQueues {
		l.names = nil
		return list
	}
	list = list[:0]
	listed := make(map[string]bool, len(l.names))
	for _, name := range l.names {
		if q, ok := n.QueueStat([]byte(name)); ok {
			list = append(list, q)
			listed[name] = true
		}
	}
	n.ScanQueues(0, -1, true, func(q node.QueueStat) bool {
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
