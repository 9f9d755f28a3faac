package stats

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store"
)

// lag is how long a new queue takes to appear in the totals: one round to its collector, and one from there.
const lag = 2*interval + 500

// network has nodes whose messages arrive in the next tick.
type network struct {
	t        *testing.T
	now      int64
	nodes    []*fakeNode
	wire     []func()
	messages int
	lossy    bool // all messages are lost
}

// fakeNode implements Node.
type fakeNode struct {
	*Cluster
	net      *network
	member   Member
	queued   map[string]int // jobs by queue
	down     bool
	counting []Member
}

func newNetwork(t *testing.T, size int) *network {
	net := &network{t: t, now: 1_700_000_000_000}
	for i := range size {
		n := &fakeNode{net: net, member: Member{ID: store.NodeID{byte(i + 1)}}, queued: map[string]int{}}
		n.Cluster = New(n)
		net.nodes = append(net.nodes, n)
	}
	return net
}

// run lets some milliseconds pass.
func (net *network) run(ms int64) {
	for end := net.now + ms; net.now < end; net.now += 100 {
		wire := net.wire
		net.wire = nil
		for _, arrive := range wire {
			arrive()
		}
		for _, n := range net.nodes {
			if !n.down {
				n.Share()
			}
		}
	}
}

// requireQueued checks that each node that is up has the same total of queued jobs.
func (net *network) requireQueued(queue string, want int64) {
	net.t.Helper()
	up := slices.DeleteFunc(slices.Clone(net.nodes), func(n *fakeNode) bool { return n.down })
	for _, n := range up {
		q, nodes, ok := n.Queue([]byte(queue))
		require.Equal(net.t, []any{want, len(up), true}, []any{q.Queued, nodes, ok})
	}
}

func (n *fakeNode) Now() int64                      { return n.net.now }
func (n *fakeNode) NumQueues() int64                { return int64(len(n.queued)) }
func (n *fakeNode) SetCountingPeers(peers []Member) { n.counting = peers }

func (n *fakeNode) Members() (self Member, peers []Member) {
	for _, o := range n.net.nodes {
		if o != n && !o.down {
			peers = append(peers, o.member)
		}
	}
	return n.member, peers
}

func (n *fakeNode) EachQueue(yield func(store.QueueStat)) {
	for name := range n.queued {
		st, _ := n.OneQueue([]byte(name))
		yield(st)
	}
}

func (n *fakeNode) OneQueue(name []byte) (st store.QueueStat, ok bool) {
	count, ok := n.queued[string(name)]
	st.Name, st.Live, st.Counts.Jobs[store.ClassQueued] = string(name), ok, count
	return st, ok
}

func (n *fakeNode) Send(to store.NodeID, payload []byte) {
	net, data := n.net, slices.Clone(payload)
	if net.messages++; !net.lossy {
		net.wire = append(net.wire, func() { require.NoError(net.t, net.nodes[to[0]-1].Receive(n.member.ID, data)) })
	}
}

func TestTotalsFollowTheMembers(t *testing.T) {
	t.Parallel()
	for gone := range 3 { // one of them is the collector
		net := newNetwork(t, 3)
		for _, n := range net.nodes {
			n.queued["q"] = 2
		}
		net.run(5000)
		net.requireQueued("q", 6)
		net.nodes[gone].down = true
		net.run(settleTime + lag)
		net.requireQueued("q", 4)
		require.Equal(t, []Member{net.nodes[(gone+2)%3].member}, net.nodes[(gone+1)%3].counting)
		net.nodes[gone].down = false
		net.run(2 * repeatAfter)
		net.requireQueued("q", 6)
	}
}

func TestLeavingNodeCountsButDoesNotCollect(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 2)
	leaver := net.nodes[0]
	leaver.member.Leaving = true
	for i := range 20 {
		leaver.queued[fmt.Sprint("q", i)] = 1
	}
	net.run(5000)
	net.requireQueued("q7", 1)
	require.Empty(t, leaver.collected)
	require.False(t, leaver.QueuedElsewhere([]byte("q7")))
	require.True(t, net.nodes[1].QueuedElsewhere([]byte("q7")))
	require.NoError(t, net.nodes[1].Receive(leaver.member.ID, encode(entry{"q7", true, Queue{Queued: 99}})[0]))
	net.requireQueued("q7", 1)
}

func TestLostMessagesAreRepeated(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 3)
	net.run(5000)
	net.lossy = true
	net.nodes[0].queued["q"], net.nodes[1].queued["q"] = 1, 2
	net.run(3000)
	net.lossy = false
	net.run(2 * repeatAfter)
	net.requireQueued("q", 3)
	before := net.messages
	net.run(3 * repeatAfter)
	require.LessOrEqual(t, net.messages-before, 3*4, "unchanged statistics are only repeated")
}

func TestRemovedQueuesAreForgotten(t *testing.T) {
	t.Parallel()
	for lossy, takes := range map[bool]int64{false: lag, true: 2 * (expireAfter + repeatAfter)} {
		net := newNetwork(t, 3)
		for _, n := range net.nodes {
			n.queued["q"] = 1
		}
		net.run(5000)
		for _, n := range net.nodes {
			clear(n.queued)
		}
		net.lossy = lossy
		net.run(takes)
		for _, n := range net.nodes {
			require.Zero(t, len(n.local)+len(n.collected)+len(n.totals))
		}
	}
}

func TestSingleNodeAnswersWithItsOwnQueues(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 1)
	net.run(5000)
	net.nodes[0].queued["q"] = 3
	net.requireQueued("q", 3)
	_, _, ok := net.nodes[0].Queue([]byte("other"))
	require.False(t, ok)
	all, nodes := net.nodes[0].Queues()
	require.Nil(t, all)
	require.Equal(t, 1, nodes)
}

// With many queues, messages are split and all statistics arrive.
func TestManyQueues(t *testing.T) {
	t.Parallel()
	net, want := newNetwork(t, 2), map[string]Queue{}
	for i := range 10_000 {
		name := fmt.Sprint("a queue with a longer name, number ", i)
		net.nodes[i%2].queued[name], want[name] = 1, Queue{Queued: 1}
	}
	net.run(6000)
	for _, n := range net.nodes {
		all, nodes := n.Queues()
		require.True(t, maps.Equal(want, all))
		require.Equal(t, 2, nodes)
	}
}

func TestTablesAreBounded(t *testing.T) {
	t.Parallel()
	net := newNetwork(t, 2)
	n, peer := net.nodes[0], net.nodes[1]
	n.member.Leaving, n.queued[strings.Repeat("q", store.LongName+1)] = true, 1
	n.Share()
	require.Empty(t, n.local)
	var entries []entry
	for i := range maxQueues + 1 {
		name := fmt.Sprint(i)
		n.queued[name], entries = 1, append(entries, entry{name, false, Queue{Queued: 1}}, entry{name, true, Queue{Queued: 1}})
	}
	for _, payload := range encode(entries...) {
		require.NoError(t, n.Receive(peer.member.ID, payload))
	}
	net.now += interval
	n.Share()
	require.Equal(t, []int{maxQueues, maxQueues, maxQueues}, []int{len(n.local), len(n.collected), len(n.totals)})
}

func TestAddKeepsTheOldestJob(t *testing.T) {
	t.Parallel()
	var sum Queue
	for _, oldest := range []int64{0, 7, 0, 5, 9} {
		sum.Add(Queue{Queued: 1, Oldest: oldest})
	}
	require.Equal(t, Queue{Queued: 5, Oldest: 5}, sum)
}
