package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"runtime"
	"time"

	"github.com/disqo/disqo/cluster/admission"
)

const (
	// maxInbound limits all inbound links. maxInboundPerNode limits those of one node: it needs two for a moment,
	// when a new link replaces the old one.
	maxInbound        = 1024
	maxInboundPerNode = 2

	// These limit connections whose node is not known yet, in total and from one host. They are large enough for all
	// nodes of a cluster to connect at once.
	maxPending        = 512
	maxPendingPerHost = 64

	// An inbound link is closed if it was silent for inboundSilenceTimes times the timeout of an outbound link. The
	// node at the other side has given up the link long before.
	inboundSilenceTimes = 3
)

var (
	errTooMany      = errors.New("too many links from this node at once")
	errLinksMax     = fmt.Errorf("more than %d links to this node", maxInbound)
	errAsksForTwin  = errors.New("the hello only asks who has an id")
	errPreviousLink = errors.New("the link before this one does not end")
)

// inboundNode is a node that has inbound links.
type inboundNode struct {
	newest *inboundLink
	links  int
}

// inboundLink is a link from another node. It receives that node's messages.
type inboundLink struct {
	links    *Links
	nc       net.Conn
	frames   *frameReader
	hello    Hello         // set by readHello
	previous *inboundLink  // the node's link before this one, if it may still receive
	done     chan struct{} // closed after the last Receive
	opened   bool          // a frame has come after the hello
	pong     []byte
	run      [][]byte // payloads of one type that are not delivered yet
	runType  byte
}

// serveInbound serves an inbound connection until it ends.
func (l *Links) serveInbound(nc net.Conn) {
	defer nc.Close()
	defer context.AfterFunc(l.ctx, func() { nc.Close() })()
	setTCPOptions(nc)
	in := &inboundLink{links: l, nc: nc, frames: newFrameReader(nc, maxHello), done: make(chan struct{})}
	about := admission.Unknown(admission.Host(nc.RemoteAddr()).String())
	err := in.readHello()
	if !l.pending.Remove(nc) {
		return // it was closed to admit another connection
	}
	if errors.Is(err, errAsksForTwin) {
		l.sendCloseReason(nc, l.answerForTwin(&in.hello, nc.RemoteAddr()))
		return
	}
	outdated := errors.Is(err, admission.ErrOutdated)
	identified := err == nil || outdated
	if identified && l.peer(in.hello.ID) != nil {
		about = logSource(in.hello.ID)
	}
	if err == nil {
		err = in.serve()
		if p := l.peer(in.hello.ID); p != nil && in.opened {
			p.recordEnd(err)
		}
	} else if !errors.Is(err, io.EOF) {
		l.sendCloseReason(nc, err)
	}
	switch {
	case outdated:
		l.lines.SayOutdated(about, hexID(in.hello.ID), in.hello.addressSeenAt(nc.RemoteAddr()))
	case l.ctx.Err() == nil && !errors.Is(err, net.ErrClosed) && !errors.Is(err, io.EOF) && !errors.Is(err, errSuspended):
		l.lines.Say(slog.LevelWarn, about, "link from a node dropped; "+
			"nodes reconnect by themselves, but if this persists, check the network and that node's log",
			"node", hexID(in.hello.ID), "address", nc.RemoteAddr().String(), "error", err)
	}
}

// readHello reads and checks the hello of a connection.
func (in *inboundLink) readHello() error {
	if err := in.nc.SetDeadline(time.Now().Add(handshakeTime)); err != nil {
		return err
	}
	var d [1]byte
	if _, err := io.ReadFull(in.nc, d[:]); err != nil {
		return err
	}
	if d[0] != 'D' {
		return fmt.Errorf("a link begins with %q", d[0])
	}
	in.links.bytesReceived.Add(1)
	f, err := in.links.readHelloFrame(in.frames)
	if err != nil {
		return err
	}
	h, err := parseHello(f.payload)
	if err != nil {
		return err
	}
	in.hello = h
	if h.asksForTwin() {
		return errAsksForTwin
	}
	self := in.links.hello(h.Session)
	return in.links.checkHello(&self, &h)
}

// serve closes the link that the node had before, waits for its end, and receives.
func (in *inboundLink) serve() error {
	if err := in.register(); err != nil {
		in.links.sendCloseReason(in.nc, err)
		return err
	}
	defer in.unregister()
	if in.previous != nil {
		in.previous.nc.Close()
		timer := time.NewTimer(handshakeTime)
		defer timer.Stop()
		select {
		case <-in.previous.done:
			in.previous = nil
		case <-timer.C:
			in.links.sendCloseReason(in.nc, errPreviousLink)
			return errPreviousLink
		}
	}
	return in.receive()
}

