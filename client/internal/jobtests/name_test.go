package jobtests

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

// The connection that waits for jobs has a name, also if the client was used before, and after a reconnect.
func TestWorkerName(t *testing.T) {
	t.Parallel()
	hook := func(ctx context.Context, c *redis.Conn) error { return c.ClientSetName(ctx, "hooked").Err() }
	for name, options := range map[string]redis.UniversalOptions{
		fmt.Sprintf(":%d:jobtests.test", os.Getpid()): {},
		"name=mailer ": {ClientName: "mailer"},
		"name=hooked ": {OnConnect: hook},
	} {
		srv := servertest.Start(t)
		options.Addrs = []string{srv.Addr}
		c := connectWith(t, options)
		d := srv.Dial(t)
		add(t, c, "other")
		stop := start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: returning(nil)})
		for range 2 {
			servertest.Until(t, "the worker has "+name, testTimeout, func() bool {
				for line := range strings.Lines(d.Do("CLIENT", "LIST")) {
					if strings.Contains(line, "cmd=getjob") && strings.Contains(line, name) {
						return true
					}
				}
				return false
			})
			d.Do("CLIENT", "KILL", "TYPE", "normal")
		}
		stop()
	}
}

// A failure shows its worker by the connection that has sent the NACK.
func TestAllConnectionsHaveOneName(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connect(t, srv.Addr)
	add(t, c, "q", client.MaxTries(1))
	next(t, ended(t, c, returning(errors.New("busy"))))
	list, err := c.Do(t.Context(), "CLIENT", "LIST")
	require.NoError(t, err)
	var named int
	for line := range strings.Lines(list.(string)) {
		if strings.Contains(line, fmt.Sprintf(":%d:jobtests.test", os.Getpid())) {
			named++
		}
		require.NotRegexp(t, "name= .*cmd=(nack|client.list|client )", line)
	}
	require.GreaterOrEqual(t, named, 2)
}

func TestWorkerWithoutName(t *testing.T) {
	t.Parallel()
	c := connect(t, servertest.Start(t, "--rename-command", "client", "").Addr)
	id := add(t, c, "q")
	require.Equal(t, id, next(t, ended(t, c, returning(nil))).ID)
}
