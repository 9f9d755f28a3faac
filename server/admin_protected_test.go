package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
)

// remoteConn is a connection that reports another remote address.
type remoteConn struct {
	net.Conn
	from net.Addr
}

func (c remoteConn) RemoteAddr() net.Addr { return c.from }

func TestProtectedMode(t *testing.T) {
	t.Parallel()
	const refusal = "-DENIED Disqo is running in protected mode"
	remote := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 5}
	for name, row := range map[string]struct {
		from       net.Addr
		directives []string
		denied     bool
		sentinel   bool
	}{
		"other machine":                  {from: remote, denied: true},
		"other machine, IPv6":            {from: &net.TCPAddr{IP: net.ParseIP("2001:db8::1")}, denied: true},
		"loopback":                       {from: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 9)}},
		"loopback, IPv6":                 {from: &net.TCPAddr{IP: net.IPv6loopback}},
		"loopback, mapped":               {from: &net.TCPAddr{IP: net.ParseIP("::ffff:127.0.0.1")}},
		"unix socket":                    {from: &net.UnixAddr{Net: "unix", Name: "/x"}},
		"password is set":                {from: remote, directives: []string{"--requirepass", "pw"}},
		"protected mode is off":          {from: remote, directives: []string{"--protected-mode", "no"}},
		"sentinel-port":                  {from: remote, sentinel: true, directives: []string{"--sentinel-port", "any"}, denied: true},
		"sentinel-port, password is set": {from: remote, sentinel: true, directives: []string{"--sentinel-port", "any", "--requirepass", "pw"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			set, err := config.Load(append([]string{"--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir()}, row.directives...))
			require.NoError(t, err)
			ready := make(chan struct{})
			s, err := New(Options{Config: set, Log: slog.New(slog.NewTextHandler(io.Discard, nil)), Ready: func() { close(ready) }})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan error, 1)
			go func() { done <- s.Run(ctx) }()
			t.Cleanup(func() {
				cancel()
				require.NoError(t, <-done)
			})
			<-ready
			ours, theirs := net.Pipe()
			t.Cleanup(func() { _ = theirs.Close() })
			commands := s.commands
			if row.sentinel {
				commands = s.sentinelCommands
			}
			go s.admitTo(commands)(remoteConn{ours, row.from})
			if !row.denied {
				_, err = io.WriteString(theirs, "QUIT\r\n")
				require.NoError(t, err)
			}
			reply, err := io.ReadAll(theirs)
			require.NoError(t, err)
			if row.denied {
				require.Contains(t, string(reply), refusal)
				require.EqualValues(t, 1, s.Stats.Rejected.Recent())
			} else {
				require.Equal(t, "+OK\r\n", string(reply))
			}
		})
	}
}
