package node

import (
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// minBundled is how many messages a change must have, so that they are sent in bundles.
const minBundled = 4

// bundler collects the messages of one change that can be bundled, for each peer.
type bundler struct {
	peers *peers
	to    []peerBundle
}

type peerBundle struct {
	wire.Bundle
	number uint16
}

// add adds a message for a peer. It reports false if the caller must post it; what was collected before is posted then.
func (b *bundler) add(to uint16, mail *store.Mail, packet []byte) bool {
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

func (b *bundler) find(number uint16) *peerBundle {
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
	b.peers.links.Post(b.peers.index.ID(p.number), frame, nil)
	p.Reset()
}

// receiveBundle handles the messages of a bundle. Neighbours in the same shard share one change.
func (n *Node) receiveBundle(from uint16, messages []wire.Envelope) {
	for len(messages) > 0 {
		sh, k := n.byHash(messages[0].Hash), 0
		need := forJobs(0)
		for ; k < len(messages) && n.byHash(messages[k].Hash) == sh; k++ {
			one, _ := n.spaceFor(messages[k].Message)
			need.bytes += one.bytes
		}
		batch := messages[:k]
		messages = messages[k:]
		err := n.apply(sh, need, &LogPos{}, func(s *store.Shard, now int64, fx *store.Effects) {
			for i := range batch {
				s.Expect(&batch[i].ID)
			}
			for _, e := range batch {
				_ = s.Receive(now, from, e, fx) // only messages with a job or a pause have errors
			}
		})
		for i := 0; err != nil && i < len(batch); i++ { // the log may have space for some
			n.applyMessage(sh, from, batch[i])
		}
	}
}
