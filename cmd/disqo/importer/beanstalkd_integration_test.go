//go:build integration && unix

package importer

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/beanstalkd"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// tubeClient is a client of beanstalkd, or of a beanstalk-port.
type tubeClient struct {
	*beanstalkd.Conn
	nc   net.Conn
	t    *testing.T
	addr string
}

func dialTubes(t *testing.T, addr net.Addr) *tubeClient {
	nc, err := net.Dial("tcp", addr.String())
	require.NoError(t, err)
	c := &tubeClient{beanstalkd.NewConn(nc), nc, t, addr.String()}
	t.Cleanup(func() { _ = nc.Close() })
	return c
}

// startBeanstalkd passes the socket as systemd does, so no other test can take the port.
func startBeanstalkd(t *testing.T) *tubeClient {
	program := servertest.Need(t, "beanstalkd")
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require.NoError(t, err)
	socket, err := l.File()
	require.NoError(t, err)
	defer func() {
		_ = l.Close()
		_ = socket.Close()
	}()
	args := []string{"-c", `LISTEN_PID=$$ LISTEN_FDS=1 exec "$0" -l 127.0.0.1`, program}
	servertest.Spawn(t, process.Program{Path: "sh", Args: args, Start: func(cmd *exec.Cmd) error {
		cmd.ExtraFiles = []*os.File{socket}
		return cmd.Start()
	}})
	return dialTubes(t, l.Addr())
}

func (c *tubeClient) get(request string) beanstalkd.Reply {
	replies, err := c.Ask(request)
	require.NoError(c.t, err)
	return replies[0]
}

// do returns the rest of a reply that must begin with want.
func (c *tubeClient) do(want, format string, args ...any) string {
	require.NoError(c.t, c.nc.SetDeadline(time.Now().Add(target.BatchTimeout)))
	_, err := fmt.Fprintf(c.nc, format+"\r\n", args...)
	require.NoError(c.t, err)
	line, err := bufio.NewReader(c.nc).ReadString('\n')
	require.NoError(c.t, err)
	require.True(c.t, strings.HasPrefix(line, want), line)
	return strings.TrimSpace(line[len(want):])
}

func (c *tubeClient) put(tube string, priority uint32, delay int, body string) (id string) {
	c.get("use " + tube)
	return c.do("INSERTED", "put %d %d %d %d\r\n%s", priority, delay, 3600+len(body), len(body), body)
}

var filledTubes = []string{"default", "a+b/(c)", "paused"}

// fill puts jobs in each state into filledTubes. Delays end, and jobs are buried, against the order of their numbers.
func (c *tubeClient) fill() *tubeClient {
	for i := range 270 {
		c.put(filledTubes[i%3], []uint32{1024, 0, 1024, 1<<32 - 1}[i%4], 0, fmt.Sprint("\x00\r\n", i))
	}
	for _, tube := range filledTubes {
		c.put(tube, 1, 7*3600+3000, "later")
		c.put(tube, 2, 3600+3000, "")
		ids := []string{c.put(tube, 5, 0, "x"), c.put(tube, 5, 0, "y"), c.put(tube, 5, 0, "z")}
		for _, i := range []int{1, 2, 0} {
			c.get("reserve-job " + ids[i])
			c.do("BURIED", "bury %s %d", ids[i], i)
		}
	}
	c.do("PAUSED", "pause-tube paused 3600")
	return c
}

// drain deletes the jobs of filledTubes, and describes them in their order.
func (c *tubeClient) drain() (jobs []string) {
	for _, tube := range filledTubes {
		c.get("use " + tube)
		for _, state := range []string{"buried", "ready", "delayed"} {
			for j := c.get("peek-" + state); j.Found; j = c.get("peek-" + state) {
				s := c.get("stats-job " + j.ID)
				jobs = append(jobs, fmt.Sprintln(tube, s.Text("state"), s.Text("pri"), s.Text("ttr"), s.Number("time-left")/3600, j.Body))
				c.do("DELETED", "delete %s", j.ID)
			}
		}
	}
	return jobs
}

// moves runs the import, and returns all its output.
func moves(t *testing.T, want int, from, to string, options ...string) string {
	t.Helper()
	code, out, errOut := call(append([]string{"import", "beanstalk://" + from, "--to", to}, options...)...)
	require.Equal(t, want, code, out+errOut)
	return out + errOut
}

// The leader and a follower are each the target once. The jobs have one copy, so the leader would not get them by chance.
func TestMoveToEachNode(t *testing.T) {
	t.Parallel()
	from := startBeanstalkd(t)
	want := from.fill().drain()
	nodes := servertest.Cluster(t, 2, "--beanstalk-port", "any", "--default-replicate", "1")
	for _, s := range nodes {
		from.fill()
		require.Contains(t, moves(t, importDone, from.addr, s.Addr, "--dry-run"), `"paused": 90 ready, 2 delayed, 3 buried, paused`)
		out := moves(t, importDone, from.addr, s.Addr)
		require.Contains(t, out, "285 jobs moved to "+s.Addr+": 270 ready, 6 delayed, 9 buried\n")
		require.Contains(t, out, "PAUSE paused none bcast")
		require.NotContains(t, out, "only in memory")
		require.Equal(t, "+out\r\n", s.Dial(t).Do("PAUSE", "paused", "state"))
		require.Equal(t, want, dialTubes(t, s.Broker.BeanstalkAddr()).drain())
		require.Empty(t, from.drain())
	}
	from.fill()
	require.Contains(t, moves(t, importDone, from.addr, servertest.Start(t, "--appendonly", "no").Addr), "only in memory")
}

