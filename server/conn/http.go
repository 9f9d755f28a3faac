package conn

import (
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/disqo/disqo/cluster/socket"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/session/output"
	"github.com/disqo/disqo/store"
)

// HTTP is a connection of an HTTP client. It remembers the jobs in its responses until the client's kernel has
// acknowledged them. Jobs that do not arrive return to their queues.
type HTTP struct {
	net.Conn
	Deliveries store.Deliveries // the latest deliveries to the client; only the current request may use them

	b       *broker.Broker
	memory  *broker.Account
	group   *sync.WaitGroup
	socket  syscall.RawConn
	written atomic.Uint64 // bytes that the kernel has accepted
	begun   atomic.Bool   // Read has been called

	mu           sync.Mutex
	replies      []sentReply // responses with jobs that may not have arrived, in order; the socket buffer limits their number
	receipt      receipt
	timer        *time.Timer // calls check; nil before the first response with jobs
	timerRunning bool        // the timer is running
	closed       bool

	opened   time.Time
	worker   *broker.Worker // under mu; nil until a request asks for jobs
	requests int            // under mu: those that have begun and not ended
}

// sentReply is a response with jobs that may not have arrived yet.
type sentReply struct {
	jobs       []output.Delivery
	end        uint64 // the number of bytes written to the connection, up to the end of this response
	onReceived func() // called when the response has arrived; may be nil
}

// NewHTTP returns an HTTP connection. group counts its goroutines.
func NewHTTP(b *broker.Broker, nc net.Conn, group *sync.WaitGroup) *HTTP {
	memory := b.ClientMemory.Open(true, func() { go shutdownSocket(nc) }) // closing a socket may wait for its reader
	return &HTTP{Conn: nc, b: b, memory: memory, group: group, socket: socket.Raw(nc), opened: time.Now()}
}

// Write implements net.Conn.
func (c *HTTP) Write(b []byte) (int, error) {
	c.memory.Set(broker.PartReplies, 0) // they have become this response
	if len(b) > httpCounted {
		defer c.countWrite(len(b))()
	}
	n, err := c.Conn.Write(b)
	c.written.Add(uint64(n))
	return n, err
}

// HungUp reports whether the client has closed its side. net/http also notices this, but a little later.
func (c *HTTP) HungUp() bool { return socket.HungUp(c.socket) }

// httpCheck is how often a connection checks whether its responses have arrived.
const httpCheck = 50 * time.Millisecond

// BeginRequest must be called before each request is executed. If earlier responses have arrived by now, it calls their
// onReceived functions first.
func (c *HTTP) BeginRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
	if slices.ContainsFunc(c.replies, func(a sentReply) bool { return a.onReceived != nil }) {
		c.settle()
	}
}

// EndRequest must be called when the session of a request is closed.
func (c *HTTP) EndRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests--
	c.closeWorker()
}

// Worker returns the worker that the requests of the connection share. Only the current request may use it.
func (c *HTTP) Worker() *broker.Worker {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.worker == nil {
		c.worker = c.b.Workers.Add(broker.WorkerID{ID: c.b.Clients.NewID(), Addr: c.RemoteAddr().String(), Joined: c.opened})
	}
	return c.worker
}

// closeWorker closes the worker if the connection is closed and no request uses it any more.
func (c *HTTP) closeWorker() {
	if c.worker != nil && c.closed && c.requests == 0 {
		c.worker.Close()
		c.worker = nil
	}
}

// ReplySent records that a response with jobs was written. onReceived is called when it has arrived; it may be nil.
func (c *HTTP) ReplySent(jobs []output.Delivery, onReceived func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replies = append(c.replies, sentReply{jobs, c.written.Load(), onReceived})
	if c.closed { // the broker is stopping
		c.end()
		return
	}
	if onReceived != nil || len(c.replies) >= askFirst {
		c.settle()
	}
	c.startTimer()
}

// settle removes the responses that have arrived, and calls their onReceived functions.
func (c *HTTP) settle() {
	written := c.written.Load()
	arrived := written - min(written, uint64(unacked(c.socket)))
	for len(c.replies) > 0 && c.replies[0].end <= arrived {
		if onReceived := c.replies[0].onReceived; onReceived != nil {
			onReceived()
		}
		c.replies = slices.Delete(c.replies, 0, 1)
	}
	c.receipt.note(time.Now(), arrived, len(c.replies) > 0)
}

// startTimer starts the timer if some responses have not arrived yet.
func (c *HTTP) startTimer() {
	switch {
	case c.timerRunning || len(c.replies) == 0:
		return
	case c.timer == nil:
		c.timer = time.AfterFunc(httpCheck, c.check)
	default:
		c.timer.Reset(httpCheck)
	}
	c.timerRunning = true
}

// check checks whether responses have arrived. A client that accepts nothing for client-write-timeout is gone.
func (c *HTTP) check() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.timerRunning = false
	if c.closed {
		return
	}
	c.settle()
	if len(c.replies) > 0 && time.Since(c.receipt.since) >= c.b.WriteTimeout() {
		c.closed = true
		c.end()
		return
	}
	c.startTimer()
}

// Close implements net.Conn. It keeps the socket until the client has received the last responses.
func (c *HTTP) Close() error {
	c.closeAccount()
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.closeWorker()
	if c.closed {
		return nil
	}
	c.closed = true
	c.settle()
	if len(c.replies) == 0 {
		return c.Conn.Close()
	}
	shutdownSocket(c.Conn)
	c.group.Go(func() {
		awaitAcks(c.socket, func() time.Duration { return receiptMax(c.b) })
		c.mu.Lock()
		defer c.mu.Unlock()
		c.settle()
		c.end()
	})
	return nil
}

// end closes the socket. Jobs in responses that have not arrived return to their queues, except at-most-once jobs.
func (c *HTTP) end() {
	var back []output.Delivery
	for _, a := range c.replies {
		back = append(back, slices.DeleteFunc(a.jobs, func(d output.Delivery) bool { return d.ID().AtMostOnce() })...)
	}
	c.replies = nil
	if tcp, ok := c.Conn.(*net.TCPConn); ok && len(back) > 0 {
		_ = tcp.SetLinger(0) // a job that returns to its queue must not arrive later
	}
	_ = c.Conn.Close()
	for i := range back {
		back[i].Return(c.b.Node)
	}
}
