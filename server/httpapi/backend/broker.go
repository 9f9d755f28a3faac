package backend

import (
	"cmp"
	"net/netip"
	"time"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/broker/audit"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/server/node/stats"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/access"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
)

// Options has what a Backend needs from its server. All fields are required.
type Options struct {
	Broker   *broker.Broker
	Commands *session.Commands
	// Unready returns why the node should get no new clients, or "".
	Unready func() string
	// BeginRequest returns false if the server is stopping. Otherwise, a later stop waits for the matching call of EndRequest.
	BeginRequest func() bool
	EndRequest   func()
}

// Backend implements httpapi.Broker. It is safe for concurrent use.
type Backend struct {
	Options
	broadcasts *broadcasts
	listed     listedQueues
	health     peerHealth
}

// New returns a backend that keeps the RestMQ policies of queues in policyFile. The file need not exist yet.
func New(o Options, policyFile string) (*Backend, error) {
	broadcasts, err := readBroadcasts(policyFile)
	if err != nil {
		return nil, err
	}
	return &Backend{Options: o, broadcasts: broadcasts}, nil
}

// Ready implements httpapi.Broker.
func (b *Backend) Ready() error {
	if reason := b.Unready(); reason != "" {
		return httpapi.NotReady(reason)
	}
	return nil
}

// Full implements httpapi.Broker.
func (b *Backend) Full() string {
	switch s := b.Broker; {
	case s.Node.AOF.Info().Full != nil:
		return "the disk of the append-only file is full"
	case s.Node.Shards.MemoryLevel() >= 2:
		return "it is out of memory: more than 95 per cent of maxmemory is used"
	}
	return ""
}

// Admits implements httpapi.Broker. Protected mode holds for both ports.
func (b *Backend) Admits(address string) bool {
	if cfg := b.Broker.Config.Get(); !cfg.ProtectedMode || !cfg.Open() {
		return true
	}
	addr, err := netip.ParseAddrPort(address)
	return err == nil && addr.Addr().Unmap().IsLoopback()
}

// Open implements httpapi.Broker.
func (b *Backend) Open() bool { return b.Broker.Config.Get().Open() }

// Login implements httpapi.Broker. An unknown user name means the default user.
func (b *Backend) Login(from, name, password string) httpapi.Login {
	cfg := b.Broker.Config.Get()
	if cfg.Account(name) == nil {
		name = acl.DefaultName
	}
	l := broker.Login{Name: name, Password: acl.HashOf([]byte(password))}
	if l.UserIn(cfg) == nil {
		b.newCaller(from, broker.Login{}).s.Access.LogRefused(acl.ReasonAuth, name, "AUTH")
		return nil
	}
	return l
}

