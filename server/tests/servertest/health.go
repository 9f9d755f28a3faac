package servertest

import (
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/stretchr/testify/require"
)

// CannotWork begins the error of a sick node.
const CannotWork = "-LEAVING This node cannot work, please connect to a different one: "

// Web sends an HTTP request to the client's node, and returns the status and the body in one line.
func (c *Client) Web(method, path string) string {
	c.t.Helper()
	host, _, err := net.SplitHostPort(c.Conn.RemoteAddr().String())
	require.NoError(c.t, err)
	url := "http://" + net.JoinHostPort(host, c.Info("server", "http_port")) + path
	req, err := http.NewRequestWithContext(c.t.Context(), method, url, strings.NewReader("body"))
	require.NoError(c.t, err)
	res, err := HTTPClient(c.t).Do(req)
	require.NoError(c.t, err)
	defer func() { require.NoError(c.t, res.Body.Close()) }()
	body, err := io.ReadAll(res.Body)
	require.NoError(c.t, err)
	return strconv.Itoa(res.StatusCode) + " " + string(body)
}

// AwaitHealth waits until INFO reports this health.
func (c *Client) AwaitHealth(want string) {
	c.t.Helper()
	Until(c.t, "the health is "+want, Timeout, func() bool { return c.Info("server", "health") == want })
}

// AwaitSick waits until the client's node is sick, and checks that it says so everywhere. The node needs an http-port.
func (c *Client) AwaitSick(name, reason string) {
	t := c.t
	t.Helper()
	c.AwaitHealth(name)
	require.Regexp(t, "^503 not ready: .*"+reason, c.Web("GET", "/readyz"))
	require.Regexp(t, "^200 ", c.Web("GET", "/healthz"))
	require.Contains(t, c.Web("GET", "/metrics"), "\ndisqo_sick 1\n")
	require.Regexp(t, "^503 .*"+reason, c.Web("POST", "/v1/queues/q/jobs"))
	for _, command := range []string{"ADDJOB q b 0", "GETJOB NOHANG FROM q", "RPOP q"} {
		require.Regexp(t, "^"+CannotWork+".*"+reason, c.Do(strings.Fields(command)...))
	}
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
}
