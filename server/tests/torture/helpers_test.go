//go:build linux && torture

package torture

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	// waitTimeout limits every wait.
	waitTimeout = 30 * time.Second
)

// start starts a broker in its own process.
func start(t *testing.T, directives ...string) *servertest.Process {
	t.Helper()
	if procs := os.Getenv("TORTURE_PROCS"); procs != "" {
		directives = append(directives, "--procs", procs)
	}
	return servertest.Exec(t, directives...)
}

// descriptorsNeeded raises the limit of open files for this process and its children. It fails if that is not allowed.
func descriptorsNeeded(t *testing.T, n uint64) {
	t.Helper()
	var limit syscall.Rlimit
	require.NoError(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	if limit.Cur >= n {
		return
	}
	limit.Cur = n
	limit.Max = max(limit.Max, n)
	require.NoError(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit), "this test needs %d descriptors: raise ulimit -n", n)
}

// status returns a value of /proc/pid/status in bytes.
func status(t *testing.T, p *servertest.Process, key string) int64 {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.Cmd.Process.Pid))
	require.NoError(t, err, "the server has ended")
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, key+":"); ok {
			n, err := strconv.ParseInt(strings.Fields(value)[0], 10, 64)
			require.NoError(t, err)
			return n * kib
		}
	}
	require.Fail(t, "no such field", key)
	return 0
}

// peak returns the highest resident memory so far.
func peak(t *testing.T, p *servertest.Process) int64 {
	t.Helper()
	return status(t, p, "VmHWM")
}

// cpu returns the processor time that the process has used, in steps of 10 ms.
func cpu(t *testing.T, p *servertest.Process) time.Duration {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", p.Cmd.Process.Pid))
	require.NoError(t, err, "the server has ended")
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	ticks := 0
	for _, f := range fields[11:13] { // utime and stime
		n, err := strconv.Atoi(f)
		require.NoError(t, err)
		ticks += n
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

// descriptors returns the number of open files of the process.
func descriptors(t *testing.T, p *servertest.Process) int {
	t.Helper()
	names, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid))
	require.NoError(t, err, "the server has ended")
	return len(names)
}

// sockets returns the number of open sockets of a server. Other files may be opened and closed at any time.
func sockets(t *testing.T, p *servertest.Process) (n int) {
	t.Helper()
	dir := fmt.Sprintf("/proc/%d/fd", p.Cmd.Process.Pid)
	names, err := os.ReadDir(dir)
	require.NoError(t, err, "the server has ended")
	for _, name := range names {
		if target, err := os.Readlink(filepath.Join(dir, name.Name())); err == nil && strings.HasPrefix(target, "socket:") {
			n++
		}
	}
	return n
}

// info returns a number from INFO.
func info(t *testing.T, c *servertest.Client, section, key string) int {
	t.Helper()
	n, err := strconv.Atoi(c.Info(section, key))
	require.NoError(t, err)
	return n
}

// waiting returns how many clients are blocked in GETJOB for this queue.
func waiting(t *testing.T, c *servertest.Client, queue string) int {
	t.Helper()
	reply := c.Do("QSTAT", queue)
	_, rest, ok := strings.Cut(reply, "blocked\r\n:")
	if !ok {
		return 0
	}
	text, _, _ := strings.Cut(rest, "\r\n")
	n, err := strconv.Atoi(text)
	require.NoError(t, err)
	return n
}

// checkAlive checks that the broker runs, and serves a new client.
func checkAlive(t *testing.T, p *servertest.Process) {
	t.Helper()
	require.True(t, p.Alive(), "the server has crashed")
	c := p.Dial(t)
	require.Equal(t, "+PONG\r\n", c.Do("PING"))
	require.NoError(t, c.Conn.Close())
}

// conn is a connection whose methods return errors, so that any goroutine can use it.
type conn struct {
	*net.TCPConn
	resp *respconn.Conn
}

func connect(addr string) (*conn, error) {
	nc, err := net.DialTimeout("tcp", addr, waitTimeout)
	if err != nil {
		return nil, err
	}
	tcp := nc.(*net.TCPConn)
	if err := tcp.SetDeadline(time.Now().Add(2 * waitTimeout)); err != nil {
		return nil, err
	}
	return &conn{TCPConn: tcp, resp: respconn.New(tcp, waitTimeout)}, nil
}

// dial is connect for the goroutine of the test. The connection is closed at the end of the test.
func dial(t *testing.T, addr string) *conn {
	t.Helper()
	w, err := connect(addr)
	require.NoError(t, err)
	t.Cleanup(func() { _ = w.Close() })
	return w
}

// connectMany opens n connections.
func connectMany(t *testing.T, addr string, n int) []*conn {
	t.Helper()
	all := make([]*conn, n)
	err := parallel(8, func(g int) (err error) {
		for i := g; i < n && err == nil; i += 8 {
			if all[i], err = connect(addr); err == nil {
				all[i].resp.In = bufio.NewReaderSize(all[i], 256)
			}
		}
		return err
	})
	t.Cleanup(func() { closeAll(all) })
	require.NoError(t, err)
	return all
}