// MaySeeStats implements httpapi.Broker.
func (b *Backend) MaySeeStats(who httpapi.Login, queues bool) error {
	l := asLogin(who)
	switch u := l.UserIn(b.Broker.Config.Get()); {
	case u == nil:
		return httpapi.Fault(fault.ErrNoAuth)
	case !u.May(rightInfo):
		return httpapi.Fault(access.NoCommandPermission(u, "info"))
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
func (b *Backend) Queues() []model.QueueStat { return b.listed.list(b.Broker.Node) }

// EachQueue implements httpapi.Broker.
func (b *Backend) EachQueue(do func(*model.QueueStat)) {
	b.Broker.Node.Shards.ScanQueues(0, -1, model.AllQueues, func(q model.QueueStat) bool {
		do(&q)
		return true
	})
}

// Scope implements httpapi.Broker.
func (b *Backend) Scope(who httpapi.Login) httpapi.Scope {
	l := asLogin(who)
	u := cmp.Or(l.UserIn(b.Broker.Config.Get()), acl.Nobody)
	if u.Every() {
		return httpapi.Scope{}
	}
	return httpapi.Scope{Rules: u.Patterns(), Has: u.Queue}
}

// Overview implements httpapi.Broker.
func (b *Backend) Overview(scope httpapi.Scope) *stats.Overview {
	return b.Broker.Node.Stats.Overview(scope.Has)
}

// Totals implements httpapi.Broker.
func (b *Backend) Totals(queue string) stats.Queue {
	total, _, _ := b.Broker.Node.Stats.Queue([]byte(queue))
	return total
}

// Rules implements httpapi.Broker.
func (b *Backend) Rules(queue string) *model.Rules {
	return b.Broker.Node.Rules.Book().For([]byte(queue))
}

// OperatorPause implements httpapi.Broker.
func (b *Backend) OperatorPause(queue string) model.Pause {
	return b.Broker.Node.Queues.OperatorPause([]byte(queue))
}

// HiddenBy implements httpapi.Broker.
func (b *Backend) HiddenBy(pattern string) (wider string, words []string) {
	if hidden := b.Broker.Node.Rules.Book().HiddenBy(pattern); hidden != nil {
		return hidden.Of, hidden.Words()
	}
	return "", nil
}

var rightQSet, _ = acl.RightFor("qset", "")

// MayChangeSettings implements httpapi.Broker.
func (b *Backend) MayChangeSettings(who httpapi.Login) bool {
	l := asLogin(who)
	return cmp.Or(l.UserIn(b.Broker.Config.Get()), acl.Nobody).May(rightQSet)
}

// Dashboard implements httpapi.Broker.
func (b *Backend) Dashboard() string { return b.Broker.Config.Get().Dashboard }

// Broadcasts implements httpapi.Broker.
func (b *Backend) Broadcasts(queue string) bool { return b.broadcasts.has(queue) }

// SetBroadcasts implements httpapi.Broker.
func (b *Backend) SetBroadcasts(who httpapi.Login, from, queue string, all bool) error {
	if err := b.broadcasts.set(queue, all); err != nil {
		return err
	}
	source := audit.Source{User: cmp.Or(asLogin(who).Name, acl.DefaultName), Name: "policy"}
	policy := "roundrobin"
	if all {
		policy = "broadcast"
	}
	if log := b.Broker.Audit; log.Admit(source) {
		log.Write(audit.Entry{Source: source, Client: from, Command: "policy " + audit.Word([]byte(queue)), Result: policy})
	}
	return nil
}

// Check implements httpapi.Broker.
func (b *Backend) Check(who httpapi.Login, from string, command [][]byte) error {
	if b.Broker.Stopping() {
		return httpapi.Fault(fault.ErrLeaving)
	}
	if refusal := b.newCaller(from, asLogin(who)).s.Check(command); refusal != "" {
		return httpapi.Fault(refusal)
	}
	return nil
}

// MaxJob implements httpapi.Broker.
func (b *Backend) MaxJob() int64 { return b.Broker.Config.Get().MaxJobSize }

// Stats implements httpapi.Broker.
func (b *Backend) Stats() httpapi.Stats {
	s := b.Broker
	st := &s.Stats
	subscriptions := s.PubSub.Stats()
	out := httpapi.Stats{
		ID: s.Node.Self.ID(), Version: s.Build.Version, Commit: s.Build.Commit, Uptime: time.Since(s.Started),
		Connections: st.Connections.Total(), Rejected: st.Rejected.Total(), Connected: int64(s.Clients.Len()), Blocked: st.Blocked.Load(),
		NetInput: st.NetInput.Total(), NetOutput: st.NetOutput.Total(),
		Channels: subscriptions.Channels, Patterns: subscriptions.Patterns, Subscribers: subscriptions.Clients, Unpublished: s.Node.Publisher.Unpublished(),
		Jobs: s.Node.Shards.Counts(), QueueCount: s.Node.Shards.Queues(),
		MemoryUsed: s.Node.Shards.Used(), MemoryMax: s.Config.Get().MaxMemory,
		Log: s.Node.AOF.Info(), Loading: s.Loading(), Health: healthOf(s),
		Known: s.Node.Peers.Size(), Reachable: s.Node.Peers.Reachable(), LostCopies: s.Node.Recovery.Copies(), Leaving: s.Node.Self.Leaving(),
		Leader: s.LeaderID(), Copies: histogram(&st.Copies), Now: s.Node.Time.Now(),
	}
	out.ClientMemoryMax = s.ClientMemory.Limit()
	out.Evicted = st.Evicted.Total()
	out.Admission = s.Refusal()
	out.Refusals = map[admission.Cause]uint64{}
	for _, cause := range admission.Causes {
		out.Refusals[cause] = s.Node.Admission.Refusals(cause)
	}
	for part, bytes := range s.ClientMemory.Usage().Parts {
		out.ClientMemory = append(out.ClientMemory, httpapi.MemoryPart{Name: broker.Part(part).String(), Bytes: bytes})
	}
	for _, cmd := range b.Commands.All() {
		if cmd.WasCalled() {
			out.Commands = append(out.Commands, httpapi.Command{Name: cmd.Name, Calls: histogram(&cmd.Took)})
		}
	}
	for _, m := range s.Cluster.Members() {
		switch {
		case m.Self:
			out.Address = m.Address()
			out.Zone = m.Zone
		case !m.Handshake:
			link := s.Node.Peers.State(m.ID)
			out.Peers = append(out.Peers, httpapi.Peer{
				ID: m.ID, Address: m.Address(), Zone: m.Zone, State: link, Failed: m.Failed, Leaving: m.Leaving, Admission: b.admissionOf(&link, out.Admission),
			})
		}
	}
	_, _, out.LinksSent, out.LinksRead = s.Node.Peers.LinkStats()
	out.BadMessages, _ = s.Node.BadMessages()
	out.Drift = s.Drift.Differences()
	out.Unjoined = s.Unjoined()
	out.Voters = s.Node.Peers.Voters()
	out.Unprotected = s.Node.Peers.RuleGap().Name != ""
	return out
}

// admissionOf judges a peer by the memory that it has reported. That says nothing about its disk or its queues. A peer near its limit
// gets the cause of this node, so that the nodes of a full cluster look alike while workers free a little memory.
func (b *Backend) admissionOf(link *peers.State, own admission.State) admission.State {
	state := admission.State{Used: link.MemoryUsed, Limit: b.Broker.Node.Admission.LimitFor(link.MemoryMax)}
	shortHere := own.Cause == admission.Memory || own.Cause == admission.LargeQueues
	switch {
	case peers.MemoryLevel(link.MemoryUsed, link.MemoryMax) > 0:
		state.Cause = admission.Memory
	case shortHere && state.Limit > 0 && state.Used > state.Limit/100*atLimitPercent:
		state.Cause = own.Cause
	}
	return state
}

const atLimitPercent = 98

func histogram(h *broker.Histogram) httpapi.Histogram {
	buckets, count, sum := h.Read()
	return httpapi.Histogram{Buckets: buckets, Count: count, Sum: sum}
}

// CoversCluster implements httpapi.Broker.
func (b *Backend) CoversCluster() bool {
	return arg.ScopeUnset.Resolve(b.Broker.Config.Get()) == arg.ScopeUnified
}

// MayMissJobs implements httpapi.Broker.
func (b *Backend) MayMissJobs(ids ...string) bool {
	var valid []jobid.ID
	for _, text := range ids {
		if id, _, ok, _ := arg.ParseDelivery([]byte(text)); ok {
			valid = append(valid, id)
		}
	}
	return b.Broker.Node.OwnerCalls.MayMiss(valid...)
}

// QueueTimes implements httpapi.QueueTimer.
func (b *Backend) QueueTimes(queue string) model.Times {
	t, _ := b.Broker.Node.Shards.QueueTimes([]byte(queue))
	return t
}
