package storetest

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/internal/table"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// RequireOneOwner checks that one running node owns a job, in a state, and returns that node.
func (m *Mesh) RequireOneOwner(t *testing.T, id jobid.ID, state jobstate.State) (owner int) {
	t.Helper()
	var states []jobstate.State
	for i, n := range m.Nodes {
		if j := n.S.Table.Slot(n.S.Table.Handle(&id)); n.Alive && j.IsOwn() {
			owner = i
			states = append(states, j.State())
		}
	}
	require.Equal(t, []jobstate.State{state}, states)
	return owner
}

// HolderAndStranger returns which of the nodes 1 and 2 has a copy of a job, and which has none.
func (m *Mesh) HolderAndStranger(id jobid.ID) (holder, stranger *Node) {
	if m.States(id)[1] == "" {
		return m.Nodes[2], m.Nodes[1]
	}
	return m.Nodes[1], m.Nodes[2]
}

// Unique describes a job whose key stays taken for so many seconds.
func (m *Mesh) Unique(key string, repl int, stays uint32) *model.Spec {
	sp := m.Spec("q", "body", repl, repl, 5)
	sp.Unique = []byte(key)
	sp.For = stays
	return sp
}

// Lead makes one of two nodes the leader.
func (m *Mesh) Lead(leader int) {
	for i, n := range m.Nodes {
		v := *n.S.Table.View()
		v.Role = model.Leader
		v.Connected = v.Available()
		v.Gathered = v.Available()
		if i != leader {
			v.Role = model.Follower
			v.Leader = v.Available().At(0)
		}
		n.S.SetView(&v)
	}
}

// SaveLogs returns what the AOFs of all nodes have.
func (m *Mesh) SaveLogs() (logs [][][]byte) {
	for _, n := range m.Nodes {
		logs = append(logs, LogSnapshot(n))
	}
	return logs
}

// RestartAll starts nodes with their AOFs, at the same moment. The other nodes stay down.
func (m *Mesh) RestartAll(logs [][][]byte, nodes ...int) {
	for i := range m.Nodes {
		m.Nodes[i].Alive = false
	}
	m.InFlight = nil
	for _, i := range nodes {
		RestartFromLog(m.Nodes[i], model.Trust{Complete: true, Peers: true}, logs[i]...)
		m.Nodes[i].S.Table.View().Complete = true
	}
	m.Connect(nodes...)
}

// MoveJob lets a node give the first job of a queue to another one.
func (m *Mesh) MoveJob(queue string, from, to int) { m.RequestJob(queue, from, to) }

// RequestJob lets node to ask node from for a job of a queue. A consumer needs it there. No other node is asked.
func (m *Mesh) RequestJob(queue string, from, to int) {
	taker := m.Nodes[to].S
	q, err := taker.Queues.Intern([]byte(queue))
	require.NoError(m.T, err)
	taker.Queues.MakeLive(q, m.Now)
	taker.Queues.RequestSupply(m.Now, q, false, func(nodeset.Set, int) {}) // it needs a job, but its request is lost
	n := m.Nodes[from]
	num, _ := MeshIndex{m, from}.Number(m.Nodes[to].ID)
	n.Apply(func(s *protocol.Shard) {
		require.NoError(m.T, s.Receive(m.Now, num, wire.Wrap(&wire.NeedJobs{Queue: []byte(queue), Count: 1}), &n.Fx))
	})
}

// AskLocation lets node from ask node to where a job is.
func (m *Mesh) AskLocation(id jobid.ID, from, to int) {
	n := m.Nodes[to]
	num, _ := MeshIndex{m, to}.Number(m.Nodes[from].ID)
	n.Apply(func(s *protocol.Shard) { _ = s.Receive(m.Now, num, wire.Wrap(&wire.WillQueue{ID: id}), &n.Fx) })
}

// CopiesAt returns what a node knows about the other holders of a job.
func (m *Mesh) CopiesAt(id jobid.ID, node int) *table.Copies {
	s := m.Nodes[node].S
	return s.Table.Copies(s.Table.Handle(&id))
}

// RequireNotQueued lets time pass, and checks every millisecond that the job is in no queue.
func (m *Mesh) RequireNotQueued(id jobid.ID, ms unit.Millis) {
	m.T.Helper()
	for end := m.Now + ms; m.Now < end; {
		m.Pass(1)
		require.Zero(m.T, m.CountInState(id, "queued"), "%d ms before its time: %v", end-m.Now, m.States(id))
	}
}

