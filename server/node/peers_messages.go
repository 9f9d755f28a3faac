package node

import (
	"encoding/hex"
	"log/slog"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// maxKeptFrame is the largest buffer for messages that a shard keeps for reuse, in bytes.
const maxKeptFrame = 64 << 10

// post puts the messages of a change into the outboxes of the peers. j is the log that has the records of the change,
// or nil. frame is a buffer.
func (n *Node) post(out *store.Outbox, frame *[]byte, j *journal) {
	if n.peers.links == nil {
		out.Reset()
		return
	}
	from, bundles := 0, bundler{peers: &n.peers}
	for i := range out.Mail {
		mail := &out.Mail[i]
		payload := out.Buf[from:mail.End]
		from = mail.End
		*frame = (*frame)[:0]
		var wait replication.LogWait
		if mail.Safe && j != nil && !planted.Is(planted.GotJobBeforeLog) {
			wait = logWaiter{j}
		}
		mail.To.Each(func(number uint16) bool {
			if len(out.Mail) >= minBundled && bundles.add(number, mail, payload) {
				return true
			}
			if len(*frame) == 0 {
				*frame = append(replication.BeginFrame(*frame, byte(mail.Kind)), payload...)
				replication.EndFrame(*frame, 0)
			}
			if id := n.peers.index.ID(number); endsJob(mail.Kind) {
				n.peers.links.PostBatched(id, *frame, wait)
			} else {
				n.peers.links.Post(id, *frame, wait)
			}
			return true
		})
	}
	bundles.flush()
	if cap(*frame) > maxKeptFrame {
		*frame = nil
	}
	out.Reset()
}

// endsJob reports whether messages of a kind spread an acknowledgement, which its client does not wait for.
func endsJob(k wire.Kind) bool {
	return k == wire.KindSetAck || k == wire.KindGotAck || k == wire.KindDelJob
}

// logWaiter delays messages until the records that they depend on are safe. It waits for everything that is in the log
// when Wait is called. So one call is enough for many messages, also if shards have posted them in another order than
// the log has.
type logWaiter struct{ journal *journal }

// Wait implements replication.LogWait.
func (w logWaiter) Wait() error { return w.journal.commit(w.journal.log.End()) }

// receive handles a message of a peer. The links call it for one message of a peer at a time.
func (n *Node) receive(from store.NodeID, session uint64, typ byte, payload []byte) {
	p := &n.peers
	p.resetMu.RLock()
	defer p.resetMu.RUnlock()
	peer, _ := p.senders.Load().Get(from)
	kind := wire.Kind(typ)
	switch {
	case peer == nil:
		return
	case !kind.Known():
		p.unknownKinds.Add(1)
		return
	}
	var err error
	switch kind {
	case wire.KindStats:
		err = n.stats.Receive(from, payload)
	case wire.KindPublish:
		err = n.receivePublished(payload)
	case wire.KindSubscribers:
		err = n.receiveCount(from, payload)
	case wire.KindAsk:
		err = n.receiveAsk(from, payload)
	case wire.KindReturned:
		err = n.receiveReturned(payload)
	case wire.KindCommand:
		err = n.receiveCommand(peer.number, payload)
	case wire.KindForward:
		err = n.lead.streams.Receive(peer.number, payload)
	case wire.KindLead:
		err = n.receiveLead(from, payload)
	case wire.KindGather:
		err = n.receiveGather(peer.number, payload)
	case wire.KindSurvey:
		err = n.receiveSurvey(peer.number, payload)
	case wire.KindBundle:
		var messages []wire.Envelope
		if messages, err = wire.DecodeBundle(payload, p.index); err == nil {
			n.noteSession(peer, session)
			n.receiveBundle(peer.number, messages)
		}
	default:
		var e wire.Envelope
		if e, err = peer.reused.Decode(kind, payload, p.index); err == nil {
			n.noteSession(peer, session)
			n.receiveMessage(peer.number, e)
		}
		peer.reused.Release()
	}
	if err != nil {
		n.reportInvalid(from, err)
	}
}

// receiveMessage passes a message to the part of the node that handles it. Most go to the shard of their job or queue.
func (n *Node) receiveMessage(from uint16, e wire.Envelope) {
	sh := n.byHash(e.Hash)
	switch m := e.Message.(type) {
	case *wire.Resend:
		n.repeatFor(from)
	case *wire.Purge:
		n.applyUnlogged(sh, func(s *store.Shard, now int64, _ *store.Effects) { s.PurgeLater(now, from, m, n.emptyAt.Load()) })
	case *wire.Moved:
		n.receiveMoved(from, m)
	case *wire.Lookup:
		n.applyUnlogged(sh, func(s *store.Shard, _ int64, fx *store.Effects) { s.AnswerQueue(from, m, fx) })
	case *wire.Renewed:
		n.peers.renewals.receive(m)
	case *wire.Found:
		n.receiveFound(from, m)
	case *wire.Stopping:
		n.answerRollCall(from, m)
	case *wire.Staying:
		n.handOver.roll.note(from, m)
	case *wire.KeptKey:
		n.receiveKey(sh, m)
	case *wire.Finished:
		n.receiveFinished(sh, m)
	case *wire.NeedKeys:
		n.peers.catchUp.keys.noteWanted(from)
	case *wire.SentKeys:
		n.peers.catchUp.keys.noteReceived(from)
	default:
		n.applyMessage(sh, from, e)
	}
}

// applyMessage lets a shard receive a message, or refuse it if the node has no space for what it asks.
func (n *Node) applyMessage(sh *shard, from uint16, e wire.Envelope) {
	if !n.takeMessage(sh, from, e) {
		n.applyUnlogged(sh, func(s *store.Shard, now int64, fx *store.Effects) { s.Refuse(now, from, e.Message, fx) })
	}
}

// takeMessage lets a shard receive a message. It returns false if the node has no space for what it asks.
func (n *Node) takeMessage(sh *shard, from uint16, e wire.Envelope) (taken bool) {
	switch m := e.Message.(type) {
	case *wire.ReplJob:
		if m.ForLeader && n.Leads() {
			return n.takeElement(sh, from, e, &m.Copy)
		}
		if !n.Leaving() && n.MemoryLevel() == 0 {
			taken, _ = n.receiveCopy(sh, from, e, forCopy(&m.Copy), false)
		}
		return taken
	case *wire.YourJob:
		return n.takeHandover(sh, from, e, m)
	}
	need, ok := n.spaceFor(e.Message)
	return ok && n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) { _ = s.Receive(now, from, e, fx) }) == nil
}

