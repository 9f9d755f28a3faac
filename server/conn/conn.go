package conn

import (
	"crypto/tls"
	"errors"
	"net"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/cluster/socket"
	"github.com/disqo/disqo/server/beanstalk"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/server/session/output"
)

// batchOutput is the number of reply bytes after which a batch sends its replies, even if it is not complete.
const batchOutput = 1 << 20

// After quietAfter without input, a connection frees its buffers that are larger than quietBytes. A busy connection
// keeps up to output.BusyBytes.
const (
	quietAfter = 1 // seconds
	quietBytes = 4 << 10
)

// Conn is a connection with a client. Only its own goroutine may use it, except for Client and Wake.
type Conn struct {
	Client broker.Client

	b   *broker.Broker
	nc  net.Conn
	dec resp.Decoder
	out sendBuffer
	s   session.Session

	stalk *beanstalk.Conn // nil if the client speaks RESP

	eof           bool
	reserved      int          // the bytes that are reserved for the large command that is arriving; 0 if none is
	drainUntil    time.Time    // when to stop reading because the broker stops; zero if it does not stop
	batchStart    time.Time    // when the current batch began
	commandStart  time.Time    // when the first part of an incomplete command arrived; zero if there is none
	lastRead      time.Time    // when the last input was read
	lastReadNanos atomic.Int64 // the same time in Unix nanoseconds, for output
	readDeadline  time.Time    // the current read deadline; pastDeadline if it has passed

	onReadable   func(fd uintptr) bool // c.serveSocket; stored to avoid an allocation for each read
	readErr      error                 // why serveSocket ended
	readSome     bool                  // serveSocket has read input
	busy         bool                  // the client sends one request after the other
	servedAtOnce bool                  // its last wait for a job ended within briefWait
	alone        uint                  // batches since another connection ran in letOthersRun
	mayBeClosed  bool                  // the client may have closed its side, and this goroutine does not know yet

	state  atomic.Int32 // running, inRead or inWait
	woken  atomic.Bool
	wakeup chan struct{}
	alarm  *time.Timer // of waitForWakeup; nil until it is needed

	receipt        receipt   // says whether sent jobs have arrived
	receiptChecked time.Time // when checkReceipt or confirmPops last checked it
	confirmAt      int       // flush checks the receipt if this many jobs are unconfirmed
	skippedChecks  int       // replies since then; see wantsReceipt

	behindSince time.Time // when the unread messages of a subscriber exceeded the soft limit; zero if they do not
}

// New returns a connection. Serve runs it.
func New(b *broker.Broker, commands *session.Commands, nc net.Conn) *Conn {
	c := &Conn{b: b, nc: nc, wakeup: make(chan struct{}, 1), lastRead: time.Now(), confirmAt: askFirst}
	c.out.init(nc, c.writeTimeout, func() time.Time { return time.Unix(0, c.lastReadNanos.Load()) }, c.Wake)
	c.lastReadNanos.Store(c.lastRead.UnixNano())
	c.onReadable = c.serveSocket
	c.initClient()
	c.openAccount()
	c.s.Init(b, commands, &c.Client, c.Wake)
	c.s.Upcoming = func(yield func([][]byte) bool) { resp.EachCommand(c.dec.Unread(), yield) }
	return c
}

func (c *Conn) initClient() {
	cl := &c.Client
	nc := c.nc
	cl.Joined = time.Now()
	cl.FD = -1
	if c.out.socket != nil {
		_ = c.out.socket.Control(func(fd uintptr) { cl.FD = int(fd) })
	}
	cl.Active.Store(cl.Joined.UnixMilli())
	cl.RESP.Store(2)
	cl.Addr = nc.RemoteAddr().String()
	if nc.RemoteAddr().Network() == "unix" {
		cl.Unix = true
		cl.Addr = nc.LocalAddr().String() + ":0"
	} else if host, _, err := net.SplitHostPort(nc.LocalAddr().String()); err == nil {
		cl.Local = host
	}
	_, cl.TLS = nc.(*tls.Conn)
	cl.OnWake(c.Wake, func() { shutdownSocket(socket.Plain(nc)) }) // tls.Conn.Close could block while it sends its last message
}

