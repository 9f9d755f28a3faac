//go:build linux && torture

package torture

import (
	"crypto/tls"
	"fmt"
	"net"
	"os/exec"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// remote is the IP address of the machine that loses its power.
const remote = "127.0.0.66"

// ownNetwork gives the test its own network namespace. The returned function disconnects the remote machine, or
// connects it again. Only the goroutine of the test and the processes that it starts are in this namespace.
func ownNetwork(t *testing.T) (reach func(on bool)) {
	t.Helper()
	runtime.LockOSThread() // it is not unlocked: the thread ends with the test
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		servertest.Missing(t, "no permission to create a network namespace: %v", err)
	}
	run := func(program string, args ...string) {
		out, err := exec.CommandContext(t.Context(), servertest.Need(t, program), args...).CombinedOutput()
		require.NoError(t, err, "%s %v: %s", program, args, out)
	}
	run("ip", "link", "set", "lo", "up")
	return func(on bool) {
		change := map[bool]string{false: "-A", true: "-D"}[on]
		run("iptables", change, "INPUT", "-s", remote, "-j", "DROP")
		run("iptables", change, "INPUT", "-d", remote, "-j", "DROP")
	}
}

// longPoll is a GETJOB for the queue http over HTTP.
const longPoll = "POST /v1/queues/http/jobs:get?wait=5m HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: 0\r\n\r\n"

// dialFrom connects from an IP address.
func dialFrom(t *testing.T, from, to string) net.Conn {
	t.Helper()
	d := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(from)}, Timeout: waitTimeout}
	nc, err := d.DialContext(t.Context(), "tcp4", to)
	require.NoError(t, err)
	t.Cleanup(func() { _ = nc.Close() })
	return nc
}

// loggedAddr returns an address that the broker logged at its start.
func loggedAddr(t *testing.T, p *servertest.Process, name string) string {
	t.Helper()
	m := regexp.MustCompile(name + `="?\[?([0-9.]+:\d+)`).FindStringSubmatch(p.Log())
	require.NotNil(t, m, p.Log())
	return m[1]
}

// If a job is sent to a consumer whose machine has lost its power, the next consumer gets it after
// client-write-timeout. This does not count as a failed delivery. A frozen consumer keeps its job, because its kernel
// has received it.
func TestConsumersWithoutPower(t *testing.T) {
	t.Parallel()
	connectRemote := ownNetwork(t)
	ca := servertest.NewAuthority(t)
	cert, key := ca.Issue("broker")
	p := start(t, "--client-write-timeout", "1", "--http-port", "any", "--tls-port", "any", "--tls-cert-file", cert, "--tls-key-file", key)
	c := p.Dial(t)
	web := loggedAddr(t, p, "http")
	waits := []struct{ queue, from, to, request string }{
		{"resp", remote, p.Addr, "GETJOB FROM resp\r\n"},
		{"two", remote, p.Addr, "GETJOB FROM two\r\nGETJOB FROM two\r\nGETJOB FROM two\r\n"},
		{"many", remote, p.Addr, "GETJOB FROM first\r\nGETJOB COUNT 9 FROM many\r\n"},
		{"once", remote, p.Addr, "GETJOB FROM once\r\n"},
		{"http", remote, web, longPoll},
		{"stream", remote, web, "GET /c/stream HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"},
		{"frozen", "127.0.0.1", p.Addr, "GETJOB FROM frozen\r\n"},
	}
	for _, w := range waits {
		_, err := dialFrom(t, w.from, w.to).Write([]byte(w.request))
		require.NoError(t, err)
	}
	trust := ca.Client("")
	trust.ServerName = "localhost"
	overTLS := tls.Client(dialFrom(t, remote, loggedAddr(t, p, "tls")), trust)
	_, err := overTLS.Write([]byte("GETJOB FROM tls\r\n"))
	require.NoError(t, err)
	servertest.Until(t, "all consumers are blocked", waitTimeout, func() bool { return info(t, c, "clients", "blocked_clients") == len(waits)+1 })
	connectRemote(false)

	jobs := map[string]int{"resp": 1, "two": 2, "many": 9, "http": 1, "stream": 2, "tls": 1, "once": 1, "frozen": 1}
	for queue, n := range jobs {
		for range n {
			options := []string{"RETRY", "300", "MAXTRIES", "1"}
			if queue == "once" {
				options = []string{"RETRY", "0"}
			}
			c.Job(queue, "work", options...)
		}
	}
	c.Job("first", "work")
	begun := time.Now()
	for queue, n := range jobs {
		if queue == "once" || queue == "frozen" {
			continue
		}
		for range n {
			got := c.Do("GETJOB", "TIMEOUT", fmt.Sprint(waitTimeout.Milliseconds()), "WITHCOUNTERS", "FROM", queue)
			require.True(t, strings.HasSuffix(got, "$5\r\nnacks\r\n:0\r\n$21\r\nadditional-deliveries\r\n:0\r\n"), "%s: %q", queue, got)
		}
	}
	require.Less(t, time.Since(begun), time.Second+slack)
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "NOHANG", "FROM", "once", "frozen"), "an at-most-once job, and the job of a frozen consumer, do not come again")
	require.Equal(t, 0, info(t, c, "clients", "blocked_clients"))
}

// If the machine of a blocked consumer loses its power, tcp-keepalive ends the connection before a job comes.
func TestIdleConsumersWithoutPower(t *testing.T) {
	t.Parallel()
	connectRemote := ownNetwork(t)
	p := start(t, "--tcp-keepalive", "1", "--http-port", "any")
	c := p.Dial(t)
	for to, request := range map[string]string{p.Addr: "GETJOB FROM q\r\n", loggedAddr(t, p, "http"): longPoll} {
		_, err := dialFrom(t, remote, to).Write([]byte(request))
		require.NoError(t, err)
	}
	servertest.Until(t, "both consumers are blocked", waitTimeout, func() bool { return info(t, c, "clients", "blocked_clients") == 2 })
	connectRemote(false)
	servertest.Until(t, "the server has noticed that they left", waitTimeout, func() bool { return info(t, c, "clients", "blocked_clients") == 0 })
}

// If the network fails for less than client-write-timeout, the consumer still gets its job, and no other consumer does.
func TestConsumerOutOfReachForAMoment(t *testing.T) {
	t.Parallel()
	connectRemote := ownNetwork(t)
	p := start(t, "--client-write-timeout", "5")
	c := p.Dial(t)
	away := dialFrom(t, remote, p.Addr)
	_, err := away.Write([]byte("GETJOB FROM q\r\n"))
	require.NoError(t, err)
	servertest.Until(t, "the consumer is blocked", waitTimeout, func() bool { return info(t, c, "clients", "blocked_clients") == 1 })
	connectRemote(false)
	c.Job("q", "work")
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "TIMEOUT", "500", "FROM", "q"))
	connectRemote(true)
	require.NoError(t, away.SetReadDeadline(time.Now().Add(waitTimeout)))
	reply := make([]byte, 1024)
	n, err := away.Read(reply)
	require.NoError(t, err)
	require.Contains(t, string(reply[:n]), "work")
	require.NoError(t, away.Close())
	require.Equal(t, "*-1\r\n", c.Do("GETJOB", "TIMEOUT", "100", "FROM", "q"))
}
