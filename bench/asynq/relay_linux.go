package main

import (
	"errors"
	"fmt"
	"net/netip"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// A relay plays a network: it passes on what arrives at some ports of 127.0.0.1 after a fixed time. Go's timers are a millisecond
// late in an idle process, and the relay shares the processors with what is measured. So it is one thread with its own event loop.
type relay struct {
	oneWay    time.Duration
	poll      int
	timer     int
	listeners map[int]int // the port to which each socket leads
	datagrams map[int]int // the same for UDP
	streams   map[int]*stream
	line      []parcel // in the order in which they are due
	buffer    []byte
}

// stream is one end of a relayed connection.
type stream struct {
	fd     int
	other  *stream
	closed bool
}

// parcel is something on its way.
type parcel struct {
	due     time.Time
	deliver func()
}

const relayReadMax = 256 << 10

// runRelay relays each port in routes to its value, until the process is killed. It calls ready when it listens.
func runRelay(roundTrip time.Duration, routes map[int]int, ready func()) (err error) {
	runtime.LockOSThread()
	r := &relay{oneWay: roundTrip / 2, listeners: map[int]int{}, datagrams: map[int]int{}, streams: map[int]*stream{}}
	r.buffer = make([]byte, relayReadMax)
	if r.poll, err = unix.EpollCreate1(0); err != nil {
		return err
	}
	if r.timer, err = unix.TimerfdCreate(unix.CLOCK_MONOTONIC, 0); err != nil {
		return err
	}
	if err := r.watch(r.timer); err != nil {
		return err
	}
	for from, to := range routes {
		if err := r.listen(from, to); err != nil {
			return fmt.Errorf("port %d: %w", from, err)
		}
	}
	ready()
	return r.loop()
}

func loopback(port int) unix.Sockaddr {
	return &unix.SockaddrInet4{Addr: netip.MustParseAddr(host).As4(), Port: port}
}

func (r *relay) watch(fd int) error {
	return unix.EpollCtl(r.poll, unix.EPOLL_CTL_ADD, fd, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(fd)})
}

// listen opens a port for clients, and that of its cluster bus, where gossip also uses UDP.
func (r *relay) listen(from, to int) error {
	var errs []error
	for _, offset := range []int{0, busOffset} {
		tcp, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM|unix.SOCK_NONBLOCK, 0)
		r.listeners[tcp] = to + offset
		errs = append(errs, err, unix.SetsockoptInt(tcp, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1),
			unix.Bind(tcp, loopback(from+offset)), unix.Listen(tcp, unix.SOMAXCONN), r.watch(tcp))
	}
	udp, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK, 0)
	r.datagrams[udp] = to + busOffset
	return errors.Join(append(errs, err, unix.Bind(udp, loopback(from+busOffset)), r.watch(udp))...)
}

func (r *relay) loop() error {
	events := make([]unix.EpollEvent, 256)
	var armed time.Time
	for {
		n, err := unix.EpollWait(r.poll, events, -1)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		for _, e := range events[:max(0, n)] {
			r.receive(int(e.Fd))
		}
		for len(r.line) > 0 && time.Until(r.line[0].due) <= 0 {
			r.line[0].deliver()
			r.line = r.line[1:]
		}
		var due time.Time
		var alarm unix.ItimerSpec // zero switches the timer off
		if len(r.line) > 0 {
			due = r.line[0].due
			alarm.Value = unix.NsecToTimespec(max(1, time.Until(due).Nanoseconds()))
		}
		if !due.Equal(armed) {
			armed = due
			if err := unix.TimerfdSettime(r.timer, 0, &alarm, nil); err != nil { // that also clears its event
				return err
			}
		}
	}
}

func (r *relay) later(deliver func()) {
	r.line = append(r.line, parcel{time.Now().Add(r.oneWay), deliver})
}

func (r *relay) receive(fd int) {
	if s := r.streams[fd]; s != nil {
		r.read(s)
	} else if to, ok := r.listeners[fd]; ok {
		r.accept(fd, to)
	} else if to, ok := r.datagrams[fd]; ok {
		n, _ := unix.Read(fd, r.buffer)
		packet := append([]byte{}, r.buffer[:max(0, n)]...)
		r.later(func() { _ = unix.Sendto(fd, packet, 0, loopback(to)) }) // a network may lose it
	}
}

// accept relays a new connection, or closes it if its port does not answer. Connecting takes no time.
func (r *relay) accept(listener, to int) {
	in, _, err := unix.Accept(listener)
	if err != nil {
		return
	}
	out, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	ends := [2]*stream{{fd: in}, {fd: out}}
	err = errors.Join(err, unix.Connect(out, loopback(to)))
	for i, s := range ends {
		s.other = ends[1-i]
		r.streams[s.fd] = s
		err = errors.Join(err, unix.SetsockoptInt(s.fd, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), r.watch(s.fd))
	}
	if err != nil {
		r.hangUp(ends[0])
	}
}

// read takes what a stream has. Writes block, so a full socket stops the relay, and that bounds the line.
func (r *relay) read(s *stream) {
	n, _ := unix.Read(s.fd, r.buffer)
	if n <= 0 {
		_ = unix.EpollCtl(r.poll, unix.EPOLL_CTL_DEL, s.fd, nil) // it is being watched
		r.later(func() { r.hangUp(s) })
		return
	}
	data := append([]byte{}, r.buffer[:n]...)
	r.later(func() {
		for len(data) > 0 && !s.closed {
			if n, err := unix.Write(s.other.fd, data); err == nil {
				data = data[n:]
			} else if !errors.Is(err, unix.EINTR) {
				r.hangUp(s)
			}
		}
	})
}

func (r *relay) hangUp(s *stream) {
	if s.closed {
		return
	}
	for _, end := range []*stream{s, s.other} {
		end.closed = true
		delete(r.streams, end.fd)
		_ = unix.Close(end.fd) // nothing is buffered
	}
}
