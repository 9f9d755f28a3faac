package backend

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"sync"

	"github.com/disqo/disqo/server/conn"
	"github.com/disqo/disqo/server/httpapi"
)

// httpConnections is the maximum number of HTTP connections. Requests that wait for jobs or events may hold eight
// tenths of them (2,048). All requests together may hold nine tenths. The rest is for new clients, health checks and
// metrics.
const httpConnections = 2560

// Conns manages the connections of the HTTP side. It accepts every client, because a connection shows its purpose
// only with its first request, and each request may have another purpose. If there are too many connections, it closes
// the one that has been idle for the longest time.
type Conns struct {
	max int // connections

	mu       sync.Mutex
	all      map[net.Conn]*list.Element // the place in idle; nil if a request holds the connection
	idle     list.List                  // connections without a request; the first has been idle for the longest time
	waiting  int                        // number of requests that wait
	hijacked map[net.Conn]struct{}      // held by requests that are WebSockets now; http.Server does not close them
	closing  bool                       // CloseHijacked was called
}

// NewConns returns the connections for a process that may open the given number of files; 0 means no limit. HTTP
// connections use at most half of the files that are not reserved for other uses.
func NewConns(files, reserved int) *Conns {
	limit := httpConnections
	if files > 0 {
		limit = min(limit, max(files-reserved, reserved)/2)
	}
	return &Conns{max: limit, all: map[net.Conn]*list.Element{}, hijacked: map[net.Conn]struct{}{}}
}

// Max returns how many connections may be open.
func (l *Conns) Max() int { return l.max }

// Attach lets a server use these connections.
func (l *Conns) Attach(s *http.Server) {
	s.Handler = l.limit(s.Handler)
	s.ConnState = l.changed
	s.ConnContext = func(ctx context.Context, nc net.Conn) context.Context {
		return context.WithValue(ctx, connKey{}, nc)
	}
}

// connKey is the key of the net.Conn in the context of a request.
type connKey struct{}

// connOf returns the connection of a request, nil if it is unknown.
func connOf(ctx context.Context) *conn.HTTP {
	c, _ := ctx.Value(connKey{}).(*conn.HTTP)
	return c
}

// changed is called when a connection is opened, gets a request, becomes idle, or is closed.
func (l *Conns) changed(nc net.Conn, state http.ConnState) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch place := l.all[nc]; {
	case state == http.StateNew:
		l.all[nc] = l.idle.PushBack(nc)
		if len(l.all) > l.max {
			oldest := l.idle.Front().Value.(net.Conn)
			l.remove(oldest)
			_ = oldest.Close()
		}
	case state == http.StateHijacked:
		l.hijacked[nc] = struct{}{}
		if l.closing {
			_ = nc.Close()
		}
	case state == http.StateClosed:
		l.remove(nc)
	case place != nil:
		l.idle.MoveToBack(place)
	}
}

func (l *Conns) remove(nc net.Conn) {
	if place := l.all[nc]; place != nil {
		l.idle.Remove(place)
	}
	delete(l.all, nc)
}

// limit refuses requests if too many of them hold connections. It never refuses health checks and metrics.
func (l *Conns) limit(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if httpapi.Reserved(r) {
			next.ServeHTTP(w, r)
			return
		}
		nc, _ := r.Context().Value(connKey{}).(net.Conn)
		waits := httpapi.Waits(r)
		scarce, ok := l.hold(nc, waits)
		if !ok {
			httpapi.Busy(w, r, l.maxWaiting(), l.maxHeld())
			return
		}
		defer l.release(nc, waits)
		if scarce { // otherwise the server might close it while the client sends its next request
			w.Header().Set("Connection", "close")
		}
		if c, ok := nc.(*conn.HTTP); ok {
			defer c.CountBody(r, errClientMemory)()
		}
		next.ServeHTTP(w, r)
	})
}

func (l *Conns) maxHeld() int    { return l.max * 9 / 10 }
func (l *Conns) maxWaiting() int { return l.max * 8 / 10 }

// hold keeps a connection open until release is called. ok is false if too many requests hold a connection. scarce
// means that there are almost too many connections.
func (l *Conns) hold(nc net.Conn, waits bool) (scarce, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maxHeld := l.maxHeld()
	place := l.all[nc]
	tooManyWait := waits && l.waiting >= l.maxWaiting()
	if place == nil || len(l.all)-l.idle.Len() >= maxHeld || tooManyWait {
		return false, false
	}
	l.idle.Remove(place)
	l.all[nc] = nil
	if waits {
		l.waiting++
	}
	return len(l.all) > maxHeld, true
}

func (l *Conns) release(nc net.Conn, waits bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if waits {
		l.waiting--
	}
	if _, ended := l.hijacked[nc]; ended {
		delete(l.hijacked, nc)
		delete(l.all, nc)
		return
	}
	l.all[nc] = l.idle.PushBack(nc)
}

// CloseHijacked closes the WebSockets, and those whose handshake ends later.
func (l *Conns) CloseHijacked() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closing = true
	for nc := range l.hijacked {
		_ = nc.Close()
	}
}
