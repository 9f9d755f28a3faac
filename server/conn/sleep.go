package conn

import (
	"cmp"
	"errors"
	"io"
	"os"
	"runtime"
	"time"

	"github.com/disqo/disqo/cluster/socket"
)

// A connection is busy if it reads again within busyWithin. When it is no longer busy, it checks after eofCheckAfter
// whether the client has closed its side.
const (
	busyWithin    = 5 * time.Millisecond
	eofCheckAfter = 20 * time.Millisecond
)

// briefWait is how long a busy connection waits without watching its socket, if it expects its wait to end sooner. Watching costs two
// reads that find nothing.
const briefWait = 2 * time.Millisecond

// When the broker stops, each connection still reads what its client has already sent. It stops after drainQuiet
// without input, and after drainMax at the latest.
const (
	drainQuiet = 50 * time.Millisecond
	drainMax   = 500 * time.Millisecond

	// drainQuiet is divided among so many reads. If the process did not run until the deadline of one, that read ignores the input.
	drainReads = 5
)

// The states of the goroutine of a connection. Wake needs them to wake it.
const (
	running int32 = iota
	inRead        // it waits in Read; a read deadline in the past wakes it
	inWait        // it waits for the channel wakeup
)

// pastDeadline is a read deadline that ends a read at once.
var pastDeadline = time.Unix(1, 0)

// Reasons to end a connection.
var (
	errGone            = errors.New("the client went away")
	errKilled          = errors.New("the connection was killed")
	errUnauthenticated = errors.New("the client takes too much or too long before AUTH")
	errIdle            = errors.New("the client was idle for longer than timeout")
	errCommandTimeout  = errors.New("the command did not arrive whole within command-timeout")
)

// await waits until there is input, a completed reply, or a reason to close the connection.
func (c *Conn) await() error {
	for {
		if c.Client.Killed.Load() {
			return errKilled
		}
		if err := c.out.failed(); err != nil {
			return err
		}
		if err := c.checkPushes(); err != nil {
			return err
		}
		if c.b.Stopping() {
			if progress, err := c.settle(); progress || err != nil {
				return err
			}
			if !c.s.Closing && c.drainInput() {
				return nil
			}
			c.s.Stop()
		}
		if progress, err := c.settle(); progress || err != nil || c.s.HasPushes() {
			return err
		}
		if c.s.Closing && !c.s.Owes() {
			return nil
		}
		at, why := c.deadline()
		if !at.IsZero() && !time.Now().Before(at) {
			if why != nil { // if this process was suspended, the client may have sent something meanwhile
				if got, err := c.sleep(time.Now().Add(eofCheckAfter)); got || err != nil {
					return err
				}
				return why
			}
			if err := c.checkReceipt(time.Now()); err != nil {
				return err
			}
			if !c.s.WaitsForCopies() {
				c.s.Out.Sent(0, quietBytes)
				c.dec.Release()
				c.countMemory()
			}
			runtime.Gosched() // another goroutine may be about to deliver a job
			continue
		}
		got, err := c.sleep(at)
		if got || err != nil {
			return err
		}
	}
}

// settle completes the commands whose wait is over, and reports whether the connection can go on. It fails if the client has left
// while a command waited; closing the session returns its jobs. The socket is asked last, because a job may arrive at any moment.
func (c *Conn) settle() (progress bool, err error) {
	if c.stalk != nil {
		return c.stalk.Settle(c.eof), nil
	}
	waited := c.s.Waits()
	if waited && c.eof {
		return false, errGone
	}
	progress = c.s.Settle()
	waits := c.s.Waits()
	waitEnded := waited && !waits
	if waitEnded {
		c.servedAtOnce = time.Since(c.lastRead) < briefWait
	}
	leftBeforeReply := waitEnded && socket.HungUp(c.out.socket)
	leftWhileWaiting := waits && c.eof && !progress
	if leftBeforeReply || leftWhileWaiting {
		return false, errGone
	}
	return progress, nil
}