// receiveCopy lets a shard receive a message that brings a job: with onlyHeld, only if the shard has that job already.
// An error says that the log has no space.
//
// Invariant: no job arrives after the node has begun to leave. Only the shard's lock makes that certain.
func (n *Node) receiveCopy(sh *shard, from uint16, e wire.Envelope, need reservation, onlyHeld bool) (taken bool, err error) {
	err = n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		if taken = !n.Leaving(); taken && onlyHeld {
			_, taken = s.Get(&e.ID)
		}
		if taken {
			_ = s.Receive(now, from, e, fx) // the shard itself tells the sender if it does not take the job
		}
	})
	return taken, err
}

// spaceFor returns what a message without a job may write to the log. ok is false if this node has no memory for it.
func (n *Node) spaceFor(message wire.Message) (need reservation, ok bool) {
	need, ok = forJobs(1), true
	switch m := message.(type) {
	case *wire.NeedJobs:
		need = forJobs(store.MostGiven)
	case *wire.Pause:
		need.bytes += 2 * len(m.Queue) // the pause of this node, and the entry of the table
		ok = len(m.Queue) <= store.LongName || n.MemoryLevel() == 0
	case *wire.List:
		need.bytes += 2 * len(m.Queue)
	case *wire.Rules:
		need.bytes += len(m.Name) + len(m.Text)
	case *wire.Schedule:
		need.bytes += len(m.Name) + len(m.Text)
	case *wire.Queued:
		need.bytes += reasonSize(m.Attributes)
	case *wire.Leased:
		need.bytes += reasonSize(m.Attributes)
	case *wire.SetAck:
		need.bytes += resultSize(m.End)
	case *wire.OrphanAck:
		need.bytes += resultSize(m.End)
	case *wire.Update:
		need.bytes += reasonSize(m.Attributes)
	case *wire.GotUpdate:
		need.bytes += reasonSize(m.Attributes)
	}
	return need, ok
}

// forCopy returns the reservation for a job that a peer sends.
func forCopy(c *wire.Copy) reservation {
	return reservation{store.CopySize(c) + aof.RecordOverhead + changeSize + len(c.Job.Queue), aof.Ordinary}
}

func resultSize(end *store.End) int {
	if end == nil {
		return 0
	}
	return len(end.Result)
}

func reasonSize(a *store.Attributes) int {
	if a == nil {
		return 0
	}
	return len(a.Reason)
}

// reportInvalid counts a message that no node can have sent. It logs at most one line a minute for each peer.
func (n *Node) reportInvalid(from store.NodeID, err error) {
	p := &n.peers
	count := p.invalid.Add(1)
	peer := hex.EncodeToString(from[:])
	p.warnings.Say(slog.LevelWarn, admission.Known(peer), "a message of a peer makes no sense and is dropped",
		"peer", peer, "error", err, "dropped", count)
}

// BadMessages returns how many messages of peers were invalid, and how many were of a kind that this version does not
// know.
func (n *Node) BadMessages() (invalid, unknown int64) {
	return n.peers.invalid.Load(), n.peers.unknownKinds.Load()
}
