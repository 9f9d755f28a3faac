package node

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"log/slog"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/planted"
	"github.com/disqo/disqo/store/wire"
)

// PublishMax is the maximum size of a message in bytes. With the name of its channel, it has at most PublishTotalMax.
const (
	PublishMax      = 8 << 20
	PublishTotalMax = PublishMax + 128<<10
)

// The names of the broker's own channels begin with these. An id or the name of a queue follows.
const (
	JobChannel  = "disqo:job:"
	DeadChannel = "disqo:dead:"
)

// publishBacklog limits how much may wait for a peer when a message is added, in bytes. It is a quarter of an outbox,
// so messages never keep jobs from being copied.
const publishBacklog = 16 << 20

// publishWait is how long AwaitPublish waits.
const publishWait = time.Second

// AwaitPublish waits until Publish has space for a message of some bytes at all peers, so that a publisher that is faster
// than a healthy link loses nothing. It does not wait for peers that do not answer, and not longer than publishWait.
func (n *Node) AwaitPublish(size int) {
	p := &n.peers
	behind := func() (found bool) {
		v := p.view.Load()
		v.Linked.Or(v.Leavers).Each(func(number uint16) bool {
			found = p.links.State(p.index.ID(number)).Outbox+size+publishOverhead > publishBacklog
			return !found
		})
		return found
	}
	if behind() {
		n.DeadlineIn(publishWait).Poll(func() bool { return !behind() })
	}
}

// publishOverhead is more than what a frame has besides channel and message, in bytes.
const publishOverhead = 32

// Publish sends a message for the subscribers of a channel to all linked nodes. It does not wait, and
// nothing is stored: a node that is not linked, or reads too slowly, does not get the message. Each node gets the
// messages of one caller in order. Channel and message have at most PublishTotalMax bytes.
func (n *Node) Publish(channel, message []byte) {
	p := &n.peers
	known := p.view.Load().Known
	if p.links == nil || known.Empty() {
		return
	}
	frame := replication.AppendFrame(make([]byte, 0, len(channel)+len(message)+publishOverhead), byte(wire.KindPublish), func(dst []byte) []byte {
		return append(append(binary.AppendUvarint(dst, uint64(len(channel))), channel...), message...)
	})
	p.publishing.Lock()
	defer p.publishing.Unlock()
	for number := range known.Each {
		id := p.index.ID(number)
		switch st := p.links.State(id); {
		case !st.Up:
		case st.Outbox+len(frame) > publishBacklog || !p.links.Post(id, frame, nil):
			p.unpublished.Add(1)
			peer := hex.EncodeToString(id[:])
			p.warnings.Say(slog.LevelWarn, admission.Known(peer), "a node does not keep up and misses messages of PUBLISH", "peer", peer)
		}
	}
}

// Unpublished returns how many messages were not sent to a linked node because too much waited for it.
func (n *Node) Unpublished() int64 { return n.peers.unpublished.Load() }

var errPublished = errors.New("node: PUBLISH is cut short")

// receivePublished handles a message that a peer has published.
func (n *Node) receivePublished(payload []byte) error {
	size, k := binary.Uvarint(payload)
	if k <= 0 || size > uint64(len(payload)-k) {
		return errPublished
	}
	if n.peers.bus.Published != nil {
		channel, message := payload[k:k+int(size)], payload[k+int(size):]
		if n.peers.bus.Published(channel, message); planted.Is(planted.RepeatedPublish) {
			n.peers.bus.Published(channel, message)
		}
	}
	return nil
}