// deadline returns when the goroutine must check the connection again. why is the error that closes the connection at
// that time, or nil if there is something else to do.
func (c *Conn) deadline() (at time.Time, why error) {
	cfg := c.b.Config.Get()
	sooner := func(t time.Time, err error) {
		if at.IsZero() || t.Before(at) {
			at = t
			why = err
		}
	}
	after := func(from time.Time, seconds int, err error) {
		if seconds > 0 {
			sooner(from.Add(time.Duration(seconds)*time.Second), err)
		}
	}
	if !c.receipt.since.IsZero() {
		sooner(c.nextReceipt(), nil)
	}
	if !c.behindSince.IsZero() {
		sooner(c.behindSince.Add(time.Duration(c.s.Out.OutputLimit().SoftSeconds)*time.Second), nil)
	}
	if c.large() {
		after(c.lastRead, quietAfter, nil)
	}
	if c.s.Halted() {
		if t := c.due(); !t.IsZero() {
			sooner(t, nil)
		}
		return at, nil
	}
	if !c.commandStart.IsZero() {
		after(c.commandStart, cfg.CommandTimeout, errCommandTimeout)
	}
	if cfg.Timeout > 0 && !c.s.Subscriber.GetsPushes() {
		if _, pending := c.out.progress(); pending == 0 && !c.holdsJobs() && !c.s.Owes() {
			after(c.lastRead, cfg.Timeout, errIdle)
		} else if pending == 0 {
			after(time.Now(), cfg.Timeout, nil) // then its jobs may be done
		}
	}
	if !c.s.Access.Authenticated(cfg) {
		after(c.lastRead, cfg.AuthTimeout, errUnauthenticated)
	}
	if c.mayBeClosed {
		sooner(c.lastRead.Add(eofCheckAfter), nil)
	}
	if c.s.Owes() {
		if t := c.due(); !t.IsZero() {
			sooner(t, nil)
		}
	}
	return at, why
}

// large reports whether the connection uses more memory than a quiet one should.
func (c *Conn) large() bool {
	largeInput := c.dec.Buffered() == 0 && c.dec.Memory() > quietBytes
	holdsMemory := cap(c.s.Reply.B) > quietBytes || largeInput
	return !c.s.WaitsForCopies() && holdsMemory
}

// sleep reads until input arrives, Wake is called, or the time at is reached. If the connection may not read now, it
// only waits. got reports whether the session may have something to do.
func (c *Conn) sleep(at time.Time) (got bool, err error) {
	if len(c.space()) == 0 {
		c.waitForWakeup(at)
		return false, nil
	}
	c.state.Store(inRead)
	defer c.state.Store(running)
	if err := c.setReadDeadline(at); err != nil {
		return false, err
	}
	if c.woken.Swap(false) {
		return false, nil
	}
	got, err = c.receive()
	switch mayHalfClose := !c.s.Waits() || c.stalk != nil; {
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.woken.Store(false)
		c.readDeadline = pastDeadline
		return got, nil
	case isEOF(err) && mayHalfClose && !c.Client.Killed.Load():
		c.eof = true
		c.s.LimitCopiesWait(eofCopiesTimeout)
		return true, nil
	case err != nil:
		return false, errGone
	}
	return got, nil
}

// space returns the buffer for the next input. It is empty if the connection may not read now.
func (c *Conn) space() []byte {
	inputFull := c.s.MustWait() && int64(c.dec.Buffered()) >= c.b.Config.Get().ClientInputBufferLimit
	if c.eof || c.s.Closing || inputFull {
		return nil
	}
	c.reserveInput()
	if c.Client.Memory.Evicted() {
		return nil
	}
	return c.dec.Space()
}

// setReadDeadline makes reads end at the given time, or earlier. The time changes with every batch. Setting the
// deadline each time would cost more than waking up too early now and then.
func (c *Conn) setReadDeadline(at time.Time) error {
	if at.Equal(c.readDeadline) {
		return nil
	}
	soonEnough := at.IsZero() || !c.readDeadline.After(at)
	if c.readDeadline.After(pastDeadline) && soonEnough {
		return nil
	}
	c.readDeadline = at
	return c.nc.SetReadDeadline(at)
}

// receive waits for input, and reports whether some came.
func (c *Conn) receive() (got bool, err error) {
	if c.out.raw != nil {
		c.readSome = false
		c.readErr = nil
		err = c.out.raw.Read(c.onReadable)
		c.mayBeClosed = false
		return c.readSome, cmp.Or(c.readErr, err)
	}
	n, err := c.nc.Read(c.dec.Space())
	if n > 0 {
		c.addInput(n)
		return true, nil
	}
	return false, err
}

// addInput adds n bytes of input that were read into space.
func (c *Conn) addInput(n int) {
	c.dec.Fill(n)
	if c.reserved > 0 {
		c.Client.Memory.Moved(n)
	}
	now := time.Now()
	c.busy = now.Sub(c.lastRead) < busyWithin
	c.lastRead = now
	c.lastReadNanos.Store(c.lastRead.UnixNano())
	c.b.Stats.NetInput.Add(int64(n))
}

