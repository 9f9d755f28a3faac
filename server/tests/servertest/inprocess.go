package servertest

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cluster/memnet"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/store/unit"
)

// Server is a broker in this process.
type Server struct {
	Addr   string // first address: TCP by default, or the path of a unix socket
	Dir    string // its data, for Restart
	Config *config.Set
	Broker *server.Server
	Log    *Log // what it has logged, unless StartWith has set another logger

	directives []string
	host       *memnet.Host // nil in real time
	stop       context.CancelFunc
	done       chan error
}

// clusterName keeps these brokers apart from other clusters on this machine.
var clusterName = fmt.Sprint("test-", os.Getpid())

// startTime is how long a start takes in virtual time. So of two brokers, the one that was started first is older, and leads.
const startTime = 10 * time.Millisecond

// Start runs a broker until the test ends: on a free port of 127.0.0.1, or in virtual time at a new address. It waits until the broker
// has loaded its log, because clients get -LOADING before that. Directives are written as on the command line: "--maxmemory", "1mb".
func Start(t testing.TB, directives ...string) *Server {
	t.Helper()
	return StartWith(t, func(*server.Options) {}, directives...)
}

// StartWith is like Start, but first calls change to modify the options.
func StartWith(t testing.TB, change func(*server.Options), directives ...string) *Server {
	t.Helper()
	s := &Server{directives: directives}
	if w := worldOf(t); w != nil {
		w.last = w.last.Next()
		s.host = w.net.Host(w.last)
	}
	s.start(t, change, directives)
	return s
}

// Restart starts a broker that has ended again, with its Dir and directives, and these in addition. In virtual time it keeps its address.
func (s *Server) Restart(t testing.TB, more ...string) *Server {
	t.Helper()
	return s.RestartWith(t, slices.Concat(s.directives, more)...)
}

// RestartWith is like Restart, but these directives replace the earlier ones.
func (s *Server) RestartWith(t testing.TB, directives ...string) *Server {
	t.Helper()
	next := &Server{directives: directives}
	if s.host != nil {
		next.host = Network(t).Host(s.IP())
	}
	next.start(t, func(*server.Options) {}, slices.Concat(next.directives, []string{"--dir", s.Dir}))
	return next
}

func (s *Server) start(t testing.TB, change func(*server.Options), directives []string) {
	t.Helper()
	s.Log = &Log{}
	options := server.Options{
		Log: slog.New(slog.NewTextHandler(s.Log, nil)), Build: server.Build{Version: "0.0.0", Commit: "test"}, Embedded: true,
	}
	args := base(t.TempDir())
	if s.host != nil {
		time.Sleep(startTime)
		options.Network = s.host
		options.Clock.Now = func() unit.Millis { return unit.Millis(time.Now().UnixMilli()) } // otherwise it would also read the machine's uptime
		args = append(process.Flags(s.IP().String(), 7711, t.TempDir(), "--aof-segment-size", "1mb"), policy()...)
	}
	var err error
	s.Config, err = config.Load(slices.Concat(args, []string{"--cluster-name", clusterName}, directives))
	require.NoError(t, err)
	options.Config = s.Config
	change(&options)
	s.Broker, err = server.New(options)
	require.NoError(t, err)
	s.Addr = s.Broker.Addrs()[0].String()
	s.Dir = s.Config.Get().Dir
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = cancel
	s.done = make(chan error, 1)
	go func() { s.done <- s.Broker.Run(ctx) }()
	t.Cleanup(func() {
		defer s.Stop(t)
		if t.Failed() {
			t.Logf("the log of %s:\n%s", s.Addr, s.Log)
		}
		if ctx.Err() == nil && s.Broker.Node.Peers.Size() > 1 { // the last node would wait for seconds to hand its jobs over
			require.NoError(t, s.Config.Update("shutdown-timeout", "0"))
		}
	})
	Until(t, "the broker has loaded its log", Timeout, func() bool { return !s.Broker.Loading() })
}

// IP returns the address of a broker in virtual time.
func (s *Server) IP() netip.Addr { return s.host.IP() }

// Stop stops the broker and waits for it. It can be called again.
func (s *Server) Stop(t testing.TB) {
	t.Helper()
	s.stop()
	select {
	case err := <-s.done:
		s.done <- err
		require.NoError(t, err)
	case <-time.After(Timeout):
		t.Fatalf("the server did not stop within %s", Timeout)
	}
}

// Kill is SIGKILL for a broker in virtual time: its sockets close, and Dir has what it has written so far.
func (s *Server) Kill(t testing.TB) {
	t.Helper()
	require.NotNil(t, s.host, "this needs virtual time: run the test with servertest.Virtual")
	synctest.Wait() // no goroutine writes now
	left := t.TempDir()
	require.NoError(t, os.CopyFS(left, os.DirFS(s.Dir)))
	s.Dir = left
	s.host.Kill()
	// Goroutines cannot be killed. They stop in good order, but reach neither the network nor the new Dir.
	require.NoError(t, s.Config.Update("shutdown-timeout", "0"))
	s.stop()
}

// Dial connects a client.
func (s *Server) Dial(t testing.TB) *Client {
	t.Helper()
	return Dial(t, s.Addr)
}
