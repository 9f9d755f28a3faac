package node

import (
	"encoding/hex"
	"errors"
	"log/slog"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/planted"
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
	from := 0
	for i := range out.Mail {
		mail := &out.Mail[i]
		payload := out.Buf[from:mail.End]
		from = mail.End
		*frame = append(replication.BeginFrame((*frame)[:0], byte(mail.Kind)), payload...)
		replication.EndFrame(*frame, 0)
		var wait replication.LogWait
		if mail.Safe && j != nil && !planted.Is(planted.GotJobBeforeLog) {
			wait = logWaiter{j}
		}
		mail.To.Each(func(number uint16) bool {
			n.peers.links.Post(n.peers.index.ID(number), *frame, wait)
			return true
		})
	}
	if cap(*frame) > maxKeptFrame {
		*frame = nil
	}
	out.Reset()
}

// logWaiter delays messages until the records that they depend on are safe. It waits for everything that is in the log
// when Wait is called. So one call is enough for many messages, also if shards have posted them in another order than
// the log has.
type logWaiter struct{ journal *journal }

// Wait implements replication.LogWait.
func (w logWaiter) Wait() error { return w.journal.log.Commit(w.journal.log.End()) }

// receive handles a message of a peer. The links call it for one message of a peer at a time.
func (n *Node) receive(from store.NodeID, session uint64, typ byte, payload []byte) {
	p := &n.peers
	p.resetMu.RLock()
	defer p.resetMu.RUnlock()
	peer, kind := (*p.senders.Load())[from], store.Kind(typ)
	switch {
	case peer == nil:
		return
	case !kind.Known():
		p.unknownKinds.Add(1)
		return
	}
	var m *store.Message
	var err error
	switch kind {
	case store.MsgFigures:
		err = n.receiveFigures(from, payload)
	case store.MsgPublish:
		err = n.receivePublished(from, peer.number, payload)
	default:
		m, err = store.DecodeMessage(kind, payload, p.index)
	}
	if err != nil {
		n.reportInvalid(from, err)
		return
	}
	if m == nil {
		return
	}
	n.noteSession(from, session)
	if errors.Is(n.applyMessage(peer.number, m), errRefused) {
		_ = n.apply(n.byHash(m.Hash()), reservation{}, &LogPos{},
			func(s *store.Shard, now int64, fx *store.Effects) { s.Refuse(now, peer.number, m, fx) })
	}
}

// errRefused means that this node cannot do what a message asks for.
var errRefused = errors.New("node: it leaves, or has no memory or disk space")

// applyMessage applies a message to its shard. If the node has no space for that, it returns errRefused.
func (n *Node) applyMessage(from uint16, m *store.Message) error {
	need := forJobs(1)
	switch m.Kind {
	case store.MsgReplJob, store.MsgYourJob:
		if n.Leaving() || n.MemoryLevel() > 0 {
			return errRefused
		}
		need = reservation{m.PutSize() + aof.RecordOverhead + changeSize, aof.Ordinary}
	case store.MsgNeedJobs:
		need = forJobs(store.MostGiven)
	case store.MsgPurge:
		n.addPeerPurge(m)
		return nil
	case store.MsgPause:
		if len(m.Queue) > store.LongName && n.MemoryLevel() > 0 {
			return errRefused
		}
		need.bytes += 2 * len(m.Queue) // the pause of this node, and what is valid for all
	case store.MsgSchedule:
		need.bytes += len(m.Queue) + len(m.Key)
	case store.MsgMoved:
		return n.receiveMoved(from, m)
	case store.MsgLookup: // this needs no space in the log, so that a node with a full disk answers, too
		return n.apply(n.byHash(m.Hash()), reservation{}, &LogPos{},
			func(s *store.Shard, now int64, fx *store.Effects) { s.AnswerQueue(now, from, m, fx) })
	case store.MsgFound:
		n.receiveFound(from, m)
		return nil
	case store.MsgEnded:
		n.receiveOutcome(from, m)
	}
	if m.Attributes != nil && m.Job == nil {
		need.bytes += len(m.Attributes.Reason)
	}
	err := n.apply(n.byHash(m.Hash()), need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
		_ = s.Receive(now, from, m, fx) // the shard itself tells the sender if it does not take a job
	})
	if err != nil {
		return errRefused
	}
	return nil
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
