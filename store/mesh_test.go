package store

import (
	"cmp"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/wire"
)

// A mesh lets the shards of several nodes exchange messages. The tests in protocol_*_test.go use it, and check what each node
// knows afterwards. Read PROTOCOL.md first.
//
// server/tests/sim simulates whole clusters with random commands and faults.

// mesh is a cluster of nodes with one shard each, and one clock for all. A message takes a millisecond, and the
// extraDelay of its link.
type mesh struct {
	t          *testing.T
	nodes      []*meshNode
	now        int64
	inFlight   []networkMessage
	cutLinks   map[[2]int]bool // links that lose all messages, by sender and receiver
	extraDelay map[[2]int]int64
	sent       map[wire.Kind]int
	bodies     int // messages with the body of a job
	rnd        *rand.Rand

	repairBytes int64 // what a node may send in a tenth of a second to replace lost copies
	repairs     int   // calls of Repair
}

type meshNode struct {
	*testShard
	mesh          *mesh
	num           int
	id            nodeset.ID
	alive         bool
	silent        bool               // if it is down, it does not count as gone yet
	lost          bool               // it is down for so long that its copies are replaced
	full          bool               // it has no space for any message
	refusesCopies bool               // it has no space for them, but for other messages
	emptyAt       int64              // when it started without jobs
	added         map[jobid.ID]error // how the waits of producers ended, by job
	ended         []Ended
}

type networkMessage struct {
	at       int64
	from, to int
	kind     wire.Kind
	data     []byte
}

// meshIndex is the NodeIndex of one node, self.
type meshIndex struct {
	mesh *mesh
	self int
}

func (r meshIndex) Number(id nodeset.ID) (uint16, bool) {
	n := int(id[19])
	switch {
	case n == r.self:
		return nodeset.Self, true
	case n < r.self:
		return uint16(n + 1), true
	}
	return uint16(n), true
}

func (r meshIndex) ID(number uint16) nodeset.ID { return r.mesh.nodes[r.node(number)].id }

func (r meshIndex) node(number uint16) int {
	switch n := int(number); {
	case n == nodeset.Self:
		return r.self
	case n <= r.self:
		return n - 1
	default:
		return n
	}
}

func newMesh(t *testing.T, n int) *mesh {
	m := &mesh{t: t, now: t0, cutLinks: map[[2]int]bool{}, sent: map[wire.Kind]int{}, rnd: rand.New(rand.NewPCG(7, 7)), repairBytes: 1 << 20}
	for i := range n {
		node := &meshNode{mesh: m, num: i, id: nodeset.ID{0: byte(0x10 + 37*i), 19: byte(i)}, alive: true, added: map[jobid.ID]error{}}
		m.nodes = append(m.nodes, node)
		node.start()
	}
	m.updateViews()
	return m
}

// start gives the node an empty shard.
func (n *meshNode) start() {
	s := NewShard(n.mesh.now, Limits{Nodes: meshIndex{n.mesh, n.num}, Seed: uint64(n.num + 1)})
	n.testShard = &testShard{t: n.mesh.t, s: s, now: n.mesh.now, rnd: n.mesh.rnd, checkRarely: true}
}

// updateViews tells each node which others there are, and which of them it can reach.
func (m *mesh) updateViews() {
	for _, n := range m.nodes {
		v := &View{Leaving: n.s.view.Leaving, Ending: n.s.view.Ending, Complete: n.s.view.Complete, Zones: n.s.view.Zones}
		for _, o := range m.nodes {
			if num, _ := (meshIndex{m, n.num}).Number(o.id); o != n {
				v.Known = v.Known.With(num)
				if o.lost {
					v.Lost = v.Lost.With(num)
				}
				switch {
				case o.alive && o.s.view.Leaving:
					v.Leavers = v.Leavers.With(num)
				case o.alive:
					v.Reachable, v.Linked = v.Reachable.With(num), v.Linked.With(num)
				}
			}
		}
		n.s.SetView(v)
		n.s.Resume(m.now, 0, 1<<20, nodeset.Set{})
	}
}