// closeAll ends connections with a reset, so that the kernel does not keep them in the state TIME_WAIT.
func closeAll(all []*conn) {
	for _, w := range all {
		if w != nil {
			w.reset()
		}
	}
}

// reset ends the connection as the kernel does if a process is killed before it has read all input.
func (w *conn) reset() {
	_ = w.SetLinger(0)
	_ = w.Close()
}

// readLine reads a line, and returns it without CRLF.
func (w *conn) readLine() (string, error) {
	b, err := w.resp.In.ReadSlice('\n')
	return strings.TrimSuffix(string(b), "\r\n"), err
}

// request sends a command, and expects this reply of one line.
func (w *conn) request(line, want string) error {
	if _, err := io.WriteString(w, line); err != nil {
		return err
	}
	return w.expect(want)
}

func (w *conn) expect(want string) error {
	if got, err := w.readLine(); err != nil || got != want {
		return fmt.Errorf("expected %q, got %q, %w", want, got, err)
	}
	return nil
}

// readJobs reads the reply to GETJOB, and returns the IDs and bodies of its jobs.
func (w *conn) readJobs() (ids, bodies []string, err error) {
	reply, err := w.resp.Value()
	if err != nil {
		return nil, nil, err
	}
	jobs, ok := reply.([]any)
	if !ok {
		return nil, nil, fmt.Errorf("not a list of jobs: %.64q", reply)
	}
	for _, job := range jobs {
		fields, _ := job.([]any)
		if len(fields) != 3 {
			return nil, nil, fmt.Errorf("not a job: %.64q", job)
		}
		var parts [3]string
		for i := range parts {
			if parts[i], err = bulkText(fields[i]); err != nil {
				return nil, nil, err
			}
		}
		ids = append(ids, parts[1])
		bodies = append(bodies, parts[2])
	}
	return ids, bodies, nil
}

func (w *conn) readBulk() (string, error) {
	reply, err := w.resp.Value()
	if err != nil {
		return "", err
	}
	return bulkText(reply)
}

func bulkText(reply any) (string, error) {
	b, _ := reply.([]byte)
	if b == nil {
		return "", fmt.Errorf("not a bulk: %.64q", reply)
	}
	return string(b), nil
}

// readAll reads until the server closes the connection. A reset counts as closed too.
func (w *conn) readAll() (string, error) {
	b, err := io.ReadAll(w.resp.In)
	if errors.Is(err, syscall.ECONNRESET) {
		err = nil
	}
	return string(b), err
}

// parallel calls do in n goroutines, and returns the first error.
func parallel(n int, do func(g int) error) error {
	errs := make(chan error, n)
	for g := range n {
		go func() { errs <- do(g) }()
	}
	var first error
	for range n {
		if err := <-errs; err != nil && first == nil {
			first = err
		}
	}
	return first
}

// percentile sorts the durations and returns this percentile.
func percentile(d []time.Duration, p float64) time.Duration {
	if len(d) == 0 {
		return 0
	}
	slices.Sort(d)
	return d[min(len(d)-1, int(float64(len(d))*p/100))]
}

// work does what a normal client does, until stop is closed: it adds a job, fetches it and acknowledges it. It returns
// how long each step took.
func work(addr, queue string, pause time.Duration, stop <-chan struct{}) (took []time.Duration, err error) {
	w, err := connect(addr)
	if err != nil {
		return nil, err
	}
	defer w.reset()
	pace := time.NewTicker(pause)
	defer pace.Stop()
	for {
		for _, step := range []func() error{
			func() error { return w.addJob(queue) },
			func() error { return w.takeJob(queue) },
		} {
			begun := time.Now()
			if err := step(); err != nil {
				return took, err
			}
			took = append(took, time.Since(begun))
		}
		select {
		case <-stop:
			return took, nil
		case <-pace.C:
		}
	}
}

func (w *conn) addJob(queue string) error {
	if _, err := fmt.Fprintf(w, "ADDJOB %s work 0\r\n", queue); err != nil {
		return err
	}
	id, err := w.readLine()
	if err == nil && !isID(id) {
		err = fmt.Errorf("not an id: %q", id)
	}
	return err
}

func (w *conn) takeJob(queue string) error {
	if _, err := fmt.Fprintf(w, "GETJOB FROM %s\r\n", queue); err != nil {
		return err
	}
	ids, _, err := w.readJobs()
	if err != nil {
		return err
	}
	return w.request("ACKJOB "+ids[0]+"\r\n", ":1")
}

// mb formats a number of bytes.
func mb(n int64) string { return fmt.Sprintf("%.1f MiB", float64(n)/mib) }
