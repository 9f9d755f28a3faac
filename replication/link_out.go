package replication

import (
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/disqo/disqo/cluster/admission"
	"github.com/disqo/disqo/store/nodeset"
)

const (
	// Longest time to send a typeClose frame.
	closeReasonTime = time.Second

	// If a link changes to a new connection, the old one may take renewTime to end, and the new one as long to begin.
	renewTime = time.Second
)

var errNoPeer = errors.New("the node is no peer any more")

// link is an established outbound connection. If the connection is renewed, the next link takes over its outbox.
type link struct {
	peer    *peer
	nc      net.Conn
	frames  *frameReader
	session uint64
	boot    uint64 // see Hello
	out     *outbox
	done    chan struct{} // closed when the connection has ended
}

// dial connects to the peer and exchanges hellos. out is the outbox of the new link.
func (p *peer) dial(ctx context.Context, out *outbox, within time.Duration) (*link, error) {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	p.mu.Lock()
	p.cancelDial = cancel
	p.dialStarted = time.Now()
	p.mu.Unlock()
	defer func() {
		p.mu.Lock()
		p.cancelDial = nil
		p.mu.Unlock()
	}()
	p.recordRequest(p.links.o.Now())
	nc, err := p.links.o.Dial(ctx, p.id)
	if err != nil {
		return nil, err
	}
	setTCPOptions(nc)
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	k, err := p.exchangeHellos(nc, out)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("%s: %w", nc.RemoteAddr(), err)
	}
	return k, nil
}

// exchangeHellos sends this node's hello, and checks the peer's answer.
func (p *peer) exchangeHellos(nc net.Conn, out *outbox) (*link, error) {
	k := &link{peer: p, nc: nc, frames: newFrameReader(nc, maxHello), session: newSession(), out: out, done: make(chan struct{})}
	self := p.links.hello(k.session)
	self.To = p.id
	began := time.Now()
	greeting := appendHelloFrame([]byte{'D'}, &self)
	if _, err := nc.Write(greeting); err != nil {
		return nil, err
	}
	p.links.countSent(1, int64(len(greeting)))
	f, err := p.links.readHelloFrame(k.frames)
	if err != nil {
		return nil, err
	}
	other, err := parseHello(f.payload)
	if err == nil {
		err = p.links.checkHello(&self, &other)
	}
	if err == nil && other.ID != p.id {
		err = otherNodeError{fmt.Errorf("found node %x, not %x", other.ID, p.id)}
	}
	if errors.Is(err, admission.ErrOutdated) {
		p.links.lines.SayOutdated(logSource(p.id), hexID(other.ID), other.addressSeenAt(nc.RemoteAddr()))
	}
	if err != nil {
		p.links.sendCloseReason(nc, err)
		return nil, err
	}
	k.boot = other.Boot
	p.kinds.Store(uint32(other.Kinds))
	p.recordReply(time.Since(began))
	out.noteRoundTrip(time.Since(began))
	return k, nil
}

// readHelloFrame reads the first frame of a connection, which must be a hello.
func (l *Links) readHelloFrame(r *frameReader) (frame, error) {
	for {
		f, ok, err := r.next()
		if err != nil {
			return f, err
		}
		if !ok {
			if err := l.fill(r); err != nil {
				return f, err
			}
			continue
		}
		l.framesReceived.Add(1)
		switch f.typ {
		case typeHello:
			return f, nil
		case typeClose:
			return f, closeError(f.payload)
		}
		return f, fmt.Errorf("a frame of type %d in place of a hello", f.typ)
	}
}

// sendCloseReason tries to tell the other side why the connection is closed.
func (l *Links) sendCloseReason(nc net.Conn, reason error) {
	b := appendCloseFrame(nil, reason.Error())
	if nc.SetWriteDeadline(time.Now().Add(closeReasonTime)) != nil {
		return
	}
	if _, err := nc.Write(b); err == nil {
		l.countSent(1, int64(len(b)))
	}
}