// Nack gives a job back at a node, whichever node delivered it.
func (m *Mesh) Nack(id jobid.ID, node int) {
	n := m.Nodes[node]
	n.Apply(func(s *protocol.Shard) { require.True(m.T, s.Nack(m.Now, &id, nil, &n.Fx)) })
}

// Where returns in which queues the living nodes hold a job.
func (m *Mesh) Where() map[string]int {
	found := map[string]int{}
	for _, n := range m.Nodes {
		if n.Alive {
			n.S.Queues.ScanJobs(0, 1e6, func(j *model.Job) bool {
				if j.State != model.Acked {
					found[j.Queue]++
				}
				return true
			})
		}
	}
	return found
}

// CopiesOf returns how many living nodes hold a job.
func (m *Mesh) CopiesOf(id jobid.ID) int {
	return m.CountInState(id, "active") + m.CountInState(id, "queued")
}

// AddMany adds jobs to node 0, each in a queue of its own.
func (m *Mesh) AddMany(count, repl, retry int) (ids []jobid.ID) {
	for i := range count {
		id, _ := m.Nodes[0].Add(m.Spec(fmt.Sprint("q", i), "b", repl, repl, retry))
		ids = append(ids, id)
	}
	m.Pass(100)
	return ids
}

// RequireCopies fails the test unless each job has so many copies.
func (m *Mesh) RequireCopies(ids []jobid.ID, want int) {
	m.T.Helper()
	for _, id := range ids {
		require.Equal(m.T, want, m.CopiesOf(id), "%v", m.States(id))
	}
}

// TooFew returns how many jobs have too few copies, as all living nodes together say.
func (m *Mesh) TooFew() (sum int) {
	for _, n := range m.Nodes {
		if n.Alive {
			f := protocol.Shortfall{Alive: n.S.Table.View().Available(), Doubtful: n.S.Table.View().Available(), MaxCopies: 100}
			n.S.CountMissing(&f, model.WholeWalk())
			sum += f.Jobs
		}
	}
	return sum
}

// RefuseCopies says whether some nodes lack the space for copies.
func (m *Mesh) RefuseCopies(full bool, nodes ...int) {
	for _, i := range nodes {
		m.Nodes[i].refusesCopies = full
	}
}

// PauseAt says PAUSE bcast at a node.
func (m *Mesh) PauseAt(node int, queue string, p model.Pause) {
	n := m.Nodes[node]
	n.Apply(func(s *protocol.Shard) { require.NoError(m.T, s.SetPause(m.Now, []byte(queue), p, true, &n.Fx)) })
}

// Pauses returns the pause of a queue at each node.
func (m *Mesh) Pauses(queue string) (list []model.Pause) {
	for _, n := range m.Nodes {
		list = append(list, n.S.Queues.PauseState([]byte(queue)))
	}
	return list
}

// PurgeAll is QPURGE bcast at a node.
func (m *Mesh) PurgeAll(node int, queue string) {
	n := m.Nodes[node]
	n.Apply(func(s *protocol.Shard) {
		n.Purge(queue, model.Purgeable)
		s.PurgeElsewhere([]byte(queue), model.Purgeable, m.Now, &n.Fx)
		s.NotePurge([]byte(queue), model.Purgeable, m.Now, &n.Fx)
	})
}

// AddWithMaxTries adds a job and waits until three nodes hold it. It dies after so many failed deliveries; 0: never.
// The back-off is in seconds, and does not grow.
func (m *Mesh) AddWithMaxTries(node int, maxTries uint16, backoff uint32) jobid.ID {
	spec := m.Spec("q", "b", 3, 3, 5)
	spec.Attributes = &wire.Attributes{Priority: wire.DefaultPriority, MaxTries: maxTries, BackoffFirst: backoff, BackoffMax: backoff}
	id, _ := m.Nodes[node].Add(spec)
	m.Pass(100)
	return id
}

// Attributes returns the attributes of a job at a node, or the defaults.
func (m *Mesh) Attributes(id jobid.ID, node int) wire.Attributes {
	j, ok := m.Nodes[node].S.Queues.Get(&id)
	require.True(m.T, ok)
	if j.Attributes == nil {
		return wire.Attributes{Priority: wire.DefaultPriority}
	}
	t := *j.Attributes
	t.Reason = append([]byte{}, t.Reason...)
	return t
}