// register makes this link the newest of its node.
func (in *inboundLink) register() error {
	l := in.links
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.refusal(); err != nil {
		return err
	}
	n := l.inbound[in.hello.ID]
	switch {
	case n == nil:
		n = &inboundNode{}
	case n.links >= maxInboundPerNode:
		return errTooMany
	}
	if l.inboundCount >= maxInbound {
		return errLinksMax
	}
	l.inbound[in.hello.ID] = n
	in.previous = n.newest
	n.newest = in
	n.links++
	l.inboundCount++
	return nil
}

// unregister allows the node's next link to begin.
func (in *inboundLink) unregister() {
	close(in.done)
	l := in.links
	l.mu.Lock()
	defer l.mu.Unlock()
	n := l.inbound[in.hello.ID]
	if n.newest == in {
		n.newest = in.previous // the next link has to wait for it, too
	}
	l.inboundCount--
	n.links--
	if n.links == 0 {
		delete(l.inbound, in.hello.ID)
	}
}

// receive introduces this node, and delivers frames until the link ends.
func (in *inboundLink) receive() error {
	l := in.links
	in.frames.maxLength = l.o.MaxFrame
	l.o.Heard(in.hello, in.nc.RemoteAddr())
	if p := l.peer(in.hello.ID); p != nil {
		p.dialNow(true)
	}
	self := l.hello(in.hello.Session)
	if err := in.write(appendHelloFrame(nil, &self)); err != nil {
		return err
	}
	defer l.endInbound(in.hello.ID)
	for {
		p := l.peer(in.hello.ID)
		if p != nil {
			p.recordInbound(receiving)
		}
		err := in.deliverFrames()
		if p != nil {
			p.recordInbound(l.o.Now())
			err = cmp.Or(err, in.answerDetour(p))
		}
		if err != nil {
			l.sendCloseReason(in.nc, err)
			return err
		}
		silent := inboundSilenceTimes * max(l.o.Timeout(), minSilence)
		if err := in.nc.SetReadDeadline(time.Now().Add(silent)); err != nil {
			return err
		}
		if in.frames.isDrained() { // a read would find nothing now, but often does after the others have run
			runtime.Gosched()
		}
		if err := l.fill(in.frames); err != nil {
			return err
		}
	}
}

// renew asks the dialling node to use a new connection, and reads the old one to its end.
func (in *inboundLink) renew(ctx context.Context) {
	defer in.nc.Close()
	defer context.AfterFunc(ctx, func() { in.nc.Close() })() // write may block
	if in.write(AppendFrame(nil, typeRenew, func(dst []byte) []byte { return dst })) != nil {
		in.nc.Close()
	}
	select {
	case <-in.done:
	case <-ctx.Done():
	}
}

// deliverFrames delivers the frames that have arrived.
func (in *inboundLink) deliverFrames() (err error) {
	var f frame
	var ok bool
	count := int64(0)
	for err == nil {
		f, ok, err = in.frames.next()
		if !ok {
			break
		}
		count++
		if !in.opened {
			in.noteOpened()
		}
		if f.typ != in.runType || len(in.run) == MaxRun {
			in.deliverRun()
		}
		switch {
		case f.typ >= FirstType:
			in.run = append(in.run, f.payload)
			in.runType = f.typ
		case f.typ == typePing:
			if p := in.links.peer(in.hello.ID); p != nil {
				p.readPing(f.payload)
			}
			in.pong = AppendFrame(in.pong[:0], typePong, func(dst []byte) []byte { return append(dst, f.payload...) })
			err = in.write(in.pong)
		case f.typ == typeClose:
			err = closeError(f.payload)
		case f.typ == typeHello, f.typ == typePong:
			err = fmt.Errorf("a frame of type %d from who dialled", f.typ)
		}
	}
	in.deliverRun()
	in.links.framesReceived.Add(count)
	return err
}

// MaxRun is the most frames that one call of Options.Receive gets.
const MaxRun = 32

func (in *inboundLink) deliverRun() {
	if len(in.run) > 0 {
		in.links.o.Receive(in.hello.ID, in.hello.Session, in.runType, in.run...)
		clear(in.run)
		in.run = in.run[:0]
	}
}

func (in *inboundLink) noteOpened() {
	in.opened = true
	if in.links.o.Opened != nil {
		in.links.o.Opened(in.hello.ID, in.hello.Session)
	}
}

// write sends a frame back to the dialling node.
func (in *inboundLink) write(b []byte) error {
	if err := in.nc.SetWriteDeadline(time.Now().Add(in.links.o.OutboxAge)); err != nil {
		return err
	}
	if _, err := in.nc.Write(b); err != nil {
		return err
	}
	in.links.countSent(1, int64(len(b)))
	return nil
}