// kill stops nodes, and the others look for ownerless jobs at once.
func (m *mesh) kill(nodes ...int) {
	m.fail(nodes...)
	for _, n := range m.nodes {
		if n.alive {
			n.apply(func(s *Shard) { s.FindOwnerless(m.now, 0, 1<<20, nodeset.Set{}) })
		}
	}
}

// fail stops nodes at once. The others find their jobs only by retry clocks and the audit.
func (m *mesh) fail(nodes ...int) {
	for _, i := range nodes {
		m.nodes[i].alive = false
	}
	m.updateViews()
}

// lose says that nodes have failed for so long that their copies are replaced.
func (m *mesh) lose(nodes ...int) {
	for _, i := range nodes {
		m.nodes[i].alive, m.nodes[i].lost = false, true
	}
	m.updateViews()
	for _, n := range m.nodes {
		n.s.CheckCopies(m.now, nodeset.Set{}, nodeset.Set{})
	}
}

// connect says that nodes can be reached again. All links to and from them are new.
func (m *mesh) connect(nodes ...int) {
	was := make([]bool, len(m.nodes))
	for _, i := range nodes {
		was[i] = m.nodes[i].lost
		m.nodes[i].alive, m.nodes[i].lost = true, false
	}
	m.updateViews()
	for _, n := range m.nodes {
		if !n.alive {
			continue
		}
		var changed, returned nodeset.Set
		for _, o := range m.nodes {
			if num, _ := (meshIndex{m, n.num}).Number(o.id); o != n && o.alive && (slices.Contains(nodes, o.num) || slices.Contains(nodes, n.num)) {
				n.s.NewLink(num)
				if changed = changed.With(num); was[o.num] {
					returned = returned.With(num)
				}
			}
		}
		n.apply(func(s *Shard) {
			s.Relink(m.now, changed)
			s.ResendCopies(m.now, 0, 1<<20, changed)
			for s.CatchUp(m.now, &n.fx) {
			}
			s.ServeNodes(m.now, 1000, &n.fx)
			s.CheckCopies(m.now, changed, returned)
		})
	}
}

// run is pass with the upkeep of package node: ten times a second, each node locates jobs and replaces copies.
func (m *mesh) run(ms int64) {
	for end := m.now + ms; m.now < end; {
		m.pass(min(100, end-m.now))
		for _, n := range m.nodes {
			if n.alive {
				n.apply(func(s *Shard) { m.upkeep(s, &n.fx) })
			}
		}
	}
}

func (m *mesh) upkeep(s *Shard, fx *Effects) {
	s.Locate(m.now, 1<<20, fx)
	for left := m.repairBytes; left > 0; m.repairs++ {
		if _, ok := s.RepairLevel(m.now); !ok {
			return
		}
		left -= s.Repair(m.now, 256, left, fx)
	}
}

// partition cuts all links between two groups of nodes.
func (m *mesh) partition(a, b []int) {
	for _, x := range a {
		for _, y := range b {
			m.cutLinks[[2]int{x, y}], m.cutLinks[[2]int{y, x}] = true, true
		}
	}
}

// heal replaces the links that were cut.
func (m *mesh) heal() {
	cut := slices.SortedFunc(maps.Keys(m.cutLinks), func(a, b [2]int) int { return slices.Compare(a[:], b[:]) })
	clear(m.cutLinks)
	for _, ends := range cut {
		for i, end := range ends {
			n := m.nodes[end]
			n.s.ResendCopies(m.now, 0, 1<<20, nodeset.Of(n.numberOf(ends[1-i])))
		}
	}
}