// serve sends and receives until the connection ends. It returns nil if the link continues over a new connection, or
// the reason if the outbox has failed.
func (k *link) serve() error {
	var wg sync.WaitGroup
	k.out.startConn()
	k.peer.link.Store(k)
	if k.peer.links.suspended.Load() != nil { // Suspend came during the dial
		k.out.fail(errSuspended)
	}
	var writeErr error
	wg.Go(func() { writeErr = k.write() })
	wg.Go(func() { k.out.connEnded(k.readReplies()) })
	k.peer.links.o.Changed()
	_ = k.out.waitConnEnd()
	k.nc.Close()
	close(k.done)
	wg.Wait()
	err := k.out.waitConnEnd() // the writer may have failed meanwhile
	if writeErr == nil {       // if the writer gets a reset, the reader sees an ordinary end
		k.peer.recordEnd(err)
	}
	return err
}

// drain sends all that waits for the peer, and closes this side of the connection. It returns when the peer has
// closed the other side, or when ctx ends.
func (p *peer) drain(ctx context.Context) {
	k := p.link.Load()
	if k == nil || !k.out.drain(ctx) {
		return
	}
	k = p.link.Load()
	if k != nil && k.closeWrite() {
		k.waitDone(ctx)
	}
}

// closeWrite closes this side of the connection.
func (k *link) closeWrite() bool {
	half, ok := k.nc.(interface{ CloseWrite() error })
	return ok && half.CloseWrite() == nil
}

// waitDone returns when the connection has ended, or when ctx ends.
func (k *link) waitDone(ctx context.Context) {
	select {
	case <-k.done:
	case <-ctx.Done():
	}
}

// renew moves the link to a new connection. The peer reads the old one to its end and then closes it. Frames that
// still wait are sent over the new one.
func (k *link) renew(ctx context.Context) {
	k.out.retireConn()
	k.waitDone(ctx)
	k.nc.Close()
}

// write sends what is in the outbox. Each write has its own deadline.
func (k *link) write() error {
	l := k.peer.links
	for {
		out, ok := k.out.take()
		if !ok {
			cannotDrain := func() bool { return !k.closeWrite() || k.nc.SetReadDeadline(time.Now().Add(renewTime)) != nil }
			if k.out.finishConn() && cannotDrain() {
				k.nc.Close()
			}
			return nil
		}
		for !out.empty() {
			b := out.head()
			err := k.nc.SetWriteDeadline(time.Now().Add(l.o.OutboxAge))
			if err == nil {
				_, err = k.nc.Write(b)
			}
			if err != nil {
				k.out.fail(err)
				return err
			}
			l.bytesSent.Add(int64(len(b)))
			k.out.sent(&out)
		}
		l.framesSent.Add(out.frames)
	}
}

// readReplies reads what the peer sends back, until an error. If no pongs arrive, the outbox fails and serve closes
// the connection, which ends the read.
func (k *link) readReplies() error {
	l := k.peer.links
	for {
		f, ok, err := k.frames.next()
		if err != nil {
			return err
		}
		if !ok {
			if err := l.fill(k.frames); err != nil {
				return err
			}
			continue
		}
		l.framesReceived.Add(1)
		switch f.typ {
		case typePong:
			if err := k.readPong(f.payload); err != nil {
				return err
			}
		case typeClose:
			return closeError(f.payload)
		case typeDetour:
			if len(f.payload) >= pingSize {
				k.peer.detour.Store(binary.LittleEndian.Uint64(f.payload))
			}
		case typeRenew:
			k.out.retireConn()
		case typeHello, typePing:
			return fmt.Errorf("a frame of type %d on the way back", f.typ)
		}
	}
}

// setTCPOptions sets the options of a TCP connection, which may be wrapped, for example by TLS.
func setTCPOptions(nc net.Conn) {
	for {
		switch c := nc.(type) {
		case *net.TCPConn:
			c.SetNoDelay(true)
			c.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3})
			return
		case interface{ NetConn() net.Conn }:
			nc = c.NetConn()
		default:
			return
		}
	}
}

func hexID(id nodeset.ID) string { return hex.EncodeToString(id[:]) }
