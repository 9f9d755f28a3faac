package cluster

import (
	"bufio"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// replay is a connection whose first bytes were already read. Read returns them again.
type replay struct {
	net.Conn
	first []byte
}

// NetConn returns the underlying connection.
func (r *replay) NetConn() net.Conn { return r.Conn }

func (r *replay) Read(p []byte) (int, error) {
	if len(r.first) > 0 && len(p) > 0 {
		n := copy(p, r.first)
		r.first = r.first[n:]
		return n, nil
	}
	return r.Conn.Read(p)
}

// readFirstBytes reads the first byte of a connection. If that is byteAddressed, it reads the id of the node that the
// connection is for, and returns it in to. Otherwise it returns the byte in first, and the next reader must get it
// again.
func (b *bus) readFirstBytes(nc net.Conn) (first, to []byte, err error) {
	if err := nc.SetReadDeadline(time.Now().Add(b.firstBytesTime)); err != nil {
		return nil, nil, err
	}
	first = make([]byte, 1)
	if _, err := io.ReadFull(nc, first); err != nil {
		return nil, nil, err
	}
	if first[0] == byteAddressed {
		to = make([]byte, IDLen/2)
		if _, err := io.ReadFull(nc, to); err != nil {
			return nil, nil, err
		}
		first = nil
	}
	return first, to, nc.SetReadDeadline(time.Time{})
}

var errStreamLong = errors.New("gossip connection brought too much")

// stream is a gossip connection. It limits the bytes that memberlist reads, checks what they announce, and is closed
// with the bus.
type stream struct {
	net.Conn
	bus     *bus
	inbound bool // the other side opened it
	once    sync.Once

	r    io.Reader     // source of the data
	head *bufio.Reader // the same as r, until the header was checked; then, or if no check is needed, nil
	data *lengthCheck  // checks the data after the header; nil if no check is needed
	left int           // bytes that may still be read
}

// newStream makes a stream of a connection whose first bytes were already read. inbound says that the other side
// opened it. After an error, the connection is closed.
func (b *bus) newStream(nc net.Conn, first []byte, inbound bool) (*stream, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := b.ctx.Err()
	if err == nil && !inbound && b.streams >= streamsMax {
		err = errStreams
	}
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	if inbound {
		b.inbound.Add(nc)
	} else {
		b.streams++
	}
	b.conns[nc] = struct{}{}
	s := &stream{Conn: nc, bus: b, inbound: inbound, r: &replay{Conn: nc, first: first}, left: streamBytesMax}
	if b.plainGossip {
		s.head = bufio.NewReaderSize(s.r, headBytesMax)
		s.r = s.head
	}
	return s, nil
}

func (s *stream) Read(p []byte) (int, error) {
	if s.head != nil {
		dataStart, err := checkStreamHead(s.head)
		if err != nil {
			return 0, err
		}
		s.head = nil
		if dataStart >= 0 {
			s.data = &lengthCheck{skip: dataStart}
		}
	}
	if s.left <= 0 {
		return 0, errStreamLong
	}
	n, err := s.r.Read(p[:min(len(p), s.left)])
	s.left -= n
	if s.data != nil {
		if err := s.data.check(p[:n]); err != nil {
			return 0, err
		}
	}
	return n, err
}

// Write closes the connection if it fails, because memberlist does not always do so.
func (s *stream) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	if err != nil {
		_ = s.Close()
	}
	return n, err
}

// Close closes the connection. It may be called more than once.
func (s *stream) Close() error {
	s.once.Do(func() {
		s.bus.mu.Lock()
		defer s.bus.mu.Unlock()
		if s.inbound {
			s.bus.inbound.Remove(s.Conn)
		} else {
			s.bus.streams--
		}
		delete(s.bus.conns, s.Conn)
	})
	return s.Conn.Close()
}
