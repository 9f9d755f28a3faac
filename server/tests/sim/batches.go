package sim

import "github.com/disqo/disqo/replication"

// batch has frames of one kind that a node gets in one call. As on a real link, their memory is used again after that call.
type batch struct {
	link      *link
	session   uint64
	frames    [][]byte
	payloads  [][]byte
	onReceive func() // receive, bound once
}

// spares has things that can be used again.
type spares[T any] []T

func (s *spares[T]) put(things ...T) { *s = append(*s, things...) }

// take returns the latest spare, or the zero value.
func (s *spares[T]) take() (thing T) {
	if last := len(*s) - 1; last >= 0 {
		thing = (*s)[last]
		*s = (*s)[:last]
	}
	return thing
}

// copyFrame returns a copy of a frame, which is valid until a node has received it.
func (n *network) copyFrame(data []byte) []byte { return append(n.spareFrames.take()[:0], data...) }

// takeBatch removes at least one frame from the wire.
func (l *link) takeBatch() *batch {
	b := l.from.s.net.spareBatches.take()
	if b == nil {
		b = &batch{}
		b.onReceive = b.receive
	}
	b.link = l
	b.session = l.session
	b.frames = b.frames[:0]
	b.payloads = b.payloads[:0]
	for len(b.frames) == 0 || l.continuesRun(b.frames) {
		data := l.takeFrame()
		b.frames = append(b.frames, data)
		b.payloads = append(b.payloads, data[replication.FrameOverhead:])
	}
	return b
}

// receive gives the frames to the node, which must run.
func (b *batch) receive() {
	l := b.link
	s := b.link.from.s
	if l.opened != b.session {
		l.opened = b.session
		l.noteRelink()
		l.to.links.options.Opened(l.from.id, b.session)
	}
	if back := l.to.links.to(l.from.id); back != nil {
		back.heardAt = l.to.clock()
	}
	kind := byte(frameType(b.frames[0]))
	for i, data := range b.frames {
		s.hash.add(uint64(s.now), uint64(l.from.num), uint64(l.to.num), uint64(kind))
		s.hash.bytes(b.payloads[i])
		l.noteAnswer(data)
		s.clients.writeMessage(l, data, true)
		s.clients.notePromise(l.from, data)
	}
	l.watchCopies(b.frames, func() { l.to.links.options.Receive(l.from.id, b.session, kind, b.payloads...) })
	s.net.spareFrames.put(b.frames...)
	s.net.spareBatches.put(b)
}
