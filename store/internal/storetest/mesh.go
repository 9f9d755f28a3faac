package storetest

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Mesh is a cluster of nodes with one shard each, and one clock for all. A message takes a millisecond, and the
// ExtraDelay of its link.
type Mesh struct {
	T          *testing.T
	Nodes      []*Node
	Now        unit.Millis
	InFlight   []NetworkMessage
	CutLinks   map[[2]int]bool // links that lose all messages, by sender and receiver
	ExtraDelay map[[2]int]unit.Millis
	AOFDelay   map[[2]int]unit.Millis // further milliseconds for messages that wait for the AOF; others overtake them
	Sent       map[wire.Kind]int
	Bodies     int // messages with the body of a job
	Rnd        *rand.Rand

	RepairBytes int64 // what a node may send in a tenth of a second to replace lost copies
	Repairs     int   // calls of Repair
}

// NetworkMessage is a message on its way between two nodes.
type NetworkMessage struct {
	at       unit.Millis
	from, to int
	Kind     wire.Kind
	Data     []byte
}

// MeshIndex is the NodeIndex of one node, self.
type MeshIndex struct {
	Mesh *Mesh
	Self int
}

func (r MeshIndex) Number(id nodeset.ID) (nodeset.Node, bool) {
	n := int(id[19])
	switch {
	case n == r.Self:
		return nodeset.Self, true
	case n < r.Self:
		return nodeset.Node(n + 1), true
	}
	return nodeset.Node(n), true
}

func (r MeshIndex) ID(number nodeset.Node) nodeset.ID { return r.Mesh.Nodes[r.node(number)].ID }

func (r MeshIndex) node(number nodeset.Node) int {
	switch n := int(number); {
	case n == nodeset.Self:
		return r.Self
	case n <= r.Self:
		return n - 1
	default:
		return n
	}
}

// NewMesh returns n empty nodes that all reach each other.
func NewMesh(t *testing.T, n int) *Mesh {
	m := &Mesh{T: t, Now: T0, CutLinks: map[[2]int]bool{}, Sent: map[wire.Kind]int{}, Rnd: rand.New(rand.NewPCG(7, 7)), RepairBytes: 1 << 20}
	for i := range n {
		node := &Node{Mesh: m, Num: i, ID: nodeset.ID{0: byte(0x10 + 37*i), 19: byte(i)}, Alive: true, Added: map[jobid.ID]error{}}
		m.Nodes = append(m.Nodes, node)
		node.Start()
	}
	m.UpdateViews()
	return m
}

// UpdateViews tells each node which others there are, and which of them it can reach.
func (m *Mesh) UpdateViews() {
	for _, n := range m.Nodes {
		v := &model.View{Departure: n.S.Table.View().Departure, Complete: n.S.Table.View().Complete, Zones: n.S.Table.View().Zones}
		for _, o := range m.Nodes {
			if num, _ := (MeshIndex{m, n.Num}).Number(o.ID); o != n {
				v.Known = v.Known.With(num)
				if o.lost {
					v.Lost = v.Lost.With(num)
				}
				switch {
				case o.Alive && o.S.Table.View().IsLeaving():
					v.Ready = v.Ready.With(num)
				case o.Alive:
					v.Reachable = v.Reachable.With(num)
					v.Ready = v.Ready.With(num)
				}
			}
		}
		n.S.SetView(v)
		n.S.Resume(m.Now, model.WholeWalk(), nodeset.Set{})
	}
}

// Kill stops nodes, and the others look for ownerless jobs at once.
func (m *Mesh) Kill(nodes ...int) {
	m.Fail(nodes...)
	for _, n := range m.Nodes {
		if n.Alive {
			n.Apply(func(s *protocol.Shard) { s.Takeover.Find(m.Now, model.WholeWalk(), nodeset.Set{}) })
		}
	}
}

// Fail stops nodes at once. The others find their jobs only by retry clocks and the audit.
func (m *Mesh) Fail(nodes ...int) {
	for _, i := range nodes {
		m.Nodes[i].Alive = false
	}
	m.UpdateViews()
}

// Lose says that nodes have failed for so long that their copies are replaced.
func (m *Mesh) Lose(nodes ...int) {
	for _, i := range nodes {
		m.Nodes[i].Alive = false
		m.Nodes[i].lost = true
	}
	m.UpdateViews()
	for _, n := range m.Nodes {
		n.S.Repair.Check(m.Now, nodeset.Set{}, nodeset.Set{})
	}
}

// Connect says that nodes can be reached again. All links to and from them are new.
func (m *Mesh) Connect(nodes ...int) {
	was := make([]bool, len(m.Nodes))
	for _, i := range nodes {
		was[i] = m.Nodes[i].lost
		m.Nodes[i].Alive = true
		m.Nodes[i].lost = false
	}
	m.UpdateViews()
	for _, n := range m.Nodes {
		if !n.Alive {
			continue
		}
		var changed, returned nodeset.Set
		for _, o := range m.Nodes {
			if num, _ := (MeshIndex{m, n.Num}).Number(o.ID); o != n && o.Alive && (slices.Contains(nodes, o.Num) || slices.Contains(nodes, n.Num)) {
				n.S.NewLink(num)
				changed = changed.With(num)
				if was[o.Num] {
					returned = returned.With(num)
				}
			}
		}
		n.Apply(func(s *protocol.Shard) {
			s.Relink(m.Now, changed)
			s.ResendCopies(m.Now, model.WholeWalk(), changed)
			for s.CatchUp(m.Now, &n.Fx) {
			}
			s.ServeNodes(m.Now, 1000, &n.Fx)
			s.Repair.Check(m.Now, changed, returned)
		})
	}
}

