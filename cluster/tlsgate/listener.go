package tlsgate

import (
	"context"
	"net"
	"runtime"
	"sync"

	"github.com/disqo/disqo/cluster/socket"
)

// Listener keeps new clients waiting until a handshake can begin. Meanwhile they have only a socket, and no goroutine. Thousands of those
// would delay all other work, even if each did no more than read a hello and find its client gone.
//
// The kernel's backlog cannot do this, because it would bring the oldest clients first.
type Listener struct {
	net.Listener
	turns *turns
	room  func() int

	open      context.Context // ends with Close
	cancel    context.CancelFunc
	collector sync.WaitGroup
	start     sync.Once
	arrived   chan struct{} // wakes Accept
	taken     chan struct{} // wakes collect
	failed    chan error

	mu      sync.Mutex
	waiting []net.Conn // the oldest first
	served  int
}

// Listen returns a listener whose connections are meant for s.Accept. room returns how many clients may wait; one always may.
func (s *Server) Listen(l net.Listener, room func() int) *Listener {
	open, cancel := context.WithCancel(context.Background())
	return &Listener{
		Listener: l, turns: &s.turns, room: room, open: open, cancel: cancel,
		arrived: make(chan struct{}, 1), taken: make(chan struct{}, 1), failed: make(chan error),
	}
}

// Accept returns the next client that has not left, when no other handshake waits for a turn. Only one goroutine may call it.
func (l *Listener) Accept() (net.Conn, error) {
	l.start.Do(func() { l.collector.Go(l.collect) })
	for {
		select {
		case <-l.open.Done():
			return nil, net.ErrClosed
		case err := <-l.failed:
			return nil, err
		case <-l.arrived:
		}
		runtime.Gosched() // lets the previous client ask for its turn
		if l.turns.awaitIdle(l.open) != nil {
			return nil, net.ErrClosed
		}
		for nc := l.take(); nc != nil; nc = l.take() {
			if !closeIfLeft(nc) {
				return nc, nil
			}
		}
	}
}

// Close also closes the clients that wait.
func (l *Listener) Close() error {
	l.start.Do(func() {})
	l.cancel()
	err := l.Listener.Close()
	l.collector.Wait()
	for nc := l.take(); nc != nil; nc = l.take() {
		_ = nc.Close()
	}
	return err
}

// collect empties the kernel's backlog until Close.
func (l *Listener) collect() {
	for l.open.Err() == nil {
		if l.dropLeft() >= max(1, l.room()) {
			select {
			case <-l.taken:
			case <-l.open.Done():
			}
			continue
		}
		nc, err := l.Listener.Accept()
		if err != nil {
			select {
			case l.failed <- err:
			case <-l.open.Done():
			}
			continue
		}
		l.mu.Lock()
		l.waiting = append(l.waiting, nc)
		l.mu.Unlock()
		signal(l.arrived)
	}
}

// dropLeft closes the oldest clients as far as they have left, and returns how many still wait.
func (l *Listener) dropLeft() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	for len(l.waiting) > 0 && closeIfLeft(l.waiting[0]) {
		l.waiting = l.waiting[1:]
	}
	return len(l.waiting)
}

// take removes the client whose turn it is. It returns nil if none waits.
func (l *Listener) take() (nc net.Conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 {
		return nil
	}
	l.served++
	nc, l.waiting = cutNext(l.waiting, l.served)
	signal(l.taken)
	if len(l.waiting) > 0 {
		signal(l.arrived)
	}
	return nc
}

func closeIfLeft(nc net.Conn) bool {
	left := socket.HungUp(socket.Raw(nc))
	if left {
		_ = nc.Close()
	}
	return left
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
