package memnet

import (
	"bytes"
	"io"
	"syscall"
	"time"
)

// window is how many bytes may be on their way or unread in one direction.
const window = 1 << 20

// pipe is one direction of a connection. The caller of its methods holds Network.mu.
type pipe struct {
	net      *Network
	link     link
	from, to *Conn

	onTheWay []segment
	received bytes.Buffer
	size     int   // of the data in both
	end      error // what the reader gets after received; nil until the end has arrived
}

// segment is data, or the end of a pipe: io.EOF or ECONNRESET.
type segment struct {
	data   []byte
	end    error
	arrive time.Time
}

func (p *pipe) send(s segment) {
	s.arrive = time.Now().Add(p.net.delay)
	p.onTheWay = append(p.onTheWay, s)
	p.size += len(s.data)
	p.net.after(p.deliver)
}

// deliver hands over the segments that are due, unless the link is blocked.
func (p *pipe) deliver() {
	if p.net.blocked[p.link] {
		p.net.heldUp[p] = true
		return
	}
	delete(p.net.heldUp, p)
	for len(p.onTheWay) > 0 && !p.onTheWay[0].arrive.After(time.Now()) {
		s := p.onTheWay[0]
		p.onTheWay[0] = segment{}
		p.onTheWay = p.onTheWay[1:]
		p.receive(s)
	}
	p.to.changed.Broadcast()
}

func (p *pipe) receive(s segment) {
	switch {
	case s.end != nil:
		if p.end == nil {
			p.end = s.end
		}
		if s.end != io.EOF {
			p.to.writeErr = syscall.EPIPE
		}
	case p.to.closed:
		p.to.out.send(segment{end: syscall.ECONNRESET})
	default:
		p.received.Write(s.data)
	}
}
