//go:build integration

package conn_test

import (
	"bytes"
	"io"
	"log/slog"
	"net"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/conn"
)

// The replies do not depend on where the input is split into reads.
func TestInputCanBeSplitAnywhere(t *testing.T) {
	t.Parallel()
	stream := []byte("PING\r\n*2\r\n$4\r\nQLEN\r\n$1\r\nq\r\nECHO hi\n*2\r\n$4\r\nECHO\r\n$4\r\na\r\nb\r\n\r\n" +
		"*0\r\nPING \"a b\"\r\nNOSUCH\r\n*1\r\n$4\r\nPING\r\n")
	set, err := config.Load([]string{"--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir()})
	require.NoError(t, err)
	srv, err := server.New(server.Options{Config: set, Log: slog.New(slog.NewTextHandler(io.Discard, nil))})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, srv.Close()) })
	require.NoError(t, srv.Load(t.Context()))
	srv.Loaded()
	commands, err := command.New(nil)
	require.NoError(t, err)
	run := func(parts ...[]byte) (replies string) {
		ours, theirs := net.Pipe()
		defer ours.Close()
		defer theirs.Close()
		c := conn.New(srv.Broker, commands, ours)
		for _, p := range parts {
			replies = c.Execute(p)
		}
		return replies
	}
	want := run(stream)
	require.Equal(t, "+PONG\r\n:0\r\n$2\r\nhi\r\n$4\r\na\r\nb\r\n$3\r\na b\r\n-ERR unknown command 'NOSUCH'\r\n+PONG\r\n", want)
	for cut := range stream {
		require.Equal(t, want, run(stream[:cut], stream[cut:]), "cut at %d", cut)
	}
	require.Equal(t, want, run(bytes.SplitAfter(stream, []byte("\n"))...))
}
