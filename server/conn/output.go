package conn

import (
	"cmp"
	"errors"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/disqo/disqo/cluster/socket"
	"github.com/disqo/disqo/server/broker"
)

// errStalled is the error for a client that accepts no data.
var errStalled = errors.New("the client took no byte of its replies within client-write-timeout")

// writeMax is the maximum size of a write to a slow client. Small writes show whether the client still accepts data.
const writeMax = 64 << 10

// sendBuffer sends the replies of a connection. Usually the kernel accepts a whole batch at once. If it does not, because
// the client has not read its replies yet, a goroutine sends the rest. Meanwhile the connection can read more commands:
// a client may send a whole pipeline before it reads the first reply.
type sendBuffer struct {
	nc       net.Conn
	raw      syscall.RawConn // for writes that do not block; if nil, the goroutine does all writes
	socket   syscall.RawConn // raw, or the socket under TLS; nil if there is none
	tcp      syscall.RawConn // socket, if it is TCP
	secure   bool            // nc is TLS over wholeWrites
	timeout  func() time.Duration
	lastRead func() time.Time // when the client last sent something; safe for any goroutine
	wake     func()           // tells the connection that err was set
	memory   *broker.Account

	attempt func(fd uintptr) bool // stored to avoid an allocation for each write
	try     []byte
	tryN    int
	tryErr  error
	ask     func(fd uintptr) // sets unacked; stored for the same reason
	unacked int

	mu      sync.Mutex
	changed sync.Cond // signals that pending has decreased or err was set
	queue   []chunk   // data that the goroutine will send
	pending int       // bytes that the kernel has not accepted yet
	held    int       // the capacity of the buffers with these bytes
	least   int       // the minimum of pending since the last call of backlog
	sending bool      // the goroutine is running
	sent    uint64    // total number of bytes that the kernel has accepted
	err     error     // once set, nothing more is sent
}

func (o *sendBuffer) init(nc net.Conn, timeout func() time.Duration, heard func() time.Time, wake func()) {
	o.nc = nc
	o.timeout = timeout
	o.lastRead = heard
	o.wake = wake
	o.changed.L = &o.mu
	o.raw = socket.Raw(nc)
	o.socket = o.raw
	if o.socket == nil {
		o.socket = socket.Raw(socket.Plain(nc))
	}
	if _, ok := socket.Plain(nc).(*net.TCPConn); ok {
		o.tcp = o.socket
	}
	if below := wholeWritesUnder(nc); below != nil {
		part := o.writeSome
		o.secure = true
		below.writeSome.Store(&part)
	}
	o.ask = func(fd uintptr) { o.unacked = unackedOf(fd) }
	o.attempt = func(fd uintptr) bool {
		o.tryN, o.tryErr = socket.WriteOnce(fd, o.try)
		return true
	}
}

// send sends b. It returns how many bytes the kernel has not accepted yet, and the error that ended the output. If give
// is false, b still belongs to the caller. If give is true, the output may keep b instead of a copy; kept reports
// whether it did. It then repays the loan for b, which may be nil.
func (o *sendBuffer) send(b []byte, give bool, loan *broker.Loan) (kept bool, pending int, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	kept = o.sendLocked(b, give, loan)
	return kept, o.pending, o.err
}

// sendLocked does the same as send. The caller must hold the lock.
func (o *sendBuffer) sendLocked(b []byte, give bool, loan *broker.Loan) (kept bool) {
	if o.err != nil || len(b) == 0 {
		return false
	}
	size := cap(b)
	if !o.sending {
		n := o.writeNow(b)
		o.sent += uint64(n)
		b = b[n:]
		if len(b) == 0 || o.err != nil {
			return false
		}
		o.sending = true
		go o.drain()
	}
	o.pending += len(b)
	if give {
		size -= loan.Bytes()
		o.queue = append(o.queue, chunk{b, size, loan})
		o.hold(size)
		return true
	}
	for len(b) > 0 {
		last := len(o.queue) - 1
		if last < 0 || len(o.queue[last].b) == cap(o.queue[last].b) {
			size = min(max(len(b), quietBytes), writeMax)
			o.queue = append(o.queue, chunk{b: make([]byte, 0, size), size: size})
			o.hold(size)
			last++
		}
		tail := &o.queue[last].b
		n := min(len(b), cap(*tail)-len(*tail))
		*tail = append(*tail, b[:n]...)
		b = b[n:]
	}
	return false
}

// chunk is a part of the queue of an output.
type chunk struct {
	b    []byte
	size int          // of the buffer that b keeps in memory, without the loan
	loan *broker.Loan // or nil
}

