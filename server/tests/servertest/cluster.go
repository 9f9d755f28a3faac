package servertest

import (
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
)

// Row is a line of CLUSTER NODES.
type Row struct {
	ID             string
	Host           string // "" while it is unknown
	Port, Bus      string // Bus is the cluster port: Port + 10000 if the line does not name it
	Flags          []string
	PingSent, Pong int64 // in Unix milliseconds; 0 for none
	Connected      bool
}

// Is reports whether the row has this flag.
func (r Row) Is(flag string) bool { return slices.Contains(r.Flags, flag) }

var rowPattern = regexp.MustCompile(`^[0-9a-f]{40} \S*:\d+(@\d+)? [a-z?,]+ \d+ \d+ (dis)?connected\n$`)

// Rows returns the lines of CLUSTER NODES. It fails the test if a line has a wrong format.
func (c *Client) Rows() (rows []Row) {
	c.t.Helper()
	text, ok := Decode(c.t, c.Do("CLUSTER", "NODES")).(string)
	require.True(c.t, ok)
	for line := range strings.Lines(text) {
		f := strings.Split(strings.TrimSuffix(line, "\n"), " ")
		require.Len(c.t, f, 6, "CLUSTER NODES: %q", text)
		require.Regexp(c.t, rowPattern, line)
		r := Row{ID: f[0], Flags: strings.Split(f[2], ","), Connected: f[5] == "connected"}
		address, bus, _ := strings.Cut(f[1], "@")
		r.Host, r.Port, _ = strings.CutLast(address, ":")
		r.Bus = bus
		if bus == "" {
			port, _ := strconv.Atoi(r.Port) // the pattern allows only digits
			r.Bus = strconv.Itoa(port + 10000)
		}
		r.PingSent, _ = strconv.ParseInt(f[3], 10, 64)
		r.Pong, _ = strconv.ParseInt(f[4], 10, 64)
		rows = append(rows, r)
	}
	return rows
}

// Self returns the row of the node itself.
func (c *Client) Self() Row {
	c.t.Helper()
	rows := c.Rows()
	i := slices.IndexFunc(rows, func(r Row) bool { return r.Is("myself") })
	require.GreaterOrEqual(c.t, i, 0)
	return rows[i]
}

// ClusterInfo returns a field of CLUSTER INFO. It fails the test if the field is missing.
func (c *Client) ClusterInfo(key string) string {
	c.t.Helper()
	text, _ := Decode(c.t, c.Do("CLUSTER", "INFO")).(string)
	for line := range strings.SplitSeq(text, "\r\n") {
		if value, ok := strings.CutPrefix(line, key+":"); ok {
			return value
		}
	}
	require.Fail(c.t, "CLUSTER INFO has no "+key, text)
	return ""
}

// Linked reports whether the node knows exactly this number of other nodes and has a connection to each.
func (c *Client) Linked(others int) bool {
	c.t.Helper()
	ask := func(command ...string) (string, error) { return fmt.Sprint(Decode(c.t, c.Do(command...))), nil }
	return process.CheckReady(ask, others+1) == nil
}

// linkTimeout is the most time until nodes are connected to each other.
const linkTimeout = 30 * time.Second

// Cluster starts n brokers in this process and connects them to a cluster.
func Cluster(t testing.TB, n int, directives ...string) []*Server {
	t.Helper()
	nodes := make([]*Server, n)
	for i := range nodes {
		nodes[i] = Start(t, directives...)
	}
	Join(t, nodes...)
	return nodes
}

// Join connects brokers to a cluster. It waits until each has a connection to every other.
func Join(t testing.TB, nodes ...*Server) {
	t.Helper()
	addrs := make([]string, len(nodes))
	for i, s := range nodes {
		addrs[i] = s.Addr
	}
	JoinAt(t, addrs...)
}

// JoinAt is like Join, but takes the addresses for clients.
func JoinAt(t testing.TB, addrs ...string) {
	t.Helper()
	clients := make([]*Client, len(addrs))
	for i, addr := range addrs {
		clients[i] = Dial(t, addr)
	}
	joinAndClose(t, clients)
}

// JoinProcesses is like Join, but takes processes.
func JoinProcesses(t testing.TB, nodes ...*Process) {
	t.Helper()
	clients := make([]*Client, len(nodes))
	for i, p := range nodes {
		clients[i] = p.Dial(t)
	}
	joinAndClose(t, clients)
}

func joinAndClose(t testing.TB, clients []*Client) {
	t.Helper()
	for _, c := range clients[1:] {
		clients[0].Meet(c)
	}
	Whole(t, clients...)
	for _, c := range clients { // a node saves its peers in the background, and the test may kill it at once
		require.Equal(t, "+OK\r\n", c.Do("CLUSTER", "SAVECONFIG"))
		_ = c.Conn.Close()
	}
}

// Meet sends CLUSTER MEET for the node of another client. It waits until its own node has loaded its log.
func (c *Client) Meet(other *Client) {
	c.t.Helper()
	r := other.Self()
	host := r.Host
	if host == "" {
		var err error
		host, _, err = net.SplitHostPort(other.Conn.RemoteAddr().String())
		require.NoError(c.t, err)
	}
	var reply string
	Until(c.t, "the node has loaded its log", linkTimeout, func() bool {
		reply = c.Do("CLUSTER", "MEET", host, r.Port, r.Bus)
		return !strings.HasPrefix(reply, "-LOADING")
	})
	require.Equal(c.t, "+OK\r\n", reply)
}

// Whole waits until the nodes of these clients are a cluster in which each has a connection to every other.
func Whole(t testing.TB, clients ...*Client) {
	t.Helper()
	for _, c := range clients {
		Until(t, "each node has a link to each", linkTimeout, func() bool { return c.Linked(len(clients) - 1) })
	}
}
