package node

import (
	"bytes"
	"sync"

	"github.com/disqo/disqo/store"
	"github.com/disqo/disqo/store/wire"
)

// Nodes of version 0.2 let their clients publish on the channels of dead jobs, and pass that on like their own notices.
// So subscribers get the notice of such a node only when it has confirmed that the job is dead, and why.

const (
	noticeLasts    = 10_000   // milliseconds for which a notice waits for its confirmation
	noticeBytesMax = 16 << 20 // of all that wait
	noticeCost     = 200      // bytes of a notice, besides its channel and text
)

// deadNotices are the notices that wait for their confirmation.
type deadNotices struct {
	mu      sync.Mutex
	waiting map[noticeKey][]deadNotice // oldest first; no empty lists
	bytes   int
}

type noticeKey struct {
	from uint16
	id   store.ID
}

type deadNotice struct {
	channel, text []byte
	until         int64
}

func (d *deadNotice) size() int { return noticeCost + len(d.channel) + len(d.text) }

// confirmDead asks a node whether its notice about a dead job is true. It ignores a message that is no such notice.
func (n *Node) confirmDead(from uint16, channel, text []byte) {
	word, _, _ := bytes.Cut(text, []byte(" "))
	id, ok, err := ParseID(word)
	if err != nil || !ok || id.Hash() != store.Hash16(channel[len(DeadChannel):]) || len(text) > IDLen+1+MaxReason {
		return
	}
	if !n.lookups.notices.add(noticeKey{from, id}, deadNotice{bytes.Clone(channel), bytes.Clone(text), n.clock.Now() + noticeLasts}) {
		n.peers.unpublished.Add(1)
		return
	}
	n.applyUnlogged(n.byHash(id.Hash()),
		func(s *store.Shard, now int64, fx *store.Effects) { s.AskOutcome(from, &id, fx) })
}

// receiveOutcome publishes the notice that an ENDED message confirms.
func (n *Node) receiveOutcome(from uint16, m *wire.Ended) {
	notice, ok := n.lookups.notices.take(noticeKey{from, m.ID})
	if !ok || m.Outcome != store.Died {
		return
	}
	if _, said, _ := bytes.Cut(notice.text, []byte(" ")); bytes.Equal(said, m.Reason) {
		n.peers.bus.Published(notice.channel, notice.text)
	}
}

// add keeps a notice. It reports false if too many wait.
func (d *deadNotices) add(key noticeKey, notice deadNotice) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.bytes+notice.size() > noticeBytesMax {
		return false
	}
	if d.waiting == nil {
		d.waiting = map[noticeKey][]deadNotice{}
	}
	d.waiting[key] = append(d.waiting[key], notice)
	d.bytes += notice.size()
	return true
}

// take removes the oldest notice of a node about a job.
func (d *deadNotices) take(key noticeKey) (notice deadNotice, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiting[key]) == 0 {
		return notice, false
	}
	return d.removeFirst(key), true
}

// expire removes the notices whose confirmation was lost.
func (d *deadNotices) expire(now int64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for key := range d.waiting {
		for len(d.waiting[key]) > 0 && d.waiting[key][0].until <= now {
			d.removeFirst(key)
		}
	}
}

// removeFirst removes the oldest notice with a key. There must be one. The caller holds d.mu.
func (d *deadNotices) removeFirst(key noticeKey) deadNotice {
	list := d.waiting[key]
	first := list[0]
	d.bytes -= first.size()
	if list[0], d.waiting[key] = (deadNotice{}), list[1:]; len(list) == 1 {
		delete(d.waiting, key)
	}
	return first
}
