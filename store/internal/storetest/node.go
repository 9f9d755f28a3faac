package storetest

import (
	"cmp"
	"errors"
	"slices"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/internal/protocol"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/replacement"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Node is a member of a Mesh. Its methods also send the messages of their changes.
type Node struct {
	*Shard
	Mesh          *Mesh
	Num           int
	ID            nodeset.ID
	Alive         bool
	Silent        bool               // if it is down, it does not count as gone yet
	lost          bool               // it is down for so long that its copies are replaced
	Full          bool               // it has no space for any message
	refusesCopies bool               // it has no space for them, but for other messages
	EmptyAt       unit.Millis        // when it started without jobs
	Added         map[jobid.ID]error // how the waits of producers ended, by job
	Ended         []model.Ended
}

// Block lets a consumer wait for a job of a queue.
func (n *Node) Block(queue string) *Waiter {
	w := &Waiter{}
	n.Apply(func(s *protocol.Shard) {
		_, err := s.Block(n.Mesh.Now, []byte(queue), model.FetchOptions{}, w, &n.Fx)
		require.NoError(n.T, err)
	})
	return w
}

// addClaimed adds the jobs whose keys are free.
func (n *Node) addClaimed() {
	for len(n.Fx.Claimed) > 0 {
		id := n.Fx.Claimed[0].ID
		n.Fx.Claimed = n.Fx.Claimed[1:]
		n.S.Claims.AddJob(n.Mesh.Now, &id, nil, &n.Fx)
	}
}

// AddUnique adds a job with a key, and returns the id that the producer gets in the end.
func (n *Node) AddUnique(sp *model.Spec) func() jobid.ID {
	copy(sp.ID.Node()[:], n.ID[:4])
	sp.Adder = Adder{sp.ID}
	waits := false
	var err error
	n.Apply(func(s *protocol.Shard) { waits, err = s.Add(n.Mesh.Now, sp, &n.Fx) })
	return func() jobid.ID {
		if waits {
			answer, ended := n.Added[sp.ID]
			require.True(n.T, ended, "the producer still waits")
			err = answer
		}
		if taken, ok := errors.AsType[*model.Taken](err); ok {
			return taken.ID
		}
		require.NoError(n.T, err)
		return sp.ID
	}
}

// TakeAs delivers the next job of a queue.
func (n *Node) TakeAs(queue string, how model.FetchOptions) (job model.Job) {
	n.Apply(func(s *protocol.Shard) {
		got, err := s.Fetch(n.Mesh.Now, []byte(queue), how, 1, &n.Fx, func(j *model.Job) bool {
			job = *j
			return true
		})
		require.NoError(n.T, err)
		require.Equal(n.T, 1, got)
	})
	return job
}

// Push pushes an element that three nodes should hold. Its producer waits for two of them.
func (n *Node) Push(queue string) {
	sp := n.Mesh.Spec(queue, "element", 3, 2, 300)
	sp.Side = model.Left
	sp.Adder = Adder{sp.ID}
	n.Apply(func(s *protocol.Shard) {
		length, waiting, err := s.Push(n.Mesh.Now, []model.Spec{*sp}, false, &n.Fx)
		require.NoError(n.T, err)
		require.Equal(n.T, []int{1, 1}, []int{length, waiting})
	})
}

// Start gives the node an empty shard.
func (n *Node) Start() {
	s := NewBareShard(n.Mesh.Now, model.Limits{Nodes: MeshIndex{n.Mesh, n.Num}, Seed: uint64(n.Num + 1)})
	n.Shard = &Shard{T: n.Mesh.T, S: s, Now: n.Mesh.Now, Rnd: n.Mesh.Rnd, CheckRarely: true}
}

// ApplyEffects sends the messages of a change, and notes which producers have got their answer.
func (n *Node) ApplyEffects() {
	for len(n.Fx.Moved) > 0 { // package node does that
		m := n.Fx.Moved[0]
		n.Fx.Moved = n.Fx.Moved[1:]
		for next, ok := n.S.Table.Successor(&m.New); ok; next, ok = n.S.Table.Successor(&m.New) {
			m.New = next
		}
		n.S.TellMoved(n.Mesh.Now, n.S, &m, &n.Fx)
	}
	n.addClaimed()
	for len(n.Fx.Safe) > 0 {
		r := n.Fx.Safe[0]
		n.Fx.Safe = n.Fx.Safe[1:]
		n.S.Release(n.Mesh.Now, r.Settle(), &n.Fx)
	}
	from := 0
	for _, mail := range n.Fx.Outbox.Mail {
		data := append([]byte(nil), n.Fx.Outbox.Buf[from:mail.End]...)
		from = mail.End
		mail.To.Each(func(num nodeset.Node) bool {
			to := MeshIndex{n.Mesh, n.Num}.node(num)
			n.Mesh.Sent[mail.Kind.Bare()]++
			if n.hasBody(mail.Kind, data) {
				n.Mesh.Bodies++
			}
			if link := [2]int{n.Num, to}; !n.Mesh.CutLinks[link] {
				l := NetworkMessage{n.Mesh.Now + 1 + n.Mesh.ExtraDelay[link], n.Num, to, mail.Kind, data}
				if mail.Safe {
					l.at += n.Mesh.AOFDelay[link]
				}
				at, _ := slices.BinarySearchFunc(n.Mesh.InFlight, l.at+1, func(l NetworkMessage, at unit.Millis) int { return cmp.Compare(l.at, at) })
				n.Mesh.InFlight = slices.Insert(n.Mesh.InFlight, at, l)
			}
			return true
		})
	}
	n.Fx.Outbox.Reset()
	n.Fx.Journal.Reset()
	for _, a := range n.Fx.Added {
		if producer, ok := a.Adder.(Adder); ok {
			n.Added[producer.ID] = a.Err
		}
	}
	n.Ended = append(n.Ended, n.Fx.Ended...)
	n.Fx.Added = nil
	n.Fx.Wakes = nil
	n.Fx.Ended = nil
}

func (n *Node) hasBody(kind wire.Kind, data []byte) bool {
	if kind.Bare() != wire.KindReplJob && kind.Bare() != wire.KindYourJob {
		return false
	}
	e, err := wire.Decode(kind, data, n.S.Table.Limits().Nodes)
	require.NoError(n.T, err)
	if m, ok := e.Message.(*wire.YourJob); ok {
		return !m.WithoutBody
	}
	return !e.Message.(*wire.ReplJob).WithoutBody
}

// Apply changes a node and sends its messages.
func (n *Node) Apply(change func(s *protocol.Shard)) {
	n.Shard.Now = n.Mesh.Now
	n.S.Table.View().Gone = n.gone()
	change(n.S)
	n.ApplyEffects()
	n.Check()
}

// gone returns the nodes that are down, or cut off from this one.
func (n *Node) gone() (gone nodeset.Set) {
	for _, o := range n.Mesh.Nodes {
		if down := !o.Alive || n.Mesh.CutLinks[[2]int{n.Num, o.Num}]; down && o != n && !o.Silent {
			gone = gone.With(n.NumberOf(o.Num))
		}
	}
	return gone
}

// NumberOf returns the number that this node has for another one.
func (n *Node) NumberOf(other int) nodeset.Node {
	num, _ := MeshIndex{n.Mesh, n.Num}.Number(n.Mesh.Nodes[other].ID)
	return num
}

// takeOver is the part of the upkeep that takes the place of retry clocks.
func (n *Node) takeOver(s *protocol.Shard) {
	for s.Takeover.Complete(n.Mesh.Now, 256, &n.Fx) {
	}
	s.Takeover.Ask(n.Mesh.Now, 1000, &n.Fx)
	s.Audit(n.Mesh.Now, 100, &n.Fx)
}

func (n *Node) receive(l NetworkMessage) {
	n.Apply(func(s *protocol.Shard) {
		e, err := wire.Decode(l.Kind, l.Data, s.Table.Limits().Nodes)
		require.NoError(n.T, err)
		num, _ := s.Table.Limits().Nodes.Number(n.Mesh.Nodes[l.from].ID)
		storesCopy := l.Kind.Bare() == wire.KindReplJob || l.Kind == wire.KindMoved
		if n.Full || n.refusesCopies && storesCopy {
			s.Refuse(n.Mesh.Now, num, e.Message, &n.Fx)
			return
		}
		switch m := e.Message.(type) {
		case *wire.Purge: // package node does that, in small steps
			s.PurgeLater(n.Mesh.Now, num, m, n.EmptyAt, &n.Fx)
			for _, due := s.NextPurge(n.Mesh.Now); due; _, due = s.NextPurge(n.Mesh.Now) {
				s.ContinuePurges(n.Mesh.Now, 7, &n.Fx)
			}
		case *wire.Moved: // package node finds both shards
			s.ReceiveMoved(n.Mesh.Now, s, num, m, &n.Fx)
		case *wire.Finished:
			s.ReceiveFinished(n.Mesh.Now, m, &n.Fx)
		default:
			_ = s.Receive(n.Mesh.Now, num, e, &n.Fx)
		}
	})
}

// NewID returns a random id. once is for an at-most-once job.
func (n *Node) NewID(queue string, once bool) jobid.ID { return n.Shard.ID(queue, once) }

// Add adds a job. waits says that the producer must wait for other nodes.
func (n *Node) Add(sp *model.Spec) (id jobid.ID, waits bool) {
	copy(sp.ID.Node()[:], n.ID[:4])
	sp.Adder = Adder{sp.ID}
	n.Apply(func(s *protocol.Shard) {
		var err error
		waits, err = s.Add(n.Mesh.Now, sp, &n.Fx)
		require.NoError(n.T, err)
	})
	return sp.ID, waits
}

// Fetch delivers up to count jobs, and returns their bodies.
func (n *Node) Fetch(queue string, count int) (bodies []string) {
	n.Apply(func(*protocol.Shard) { bodies = n.Shard.Fetch(queue, count) })
	return bodies
}

// Ack acknowledges a job at this node.
func (n *Node) Ack(id jobid.ID) (ok bool) {
	n.Apply(func(s *protocol.Shard) { ok = s.Ack(n.Mesh.Now, &id, &n.Fx) })
	return ok
}

// Move moves the next job of a queue to another one.
func (n *Node) Move(from, to string) (moved bool) {
	n.Apply(func(s *protocol.Shard) {
		m := &model.Move{From: []byte(from), Side: model.Right, To: []byte(to), ToSide: model.Left, NewID: func(_ uint32, once bool) jobid.ID { return n.NewID(to, once) }}
		var err error
		moved, err = s.MoveJob(n.Mesh.Now, s, m, func(*model.Job) {}, &n.Fx)
		require.NoError(n.T, err)
	})
	return moved
}

// Replace makes changes as one Replacement.
func (n *Node) Replace(changes func()) {
	r := replacement.New()
	n.Fx.Replacement = r
	changes()
	n.Fx.Replacement = nil
	if r.Close() {
		n.Apply(func(s *protocol.Shard) { s.Release(n.Mesh.Now, r.Settle(), &n.Fx) })
	}
}

// Retire lets a node hand its work over, and stops it. keeps says that its AOF keeps the jobs.
func (n *Node) Retire(keeps bool) {
	n.S.Table.View().Departure = model.Stops
	n.Mesh.UpdateViews()
	for first, left := true, 1; left > 0; first = false {
		n.Apply(func(s *protocol.Shard) {
			left = s.Leaving.Retire(n.Mesh.Now, model.WholeWalk(), model.Retirement{KeepsJobs: keeps, FirstRound: first}, &n.Fx)
		})
		n.Mesh.Pass(10)
	}
	n.Alive = false
	n.Mesh.UpdateViews()
}

// SlowLinks makes all messages of a node take so many milliseconds. Its pings show that.
func (n *Node) SlowLinks(ms unit.Millis) *BusyLinks {
	n.Mesh.ExtraDelay = map[[2]int]unit.Millis{}
	for to := range n.Mesh.Nodes {
		n.Mesh.ExtraDelay[[2]int{n.Num, to}] = ms
	}
	links := &BusyLinks{RoomBytes: model.MaxOutbox, LagMs: ms}
	n.S.Table.Limits().Links = links
	return links
}

// StopsHearing says that the nodes which have not answered a copy of a job do not answer pings either.
func (n *Node) StopsHearing(id jobid.ID) {
	n.S.Table.View().Ready = n.S.Table.View().Ready.Minus(n.S.Table.Sent(n.S.Table.Handle(&id)))
}

// Take delivers the next job of a queue with a token.
func (n *Node) Take(queue string) (token int64) {
	n.Apply(func(s *protocol.Shard) {
		_, err := s.Fetch(n.Mesh.Now, []byte(queue), model.FetchOptions{Token: true}, 1, &n.Fx, func(j *model.Job) bool {
			token = j.Token
			return true
		})
		require.NoError(n.T, err)
	})
	return token
}

// AckDelivery acknowledges the delivery with a token.
func (n *Node) AckDelivery(id jobid.ID, token int64) (done bool) {
	n.Apply(func(s *protocol.Shard) { done, _ = s.AckDelivery(n.Mesh.Now, &id, token, &n.Fx) })
	return done
}

// Bury makes a job dead, with the reason "why".
func (n *Node) Bury(id jobid.ID) (ok bool) {
	n.Apply(func(s *protocol.Shard) { ok = s.Bury(n.Mesh.Now, &id, protocol.Blame{Reason: []byte("why")}, &n.Fx) })
	return ok
}

// Kick puts a dead job back.
func (n *Node) Kick(id jobid.ID) (ok bool) {
	n.Apply(func(s *protocol.Shard) { ok = s.KickJob(n.Mesh.Now, &id, &n.Fx) })
	return ok
}

// Nack gives a job back; how may be nil.
func (n *Node) Nack(id jobid.ID, how *protocol.Refusal) (ok bool) {
	n.Apply(func(s *protocol.Shard) { ok = s.Nack(n.Mesh.Now, &id, how, &n.Fx) })
	return ok
}