// applyEffects sends the messages of a change, and notes which producers have got their answer.
func (n *meshNode) applyEffects() {
	for len(n.fx.Moved) > 0 { // package node does that
		m := n.fx.Moved[0]
		n.fx.Moved = n.fx.Moved[1:]
		for next, ok := n.s.Successor(&m.New); ok; next, ok = n.s.Successor(&m.New) {
			m.New = next
		}
		TellMoved(n.mesh.now, n.s, n.s, &m, &n.fx)
	}
	n.addClaimed()
	for len(n.fx.Safe) > 0 {
		r := n.fx.Safe[0]
		n.fx.Safe = n.fx.Safe[1:]
		n.s.Release(n.mesh.now, r.Settle(), &n.fx)
	}
	from := 0
	for _, mail := range n.fx.Outbox.Mail {
		data := append([]byte(nil), n.fx.Outbox.Buf[from:mail.End]...)
		from = mail.End
		mail.To.Each(func(num uint16) bool {
			to := meshIndex{n.mesh, n.num}.node(num)
			if n.mesh.sent[mail.Kind]++; n.hasBody(mail.Kind, data) {
				n.mesh.bodies++
			}
			if !n.mesh.cutLinks[[2]int{n.num, to}] {
				l := networkMessage{n.mesh.now + 1 + n.mesh.extraDelay[[2]int{n.num, to}], n.num, to, mail.Kind, data}
				at, _ := slices.BinarySearchFunc(n.mesh.inFlight, l.at+1, func(l networkMessage, at int64) int { return cmp.Compare(l.at, at) })
				n.mesh.inFlight = slices.Insert(n.mesh.inFlight, at, l)
			}
			return true
		})
	}
	n.fx.Outbox.Reset()
	n.fx.Journal.Reset()
	for _, a := range n.fx.Added {
		n.added[a.Adder.(adder).id] = a.Err
	}
	n.ended = append(n.ended, n.fx.Ended...)
	n.fx.Added, n.fx.Wakes, n.fx.Ended = nil, nil, nil
}

func (n *meshNode) hasBody(kind wire.Kind, data []byte) bool {
	if kind != wire.KindReplJob && kind != wire.KindYourJob {
		return false
	}
	e, err := wire.Decode(kind, data, n.s.limits.Nodes)
	require.NoError(n.t, err)
	if m, ok := e.Message.(*wire.YourJob); ok {
		return !m.WithoutBody
	}
	return !e.Message.(*wire.ReplJob).WithoutBody
}

type adder struct{ id jobid.ID }

func (adder) Added(error) {}

// apply changes a node and sends its messages.
func (n *meshNode) apply(change func(s *Shard)) {
	n.testShard.now = n.mesh.now
	n.s.view.Gone = n.gone()
	change(n.s)
	n.applyEffects()
	n.check()
}

// gone returns the nodes that are down, or cut off from this one.
func (n *meshNode) gone() (gone nodeset.Set) {
	for _, o := range n.mesh.nodes {
		if down := !o.alive || n.mesh.cutLinks[[2]int{n.num, o.num}]; down && o != n && !o.silent {
			gone = gone.With(n.numberOf(o.num))
		}
	}
	return gone
}

// numberOf returns the number that this node has for another one.
func (n *meshNode) numberOf(other int) uint16 {
	num, _ := meshIndex{n.mesh, n.num}.Number(n.mesh.nodes[other].id)
	return num
}

// takeOver is the part of the upkeep that takes the place of retry clocks.
func (n *meshNode) takeOver(s *Shard) {
	for s.QueueOwnerless(n.mesh.now, 256, &n.fx) {
	}
	s.AskOwnerless(n.mesh.now, 1000, &n.fx)
	s.Audit(n.mesh.now, 100, &n.fx)
}

