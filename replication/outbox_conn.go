package replication

import (
	"errors"
	"io"
)

// connState is the state of the connection that the outbox uses. To renew a link, its connection goes through all
// states, and startConn begins with the next one.
type connState uint8

const (
	connActive   connState = iota
	connRetiring           // the writer takes no more frames for this connection
	connFinished           // all frames that the writer has taken are sent
	connClosed             // the peer has read them all and has closed the connection
)

// retireConn makes the writer stop after the frames that it has taken. All other frames wait for the next connection.
// If drain was called before, retireConn does nothing.
func (o *outbox) retireConn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.conn == connActive && !o.draining {
		o.conn = connRetiring
		o.writer.Broadcast()
	}
}

// finishConn is called when the writer has stopped. It reports whether the connection is retiring. If so, nothing
// more is sent on it.
func (o *outbox) finishConn() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.err != nil || o.conn != connRetiring {
		return false
	}
	o.conn = connFinished
	return true
}

// connEnded reports that the connection has ended with an error. The outbox fails, unless the connection was retired
// and the peer has closed it after reading everything.
func (o *outbox) connEnded(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	broken := !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrClosedPipe)
	if o.conn != connFinished || broken {
		o.failLocked(err)
		return
	}
	o.conn = connClosed
	o.failed.Broadcast()
}

// startConn begins to use the next connection.
func (o *outbox) startConn() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.conn = connActive
}

// waitConnEnd waits until the connection has ended. It returns nil if the connection was retired, or the reason if
// the outbox has failed.
func (o *outbox) waitConnEnd() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.err == nil && o.conn != connClosed {
		o.failed.Wait()
	}
	return o.err
}