// cutBefore returns the address of a proxy for one connection. It closes both ends instead of passing on a request with a text.
func cutBefore(t *testing.T, addr, text string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	server, err := net.Dial("tcp", addr)
	require.NoError(t, err)
	var running sync.WaitGroup
	t.Cleanup(func() {
		_ = l.Close()
		_ = server.Close()
		running.Wait()
	})
	running.Go(func() {
		nc, err := l.Accept()
		if err != nil {
			return
		}
		defer func() {
			_ = server.Close()
			_ = nc.Close()
		}()
		running.Go(func() { _, _ = io.Copy(nc, server) })
		var seen []byte
		for buf := make([]byte, 1<<16); ; {
			n, err := nc.Read(buf)
			seen = append(seen, buf[:n]...)
			if err != nil || bytes.Contains(seen, []byte(text)) {
				return
			}
			_, _ = server.Write(buf[:n])
		}
	})
	return l.Addr().String()
}

// After a cut before any step, the second run gives the same result as a single one.
func TestMoveIsInterrupted(t *testing.T) {
	t.Parallel()
	want := startBeanstalkd(t).fill().drain()
	for step, text := range map[string]string{
		"add buried": "EXEC", "bury": "BURY", "delete buried": "delete", "add ready": "\x00", "delete ready": "delete 10\r",
		"add delayed": "later", "delete delayed": "delete 271\r", "delete paused": "delete 3\r",
	} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			from := startBeanstalkd(t).fill()
			s := servertest.Start(t, "--beanstalk-port", "any")
			to := dialTubes(t, s.Broker.BeanstalkAddr())
			moves(t, importStopped, cutBefore(t, from.addr, text), cutBefore(t, s.Addr, text))
			if step == "bury" {
				require.False(t, to.get("reserve-with-timeout 0").Found, "a buried job must not run")
			}
			from.awaitReleases()
			moves(t, importDone, from.addr, s.Addr)
			require.Equal(t, want, to.drain())
		})
	}
}

func (c *tubeClient) awaitReleases() {
	servertest.Until(c.t, "no job is reserved", time.Minute, func() bool { return c.get("stats").Number("current-jobs-reserved") == 0 })
}

func TestMoveLeavesRefusedAndReservedJobs(t *testing.T) {
	t.Parallel()
	from := startBeanstalkd(t)
	s := servertest.Start(t, "--requirepass", "s3cret", "--max-job-size", "2000")
	from.get("reserve-job " + from.put("mail", 0, 0, "in work"))
	from.put("mail", 0, 0, "small")
	from.put("mail", 0, 0, strings.Repeat("x", 2001))
	require.Contains(t, moves(t, importFailed, from.addr, s.Addr), "say --password")
	require.Contains(t, moves(t, importStopped, from.addr, s.Addr, "--password", "s3cret"), "exceeds max-job-size")

	c := s.Dial(t)
	c.Do("AUTH", "s3cret")
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "max-job-size", "3000"))
	require.Contains(t, moves(t, importStopped, from.addr, s.Addr, "--password", "s3cret"), "job 1 of \"mail\" is reserved\n")
	from.do("RELEASED", "release 1 0 0")
	from.awaitReleases()
	moves(t, importDone, from.addr, s.Addr, "--password", "s3cret")
	require.Equal(t, ":3\r\n", c.Do("QLEN", "mail"))
}

func TestMoveGoesOnWithOtherTubes(t *testing.T) {
	t.Parallel()
	from := startBeanstalkd(t)
	s := servertest.Start(t, "--max-job-size", "2000")
	c := s.Dial(t)
	c.Do("PAUSE", "closed", "in")
	from.put("large", 0, 0, strings.Repeat("x", 65000))
	from.put("closed", 0, 0, "x")
	from.put("mail", 0, 0, "x")
	out := moves(t, importStopped, from.addr, s.Addr)
	require.Regexp(t, `1 job left behind: .*max-job-size.*"large"\)\n1 job left behind: PAUSED.*"closed"`, out)
	require.NotContains(t, out, "reserved")
	require.Equal(t, ":1\r\n", c.Do("QLEN", "mail"))
	from.awaitReleases()
	require.EqualValues(t, 2, from.get("stats").Number("current-jobs-ready"))
}

// An interrupted run has already added the first buried job.
func TestMoveIntoAnOrderedQueue(t *testing.T) {
	t.Parallel()
	from := startBeanstalkd(t)
	s := servertest.Start(t, "--beanstalk-port", "any")
	require.Equal(t, "+OK\r\n", s.Dial(t).Do("QSET", "default", "ORDERED"))
	fill := func() {
		for i := range 20 {
			id := from.put("default", 1024, 0, fmt.Sprint(i))
			from.get("reserve-job " + id)
			from.do("BURIED", "bury %s 1024", id)
		}
		from.put("default", 1024, 0, "waits")
	}
	fill()
	want := from.drain()
	fill()
	moves(t, importStopped, cutBefore(t, from.addr, "delete"), s.Addr)
	moves(t, importDone, from.addr, s.Addr)
	require.Equal(t, want, dialTubes(t, s.Broker.BeanstalkAddr()).drain())
}