// hold adds to the memory that the output holds. The caller must hold the lock.
func (o *sendBuffer) hold(bytes int) {
	o.held += bytes
	o.memory.Set(broker.PartOutput, o.held)
}

// writeNow writes as much as the kernel accepts without waiting. It returns the number of bytes.
func (o *sendBuffer) writeNow(b []byte) int {
	if o.raw == nil {
		return 0
	}
	o.try = b
	o.tryN = 0
	err := o.raw.Write(o.attempt)
	o.try = nil
	o.err = cmp.Or(err, o.tryErr)
	return o.tryN
}

// drain sends the queue until it is empty, or the client accepts nothing for too long.
func (o *sendBuffer) drain() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 && o.err == nil {
		b := o.queue[0].b
		size := o.queue[0].size
		loan := o.queue[0].loan
		o.queue[0] = chunk{}
		o.queue = o.queue[1:]
		for len(b) > 0 && o.err == nil {
			o.mu.Unlock()
			n, err := o.write(b[:min(len(b), writeMax)])
			o.mu.Lock()
			b = b[n:]
			o.sent += uint64(n)
			o.pending -= n
			o.memory.Moved(n)
			if n > 0 {
				loan.Moved()
			}
			o.least = min(o.least, o.pending)
			if err != nil {
				o.err = err
			}
			o.changed.Broadcast()
		}
		o.hold(-size)
		if o.err == nil { // otherwise it ends with the account, which logs it
			loan.Repay()
		}
		o.changed.Broadcast()
	}
	o.sending = false
	o.queue = nil
	o.hold(-o.held)
	o.changed.Broadcast()
	if o.err != nil {
		o.wake()
		return
	}
	_ = socket.Plain(o.nc).SetWriteDeadline(time.Time{}) // otherwise the next send would fail
}

func (o *sendBuffer) write(b []byte) (int, error) {
	if o.secure {
		return o.nc.Write(b)
	}
	return o.writeSome(o.nc, b)
}

// writeSome writes to a socket until client-write-timeout. It may write only a part of b without an error. There is
// also no error if the client has sent something recently, because it may read only after it has sent everything.
func (o *sendBuffer) writeSome(nc net.Conn, b []byte) (int, error) {
	timeout := o.timeout()
	if err := nc.SetWriteDeadline(time.Now().Add(timeout)); err != nil {
		return 0, err
	}
	n, err := nc.Write(b)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		if n > 0 || time.Since(o.lastRead()) < timeout {
			return n, nil
		}
		err = errStalled
	}
	return n, err
}

// await waits until at most limit bytes are pending. It always returns: either the client accepts data within
// client-write-timeout, or the output fails.
func (o *sendBuffer) await(limit int) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.pending > limit && o.err == nil {
		o.changed.Wait()
	}
	return o.err
}

// awaitFreed waits until at most limit bytes are pending. It also waits for large buffers that are partly sent, because they keep
// all their memory.
func (o *sendBuffer) awaitFreed(limit int) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	tooMuch := func() bool { return o.pending > limit || o.held > limit+2*writeMax }
	for tooMuch() && o.err == nil {
		o.changed.Wait()
	}
	return o.err
}

// fail ends the output with an error, unless it has already ended.
func (o *sendBuffer) fail(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err == nil {
		o.err = err
		o.changed.Broadcast()
	}
}

// finish waits until the goroutine has ended. Before the call, everything must be sent, or the socket must be shut
// down.
func (o *sendBuffer) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.sending {
		o.changed.Wait()
	}
}

// failed returns the error that ended the output, or nil.
func (o *sendBuffer) failed() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.err
}

// progress returns how many bytes the kernel has accepted, and how many are pending.
func (o *sendBuffer) progress() (sent uint64, pending int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.sent, o.pending
}

// backlog returns how many bytes are pending now, and the minimum since the last call.
func (o *sendBuffer) backlog() (least, pending int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	least = min(o.least, o.pending)
	o.least = o.pending
	return least, o.pending
}

// tlsRecord is the maximum size of a TLS record.
const tlsRecord = 16 << 10

// arrived returns how many bytes the client's kernel has acknowledged. If the system does not report this, it returns
// what the local kernel has accepted. With TLS, the result may be too low, because TLS adds bytes, and the client can
// read a record only when all of it has arrived.
func (o *sendBuffer) arrived() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.unacked = 0
	if o.tcp != nil {
		_ = o.tcp.Control(o.ask)
	}
	left := uint64(o.unacked)
	if left > 0 && o.secure {
		left += tlsRecord
	}
	return o.sent - min(o.sent, left)
}
