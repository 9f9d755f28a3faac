package jobtests

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestUserWithEmptyPassword(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--requirepass", "s3cret", "--user", "ann", "on", ">", "~*", "+@all")
	for name, o := range map[string]redis.UniversalOptions{
		"option":       {Username: "ann", DB: 3},
		"provider":     {CredentialsProvider: func() (string, string) { return "ann", "" }},
		"with context": {CredentialsProviderContext: func(context.Context) (string, string, error) { return "ann", "", nil }},
	} {
		o.Addrs = []string{srv.Addr}
		info, err := connectWith(t, o).Do(t.Context(), "CLIENT", "INFO")
		require.NoError(t, err, name)
		require.Contains(t, info, " user=ann ", name)
	}
}

// With each of these options, a job is added, fails, is done, and can be waited for.
func TestOptions(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	for name, test := range map[string]struct {
		options redis.UniversalOptions
		seen    string // in CLIENT INFO
	}{
		"DB":         {redis.UniversalOptions{DB: 3}, " db=3 "},
		"Protocol":   {redis.UniversalOptions{Protocol: 2}, " resp=2"},
		"ClientName": {redis.UniversalOptions{ClientName: "mailer"}, " name=mailer "},
		"Username":   {redis.UniversalOptions{Username: "ann", Password: "s3cret"}, " user=ann "},
		"TLSConfig":  {redis.UniversalOptions{TLSConfig: ca.Client("worker")}, " user=default "},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			srv := servertest.Start(t, "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key,
				"--user", "ann", "on", ">s3cret", "~q", "allchannels", "+@produce", "+@consume", "+@inspect")
			o := test.options
			o.Addrs = []string{srv.Addr}
			if o.TLSConfig != nil {
				o.Addrs[0] = "127.0.0.1:" + srv.Dial(t).Info("server", "tls_port")
			}
			c := connectWith(t, o)
			info, err := c.Do(t.Context(), "CLIENT", "INFO")
			require.NoError(t, err)
			require.Contains(t, info, test.seen)
			id := add(t, c, "q", client.MaxTries(1))
			require.Equal(t, "q", next(t, ended(t, c, returning(errors.New("busy")))).Queue)
			outcome, err := c.Wait(t.Context(), id)
			require.NoError(t, err)
			require.Equal(t, client.Dead, outcome)
		})
	}
}

// A worker that waits for jobs leaves a small pool to the other commands.
func TestSmallPool(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{srv.Addr}, PoolSize: 1, MaxActiveConns: 1})
	d := srv.Dial(t)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handlers: 3, Held: true, Handle: returning(nil)})
	servertest.Until(t, "the worker waits", testTimeout, func() bool { return d.Info("clients", "blocked_clients") == "1" })
	add(t, c, "q")
	servertest.Until(t, "the job is done", testTimeout, func() bool { return d.Info("stats", "total_jobs_acked") == "1" })
}

func TestOptionsWithoutEffect(t *testing.T) {
	t.Parallel()
	addrs := []string{servertest.Start(t).Addr}
	c := connectWith(t, redis.UniversalOptions{Addrs: addrs, MasterName: "main", MaxRetries: 3, RouteRandomly: true})
	var log servertest.Log
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	add(t, c, "q")
	add(t, c, "q")
	require.Equal(t, 1, strings.Count(log.String(), "[MasterName MaxRetries RouteRandomly]"))
}

// If no connection is made, no job can have been added, whatever the error of the Dialer is.
func TestDialerFails(t *testing.T) {
	t.Parallel()
	noTunnel := errors.New("no tunnel")
	c := connectWith(t, redis.UniversalOptions{Dialer: func(context.Context, string, string) (net.Conn, error) { return nil, noTunnel }})
	_, err := c.Add(t.Context(), "q", nil)
	require.ErrorIs(t, err, noTunnel)
	require.NotErrorIs(t, err, client.ErrUnanswered)
}

// An idle TLS connection that the node has closed is not used for ADDJOB.
func TestClosedTLSConnection(t *testing.T) {
	t.Parallel()
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	srv := servertest.Start(t, "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key)
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{"127.0.0.1:" + srv.Dial(t).Info("server", "tls_port")}, TLSConfig: ca.Client("worker")})
	_, err := c.Do(t.Context(), "GETJOB", "TIMEOUT", 200, "FROM", "q")
	require.ErrorIs(t, err, redis.Nil, "the check's deadline does not apply to commands")
	srv.Stop(t)
	_, err = c.Add(t.Context(), "q", nil)
	require.Error(t, err)
	require.NotErrorIs(t, err, client.ErrUnanswered)
}

// An address from a variable that is not set is no address.
func TestEmptyAddress(t *testing.T) {
	t.Parallel()
	var dialed []string
	c := connectWith(t, redis.UniversalOptions{Addrs: []string{""}, Dialer: func(_ context.Context, _, addr string) (net.Conn, error) {
		dialed = append(dialed, addr)
		return nil, errors.New("no network")
	}})
	_, err := c.Do(t.Context(), "PING")
	require.Error(t, err)
	require.Equal(t, "127.0.0.1:7711", dialed[0])
}

func TestDroppedClientCloses(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t)
	d := srv.Dial(t)
	for range 10 {
		add(t, client.New(&redis.UniversalOptions{Addrs: []string{srv.Addr}}), "q")
	}
	servertest.Until(t, "their connections are closed", testTimeout, func() bool {
		runtime.GC()
		return d.Info("clients", "connected_clients") == "1"
	})
}
