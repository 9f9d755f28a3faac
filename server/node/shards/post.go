package shards

import (
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/server/node/peers"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// minBundled is how many messages a change must have, so that they are sent in bundles.
const minBundled = 4

// bundler collects the messages of one change that can be bundled, for each peer.
type bundler struct {
	peers *peers.Peers
	to    []peerBundle
}

type peerBundle struct {
	wire.Bundle
	number nodeset.Node
}

// add adds a message for a peer. It reports false if the caller must post it; what was collected before is posted then.
func (b *bundler) add(to nodeset.Node, mail *model.Mail, packet []byte) bool {
	may := !mail.Safe && wire.MayBundle(mail.Kind, packet)
	p := b.find(to)
	if p == nil && may {
		b.to = append(b.to, peerBundle{number: to})
		p = &b.to[len(b.to)-1]
	}
	if p == nil {
		return false
	}
	if !may || p.Add(mail.Kind, packet) {
		b.post(p)
	}
	return may
}

func (b *bundler) find(number nodeset.Node) *peerBundle {
	for i := range b.to {
		if b.to[i].number == number {
			return &b.to[i]
		}
	}
	return nil
}

// flush posts all that is collected.
func (b *bundler) flush() {
	for i := range b.to {
		b.post(&b.to[i])
	}
}

func (b *bundler) post(p *peerBundle) {
	if len(p.Buf) == 0 {
		return
	}
	frame := append(replication.BeginFrame(make([]byte, 0, replication.FrameOverhead+len(p.Buf)), byte(wire.KindBundle)), p.Buf...)
	replication.EndFrame(frame, 0)
	b.peers.Links.Post(b.peers.Index.ID(p.number), frame, nil)
	p.Reset()
}

// maxKeptFrame is the largest buffer for messages that a shard keeps for reuse, in bytes.
const maxKeptFrame = 64 << 10

// post puts the messages of a change into the outboxes of the peers. j is the AOF that has the records of the change,
// or nil. frame is a buffer. sole is model.Journal.Sole of the change.
func (ss *Shards) post(out *model.Outbox, frame *[]byte, j *Journal, sole bool) {
	if ss.peers.Links == nil {
		out.Reset()
		return
	}
	from := 0
	bundles := bundler{peers: ss.peers}
	bundled := len(out.Mail) >= minBundled
	for i := range out.Mail {
		mail := &out.Mail[i]
		payload := out.Buf[from:mail.End]
		from = mail.End
		*frame = (*frame)[:0]
		waits := mail.Safe && j != nil && !planted.Is(planted.GotJobBeforeLog)
		ends := endsJob(mail.Kind.Bare())
		mail.To.Each(func(number nodeset.Node) bool {
			if bundled && bundles.add(number, mail, payload) {
				return true
			}
			if len(*frame) == 0 {
				*frame = append(replication.BeginFrame(*frame, byte(mail.Kind)), payload...)
				replication.EndFrame(*frame, 0)
			}
			var wait replication.LogWait
			if waits {
				w := j.waiterFor(number)
				if sole && !ends {
					w.sole.raise(j.sole.load())
				}
				wait = w
			}
			if id := ss.peers.Index.ID(number); ends {
				ss.peers.Links.PostBatched(id, *frame, wait)
			} else {
				ss.peers.Links.Post(id, *frame, wait)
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
