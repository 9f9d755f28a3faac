package jobtests

import (
	"context"
	"net"
	"regexp"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/servertest"
)

const testTimeout = time.Minute

// connectWith returns a client that is closed at the end of the test.
func connectWith(t *testing.T, o redis.UniversalOptions) *client.Client {
	t.Helper()
	o.DialTimeout = testTimeout // a slow machine must not change the choice of a node
	c := client.New(&o)
	t.Cleanup(func() { require.NoError(t, c.Close()) })
	return c
}

// refusing returns a client to which the broker answers with an error whenever refusal returns one for the request.
func refusing(t *testing.T, addr string, refusal func(request string) string) *client.Client {
	return connectWith(t, redis.UniversalOptions{Addrs: []string{addr}, Dialer: refusingDialer(refusal)})
}

func refusingDialer(refusal func(request string) string) func(context.Context, string, string) (net.Conn, error) {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, network, addr)
		return refusingConn{conn, refusal}, err
	}
}

type refusingConn struct {
	net.Conn
	refusal func(request string) string
}

func (c refusingConn) Write(b []byte) (int, error) {
	if text := c.refusal(string(b)); text != "" {
		_, fetch := cutFetch(string(b))
		_, err := c.Conn.Write(append(servertest.Command("DEBUG", "ERROR", text), fetch...))
		return len(b), err
	}
	return c.Conn.Write(b)
}

var laterFetch = regexp.MustCompile(`\n\*\d+\r\n\$6\r\nGETJOB\r`)

// cutFetch splits a write before the GETJOB that follows its first command.
func cutFetch(write string) (first, fetch string) {
	if at := laterFetch.FindStringIndex(write); at != nil {
		return write[:at[0]+1], write[at[0]+1:]
	}
	return write, ""
}

func add(t *testing.T, c *client.Client, queue string, options ...client.Option) (id string) {
	t.Helper()
	id, err := c.Add(t.Context(), queue, []byte("body"), options...)
	require.NoError(t, err)
	return id
}

// show returns the fields of SHOW FULL.
func show(t *testing.T, c *client.Client, id string) map[string]any {
	t.Helper()
	reply, err := c.Do(t.Context(), "SHOW", id, "FULL")
	require.NoError(t, err)
	fields := map[string]any{}
	for list := reply.([]any); len(list) > 0; list = list[2:] {
		fields[list[0].(string)] = list[1]
	}
	return fields
}

// ended starts a worker for the queue q. The channel has each job after the broker has heard how it ended.
func ended(t *testing.T, c *client.Client, handle client.Handler) <-chan *client.Job {
	jobs := make(chan *client.Job, 100)
	start(t, client.Worker{Client: c, Queues: []string{"q"}, Handle: handle, Done: func(j *client.Job, _ time.Duration, _ error) { jobs <- j }})
	return jobs
}

// returning is a handler with a fixed result.
func returning(err error) client.Handler {
	return func(context.Context, *client.Job) error { return err }
}
