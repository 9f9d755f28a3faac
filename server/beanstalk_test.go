package server

import (
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
)

func TestBeanstalkClientOnAnotherMachine(t *testing.T) {
	t.Parallel()
	for directives, admitted := range map[string]bool{
		"--protected-mode yes":                      false,
		"--protected-mode no":                       true,
		"--beanstalk-user default":                  false,
		"--requirepass pw":                          false,
		"--requirepass pw --protected-mode no":      false,
		"--requirepass pw --beanstalk-user default": true,
	} {
		t.Run(directives, func(t *testing.T) {
			t.Parallel()
			set, err := config.Load(append(strings.Fields(directives), "--bind", "127.0.0.1", "--port", "any", "--beanstalk-port", "any", "--dir", t.TempDir()))
			require.NoError(t, err)
			s, err := New(Options{Config: set, Log: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			ctx, cancel := context.WithCancel(context.Background())
			done := make(chan error, 1)
			go func() { done <- s.Run(ctx) }()
			ours, theirs := net.Pipe()
			t.Cleanup(func() {
				_ = theirs.Close()
				cancel()
				require.NoError(t, <-done)
			})
			require.NoError(t, theirs.SetDeadline(time.Now().Add(time.Minute)))
			go s.admitBeanstalk(remoteConn{ours, &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}})
			want := "INTERNAL_ERROR\r\n"
			if admitted {
				want = "USING a\r\n"
				_, err = io.WriteString(theirs, "use a\r\nquit\r\n")
				require.NoError(t, err)
			}
			reply, err := io.ReadAll(theirs)
			require.NoError(t, err)
			require.Equal(t, want, string(reply))
		})
	}
}