// Run lets time pass, with the upkeep of package node: ten times a second, each node locates jobs and replaces copies.
func (m *Mesh) Run(ms unit.Millis) {
	for end := m.Now + ms; m.Now < end; {
		m.Pass(min(100, end-m.Now))
		for _, n := range m.Nodes {
			if n.Alive {
				n.Apply(func(s *protocol.Shard) { m.Upkeep(s, &n.Fx) })
			}
		}
	}
}

// Upkeep lets one shard locate its jobs, and send up to RepairBytes of copies.
func (m *Mesh) Upkeep(s *protocol.Shard, fx *model.Effects) {
	s.Locate(m.Now, 1<<20, fx)
	left := m.RepairBytes
	for ; left > 0; m.Repairs++ {
		if _, ok := s.Repair.Level(m.Now); !ok {
			break
		}
		left -= s.Repair.Step(m.Now, 256, left, fx)
	}
	for more := true; more && left > 0; {
		var sent int64
		sent, more = s.Repair.Renew(m.Now, 256, left, fx)
		left -= sent
	}
}

// Partition cuts all links between two groups of nodes.
func (m *Mesh) Partition(a, b []int) {
	for _, x := range a {
		for _, y := range b {
			m.CutLinks[[2]int{x, y}] = true
			m.CutLinks[[2]int{y, x}] = true
		}
	}
}

// Heal replaces the links that were cut.
func (m *Mesh) Heal() {
	cut := slices.SortedFunc(maps.Keys(m.CutLinks), func(a, b [2]int) int { return slices.Compare(a[:], b[:]) })
	clear(m.CutLinks)
	for _, ends := range cut {
		for i, end := range ends {
			n := m.Nodes[end]
			n.S.ResendCopies(m.Now, model.WholeWalk(), nodeset.Of(n.NumberOf(ends[1-i])))
		}
	}
}

// Adder is the producer of a job. Node.Added says how its wait has ended.
type Adder struct{ ID jobid.ID }

func (Adder) Added(error) {}

// Pass lets so many milliseconds pass.
func (m *Mesh) Pass(ms unit.Millis) {
	for end := m.Now + ms; ; {
		next := end + 1
		if len(m.InFlight) > 0 {
			next = min(next, m.InFlight[0].at)
		}
		for _, n := range m.Nodes {
			if at, ok := n.S.Next(); ok && n.Alive {
				next = min(next, max(at, m.Now))
			}
			if n.Alive && (n.S.Takeover.IsBusy() || n.S.Queues.Resting() > 0) {
				next = min(next, m.Now/100*100+100)
			}
		}
		if next > end {
			m.Now = end
			return
		}
		upkeep := next > m.Now && next%100 == 0
		m.Now = max(m.Now, next)
		for len(m.InFlight) > 0 && m.InFlight[0].at <= m.Now {
			l := m.InFlight[0]
			m.InFlight = m.InFlight[1:]
			if m.Nodes[l.to].Alive && !m.CutLinks[[2]int{l.from, l.to}] {
				m.Nodes[l.to].receive(l)
			}
		}
		for _, n := range m.Nodes {
			if n.Alive {
				n.Apply(func(s *protocol.Shard) {
					for s.Tick(m.Now, 100, &n.Fx) {
					}
					if upkeep {
						n.takeOver(s)
					}
				})
			}
		}
	}
}

// Spec describes a job that repl nodes should hold. Its producer waits for sync of them.
func (m *Mesh) Spec(queue, body string, repl, sync, retry int) *model.Spec {
	sp := m.Nodes[0].Spec(queue, body)
	sp.Repl = uint16(repl)
	sp.Sync = uint16(sync)
	sp.Retry = uint32(retry)
	sp.ID = m.Nodes[0].NewID(queue, retry == 0)
	return sp
}

// States returns the state of a job at each node. It is "" if the node does not know the job, and "down" if the node is
// down.
func (m *Mesh) States(id jobid.ID) (all []string) {
	for _, n := range m.Nodes {
		st := ""
		if j, ok := n.S.Queues.Get(&id); ok {
			st = j.State.String()
		}
		if !n.Alive {
			st = "down"
		}
		all = append(all, st)
	}
	return all
}

// CountInState returns at how many nodes a job has a state.
func (m *Mesh) CountInState(id jobid.ID, state string) (n int) {
	for _, st := range m.States(id) {
		if st == state {
			n++
		}
	}
	return n
}

// JobCount returns the sum of the jobs that the living nodes know.
func (m *Mesh) JobCount() (n int) {
	for _, node := range m.Nodes {
		if node.Alive {
			n += node.S.Jobs()
		}
	}
	return n
}