// Serve runs the connection until it ends.
func (c *Conn) Serve() {
	defer c.close()
	defer func() {
		if p := recover(); p != nil {
			c.b.Log.Error("a command panicked; its connection is closed; please report this bug with the whole line", "client", c.Client.Addr,
				"command", c.Client.LastCommand(), "panic", p, "stack", string(debug.Stack()))
		}
	}()
	if err := c.handshake(); err != nil {
		c.b.Log.Debug("a TLS handshake failed", "client", c.Client.Addr, "error", err)
		return
	}
	for {
		c.run(time.Now())
		if !c.flush() {
			return
		}
		inputDone := c.eof && !c.s.MustWait()
		ends := c.s.Closing || inputDone
		if ends && !c.s.Owes() {
			if c.s.AnnounceStop() && !c.flush() {
				return
			}
			c.closeGracefully()
			return
		}
		if err := c.await(); err != nil {
			c.sendReason(err)
			return
		}
	}
}

// sendReason tells the client why its connection is closed, if the client can still read that.
func (c *Conn) sendReason(err error) {
	if errors.Is(err, errCommandTimeout) {
		c.s.Reply.Error("ERR " + err.Error())
		c.flush()
		c.closeGracefully()
	}
}

// When a connection ends, it discards further input. It stops after lingerQuiet without input, and after lingerMax at
// the latest.
const (
	lingerQuiet = 100 * time.Millisecond
	lingerMax   = 500 * time.Millisecond
)

// closeGracefully ends a connection so that the last replies arrive. If a socket is closed with unread input, it is
// reset, and the client may lose replies that are still on their way.
func (c *Conn) closeGracefully() {
	if err := c.out.await(0); err != nil || c.eof {
		return
	}
	writeCloser, ok := c.nc.(interface{ CloseWrite() error })
	if !ok || writeCloser.CloseWrite() != nil {
		return
	}
	for end := time.Now().Add(lingerMax); time.Now().Before(end); {
		space := c.dec.Space() // the input is discarded
		if c.nc.SetReadDeadline(time.Now().Add(lingerQuiet)) != nil || len(space) == 0 {
			return
		}
		if _, err := c.nc.Read(space); err != nil {
			return
		}
	}
}

// run executes the commands that were received. now is the current time; it is read only once for each batch.
func (c *Conn) run(now time.Time) {
	c.batchStart = now
	executed := false
	c.s.BeginBatch(now)
	c.confirmPops(now)
	if c.s.Parked() && !c.s.Closing && !c.s.Halt() {
		c.s.ExecuteParked()
	}
	for !c.s.Closing && !c.s.Halt() && !c.Client.Memory.Evicted() {
		if !c.runNext() {
			break
		}
		c.commandStart = time.Time{}
		executed = true
		if len(c.s.Out.Ready()) >= batchOutput {
			if !c.flush() {
				c.s.Closing = true
			}
			c.s.BeginBatch(time.Now()) // the time for sending does not count for the next command
		}
	}
	c.s.Requests.Flush()
	switch {
	case !c.dec.Partial():
		c.commandStart = time.Time{}
	case c.commandStart.IsZero():
		c.commandStart = now
	}
	switch {
	case executed && c.b.ClientMemory.Tight():
		c.dec.Shrink()
	case c.dec.Size() > output.BusyBytes:
		c.dec.Release()
	}
	c.countMemory()
}

// runNext executes or refuses the next command, and reports whether there was a whole one.
func (c *Conn) runNext() bool {
	if c.stalk != nil {
		return c.runBeanstalk()
	}
	cmd, ok, err := c.dec.Next(c.s.Limits())
	if !ok && err == nil {
		return false
	}
	c.reserved = 0
	if ok {
		c.execute(cmd.Args, len(cmd.Raw))
	} else {
		c.s.RefuseInput(c.dec.Refused(), err)
	}
	return true
}