func (n *meshNode) receive(l networkMessage) {
	n.apply(func(s *Shard) {
		e, err := wire.Decode(l.kind, l.data, s.limits.Nodes)
		require.NoError(n.t, err)
		num, _ := s.limits.Nodes.Number(n.mesh.nodes[l.from].id)
		storesCopy := l.kind == wire.KindReplJob || l.kind == wire.KindMoved
		if n.full || n.refusesCopies && storesCopy {
			s.Refuse(n.mesh.now, num, e.Message, &n.fx)
			return
		}
		switch m := e.Message.(type) {
		case *wire.Purge: // package node does that, in small steps
			s.PurgeLater(n.mesh.now, num, m, n.emptyAt)
			for _, due := s.NextPurge(n.mesh.now); due; _, due = s.NextPurge(n.mesh.now) {
				s.ContinuePurges(n.mesh.now, 7, &n.fx)
			}
		case *wire.Moved: // package node finds both shards
			ReceiveMoved(n.mesh.now, s, s, num, m, &n.fx)
		case *wire.Finished:
			s.ReceiveFinished(n.mesh.now, m, &n.fx)
		default:
			_ = s.Receive(n.mesh.now, num, e, &n.fx)
		}
	})
}

// pass lets so many milliseconds pass.
func (m *mesh) pass(ms int64) {
	for end := m.now + ms; ; {
		next := end + 1
		if len(m.inFlight) > 0 {
			next = min(next, m.inFlight[0].at)
		}
		for _, n := range m.nodes {
			if at, ok := n.s.Next(); ok && n.alive {
				next = min(next, max(at, m.now))
			}
			if n.alive && (n.s.HasOwnerless() || n.s.Resting() > 0) {
				next = min(next, m.now/100*100+100)
			}
		}
		if next > end {
			m.now = end
			return
		}
		upkeep := next > m.now && next%100 == 0
		m.now = max(m.now, next)
		for len(m.inFlight) > 0 && m.inFlight[0].at <= m.now {
			l := m.inFlight[0]
			m.inFlight = m.inFlight[1:]
			if m.nodes[l.to].alive && !m.cutLinks[[2]int{l.from, l.to}] {
				m.nodes[l.to].receive(l)
			}
		}
		for _, n := range m.nodes {
			if n.alive {
				n.apply(func(s *Shard) {
					for s.Tick(m.now, 100, &n.fx) {
					}
					if upkeep {
						n.takeOver(s)
					}
				})
			}
		}
	}
}

// spec describes a job that repl nodes should hold. Its producer waits for sync of them.
func (m *mesh) spec(queue, body string, repl, sync, retry int) *Spec {
	sp := m.nodes[0].spec(queue, body)
	sp.Repl, sp.Sync, sp.Retry = uint16(repl), uint16(sync), uint32(retry)
	sp.ID = m.nodes[0].newID(queue, retry == 0)
	return sp
}

func (n *meshNode) newID(queue string, once bool) jobid.ID { return n.testShard.id(queue, once) }

// add adds a job. waits says that the producer must wait for other nodes.
func (n *meshNode) add(sp *Spec) (id jobid.ID, waits bool) {
	copy(sp.ID.Node()[:], n.id[:4])
	sp.Adder = adder{sp.ID}
	n.apply(func(s *Shard) {
		var err error
		waits, err = s.Add(n.mesh.now, sp, &n.fx)
		require.NoError(n.t, err)
	})
	return sp.ID, waits
}

func (n *meshNode) fetch(queue string, count int) (bodies []string) {
	n.apply(func(*Shard) { bodies = n.testShard.fetch(queue, count) })
	return bodies
}

func (n *meshNode) ack(id jobid.ID) (ok bool) {
	n.apply(func(s *Shard) { ok = s.Ack(n.mesh.now, &id, &n.fx) })
	return ok
}

// states returns the state of a job at each node. It is "" if the node does not know the job, and "down" if the node is
// down.
func (m *mesh) states(id jobid.ID) (all []string) {
	for _, n := range m.nodes {
		st := ""
		if j, ok := n.s.Get(&id); ok {
			st = j.State.String()
		}
		if !n.alive {
			st = "down"
		}
		all = append(all, st)
	}
	return all
}

func (m *mesh) countInState(id jobid.ID, state string) (n int) {
	for _, st := range m.states(id) {
		if st == state {
			n++
		}
	}
	return n
}

func (m *mesh) jobCount() (n int) {
	for _, node := range m.nodes {
		if node.alive {
			n += node.s.Jobs()
		}
	}
	return n
}