// serveSocket is called when the socket may have input. It returns false if it should be called again for more input.
//
// serveSocket also executes the commands and sends the replies. If it
// returned instead, the next call would start with a read that finds nothing, because the poller reports input only
// once.
//
// The poller also reports only once that the client has closed its side, perhaps together with input. Only a read that
// finds nothing shows this. If serveSocket skips this read, it must happen later. It happens at once if a GETJOB waits,
// because a client that is gone must not get a job, or if the client is not busy. Otherwise it happens after
// eofCheckAfter.
func (c *Conn) serveSocket(fd uintptr) bool {
	for {
		space := c.space()
		if len(space) == 0 {
			return true
		}
		n, err := socket.ReadOnce(fd, space)
		switch {
		case err != nil:
			c.readErr = err
			return true
		case n == 0:
			c.mayBeClosed = false
			return false
		}
		c.state.Store(running)
		c.addInput(n)
		c.readSome = true
		if !c.runAndReply(n < len(space)) {
			return true
		}
		more := n == len(space) || c.s.Waits() || !c.busy
		c.mayBeClosed = !more
		c.state.Store(inRead)
		at, _ := c.deadline()
		if c.readErr = c.setReadDeadline(at); c.readErr != nil || c.woken.Swap(false) {
			return true
		}
		if !more {
			return false
		}
	}
}

// runAndReply executes the input and sends the replies. It returns true if the connection can continue to read, and
// nothing else is left to do. drained says that the socket had no more input.
func (c *Conn) runAndReply(drained bool) bool {
	for now := c.lastRead; ; now = time.Now() {
		c.run(now)
		c.letOthersRun()
		if !c.flush() {
			c.readErr = errGone
			return false
		}
		waits := c.waitsBriefly()
		if waits && drained && c.busy {
			c.waitForWakeup(c.lastRead.Add(briefWait))
		}
		if c.s.Closing || c.b.Stopping() || c.Client.Killed.Load() {
			return false
		}
		var progress bool
		progress, c.readErr = c.settle()
		if !progress {
			return c.readErr == nil && !waits
		}
	}
}

// waitsBriefly reports whether a command waits for something that is likely to come within briefWait: copies, or the next job of a steady
// stream. If a consumer leaves meanwhile, settle notices it before the reply.
func (c *Conn) waitsBriefly() bool {
	expectsJob := socket.DetectsHangups && c.servedAtOnce && c.s.Waits()
	return expectsJob || c.s.WaitsForCopies()
}

// drainInput reads what the client sent before the broker stopped. It returns false if there is no more.
func (c *Conn) drainInput() (got bool) {
	now := time.Now()
	if c.drainUntil.IsZero() {
		c.drainUntil = now.Add(drainMax)
	}
	if c.eof || c.s.MustWait() || now.After(c.drainUntil) {
		return false
	}
	var err error
	for range drainReads {
		for end := time.Now().Add(drainQuiet / drainReads); !got && err == nil && time.Now().Before(end); {
			c.woken.Store(false) // the call of Wake for the stop may come late
			got, err = c.sleep(end)
		}
	}
	return got
}

// waitForWakeup waits for the channel wakeup, or until the given time.
func (c *Conn) waitForWakeup(at time.Time) {
	var alarm <-chan time.Time
	if !at.IsZero() {
		if c.alarm == nil {
			c.alarm = time.NewTimer(time.Until(at))
		} else {
			c.alarm.Reset(time.Until(at))
		}
		defer c.alarm.Stop()
		alarm = c.alarm.C
	}
	c.state.Store(inWait)
	defer c.state.Store(running)
	select {
	case <-c.wakeup: // a late one for the previous wait; woken says if it still matters
	default:
	}
	if c.woken.Swap(false) {
		return
	}
	select {
	case <-c.wakeup:
		c.woken.Store(false)
	case <-alarm:
	}
}

// Wake wakes the goroutine if it sleeps. Otherwise its next sleep ends at once. Wake does not block and is safe for
// concurrent use.
//
// The goroutine first sets state, then reads woken. Wake first sets woken, then reads state. So at least one of them
// notices the other.
func (c *Conn) Wake() {
	c.woken.Store(true)
	switch c.state.Load() {
	case inRead:
		_ = c.nc.SetReadDeadline(pastDeadline)
	case inWait:
		select {
		case c.wakeup <- struct{}{}:
		default:
		}
	}
}

// isEOF reports whether the client has closed its side. A TLS client may do that without its last message.
func isEOF(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) }