// flush sends the replies of the batch, when everything that they confirm is safe in the AOF. It waits if the client
// has too many unread replies. It returns false if the connection must end.
func (c *Conn) flush() bool {
	if err := c.s.WaitLogged(); err != nil {
		return false // the broker stops, and the client must not get a confirmation
	}
	c.s.AddPushes()
	pending, err := c.sendReady()
	cfg := c.b.Config.Get()
	switch limit := c.s.Out.OutputLimit().Hard; {
	case err != nil:
	case c.Client.Subscribed():
		err = c.checkPushes()
	case c.s.Out.Incomplete() && !c.b.ClientMemory.Ample(): // the rest can wait at the leader
		err = c.limitOutput(0)
		_, pending = c.out.progress()
	case limit > 0 && int64(pending) > limit:
		err = c.limitOutput(int(limit))
		_, pending = c.out.progress()
	}
	if limit := cfg.UnauthOutputLimit; int64(pending) > limit && !c.s.Access.Authenticated(cfg) {
		err = errUnauthenticated
		if c.out.raw == nil { // the goroutine of the output may not have started yet
			alarm := time.AfterFunc(unauthWriteTimeout, func() { c.out.fail(errUnauthenticated) })
			err = c.out.await(int(limit))
			alarm.Stop()
		}
		_, pending = c.out.progress()
	}
	switch n := c.s.Out.Unconfirmed(); {
	case c.wantsReceipt(n):
		c.confirm(time.Now()) // the batch may have begun longer ago than client-write-timeout
	case n > 0 && c.receipt.since.IsZero():
		c.receipt.since = c.batchStart
	}
	c.Client.Active.Store(c.batchStart.UnixMilli())
	c.Client.InBuf.Store(int64(c.dec.Buffered()))
	c.Client.OutBuf.Store(int64(pending))
	c.Client.Closing.Store(c.s.Closing)
	return err == nil
}

// sendReady passes the replies that are ready to the output. It returns the results of sendBuffer.send.
func (c *Conn) sendReady() (pending int, err error) {
	if c.Client.Memory.Evicted() {
		c.out.fail(errEvicted)
	}
	if c.stalk != nil {
		return c.sendBeanstalk()
	}
	b := c.s.Out.Ready()
	// The output may keep a large buffer instead of a copy, unless most of it is empty.
	give := len(b) == len(c.s.Reply.B) && cap(b) > output.BusyBytes && len(b) > (cap(b)-c.s.Out.Loan().Bytes())/4
	if give {
		c.Client.Memory.Set(broker.PartReplies, 0) // it must not count twice
	}
	kept, pending, err := c.out.send(b, give, c.s.Out.Loan())
	c.b.Stats.NetOutput.Add(int64(len(b)))
	if kept {
		c.s.Out.GiveAway()
	}
	c.s.Out.Sent(len(b), c.spareBytes())
	c.s.Out.CountMemory()
	return pending, err
}

// unauthWriteTimeout is how long a client that has not logged in may take to accept its replies. It applies if only the
// goroutine of the output can write.
const unauthWriteTimeout = 100 * time.Millisecond

// limitOutput waits until the unsent replies take at most limit bytes. Meanwhile the connection reads nothing, so the timeouts for
// input start again.
func (c *Conn) limitOutput(limit int) error {
	err := c.out.awaitFreed(limit)
	c.lastRead = time.Now()
	if !c.commandStart.IsZero() {
		c.commandStart = c.lastRead
	}
	return err
}

// eofCopiesTimeout is how long ADDJOBs still wait for copies after the client has closed its side, in milliseconds. The
// client may be gone, or may still read.
const eofCopiesTimeout = 10_000

// close ends the connection. Jobs in replies that did not arrive return to their queues.
func (c *Conn) close() {
	if c.Client.Memory.Evicted() {
		c.out.fail(errEvicted) // others wait for its memory, so it gets no time to read
	}
	c.logSlow()
	if c.s.Out.Unconfirmed() > 0 && c.out.failed() == nil {
		c.awaitReceipt()
	}
	if _, pending := c.out.progress(); pending > 0 || c.out.failed() != nil {
		shutdownSocket(socket.Plain(c.nc)) // this stops a write in progress; closing TLS would wait for up to five seconds
	}
	c.out.finish()
	sent, _ := c.out.progress()
	arrived := c.out.arrived()
	if tcp, ok := socket.Plain(c.nc).(*net.TCPConn); ok && c.s.Out.ReturnsJobs(sent, arrived) {
		_ = tcp.SetLinger(0) // a job that returns to its queue must not arrive later
	}
	_ = c.nc.Close()
	if c.stalk != nil {
		c.stalk.Close()
	} else {
		c.s.Close(sent, arrived)
	}
	c.closeAccount()
	c.b.Clients.Remove(&c.Client)
	c.b.Log.Debug("client closed", "client", c.Client.Addr)
}
