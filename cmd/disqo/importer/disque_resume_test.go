package importer

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/disque"
	"github.com/disqo/disqo/cmd/disqo/importer/disqueaof"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/tests/servertest"
)

// cuttingProxy starts a proxy for one connection to a broker. It passes on all commands, but closes the connection
// after some bytes of the replies.
func cuttingProxy(t *testing.T, to string, bytes int64) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		in, err := l.Accept()
		if err != nil {
			return
		}
		defer func() { _ = in.Close() }()
		out, err := net.Dial("tcp", to)
		if err != nil {
			return
		}
		defer func() { _ = out.Close() }()
		go func() {
			_, _ = io.Copy(out, in)
			_ = out.(*net.TCPConn).CloseWrite()
		}()
		_, _ = io.CopyN(in, out, bytes)
		_ = in.(*net.TCPConn).CloseWrite()
		_, _ = io.Copy(io.Discard, out)
	}()
	return l.Addr().String()
}

// countBodies returns how many jobs have each body.
func countBodies(t *testing.T, c *servertest.Client) map[string]int {
	t.Helper()
	n := map[string]int{}
	for _, j := range allJobs(t, c) {
		n[j["body"].(string)]++
	}
	return n
}

// After a broken connection, --resume does not put a job again if its reply arrived. If the reply was lost, --resume
// puts the job again only if RETRY is not 0.
func TestImportGoesOnAfterABreak(t *testing.T) {
	t.Parallel()
	const hello, answered = int64(len("+OK\r\n")), 35
	file := unpack(t, t.TempDir(), "stopped.aof")[0]
	c := servertest.Start(t).Dial(t)
	to := c.Conn.RemoteAddr().String()
	code, out, errOut := imports(t, "--to", cuttingProxy(t, to, hello+answered*43+7), "--rewritten", file)
	require.Equal(t, importStopped, code)
	require.Contains(t, out, "\n35 jobs put into ")
	require.Regexp(t, `^disqo: import-disque stopped: the connection to \S+: .*\n35 jobs are not put yet\. .* --resume\.\n`+
		`Of these, 35 were sent and not answered`, errOut)
	servertest.Until(t, "the broker has executed all", testTimeout, func() bool { return registered(t, c) == 70 })

	code, _, errOut = imports(t, "--to", to, "--rewritten", file)
	require.Equal(t, importFailed, code)
	require.Contains(t, errOut, "nothing was put: "+file+".imported says that an import has begun: --resume goes on with it")

	code, out, errOut = imports(t, "--to", to, "--rewritten", "--resume", file)
	require.Equal(t, importDone, code, errOut)
	require.Contains(t, out, "\n35 jobs were put before\n35 jobs left out: RETRY 0, and perhaps put before, when their answer was lost\n")
	for body, n := range countBodies(t, c) {
		require.Equal(t, 1, n, body)
	}
}

// If the reply for an at-least-once job was lost, --resume puts the job again. Other jobs are put once.
func TestImportRatherTwiceThanNever(t *testing.T) {
	t.Parallel()
	file := unpack(t, t.TempDir(), "stopped.aof")[0]
	c := servertest.Start(t).Dial(t)
	to := c.Conn.RemoteAddr().String()
	code, _, _ := imports(t, "--to", cuttingProxy(t, to, int64(len("+OK\r\n"))+20*43), file)
	require.Equal(t, importStopped, code)
	servertest.Until(t, "the broker has executed all", testTimeout, func() bool { return registered(t, c) == 30 })
	code, out, errOut := imports(t, "--to", to, "--resume", file)
	require.Equal(t, importDone, code, errOut)
	require.Contains(t, out, "\n10 jobs put into "+to+", ")
	twice := 0
	for _, n := range countBodies(t, c) {
		twice += n - 1
	}
	require.Equal(t, 10, twice)
}

// If the broker rejects a job, the import stops. After the cause is removed, --resume puts each job once.
func TestImportGoesOnAfterARefusal(t *testing.T) {
	t.Parallel()
	file := unpack(t, t.TempDir(), "killed.aof")[0]
	c := servertest.Start(t, "--max-job-size", "5kb").Dial(t)
	args := []string{"--to", c.Conn.RemoteAddr().String(), file}
	code, _, errOut := imports(t, args...)
	require.Equal(t, importStopped, code)
	require.Regexp(t, `stopped: job D-\S+ of queue "replicated" is refused: NOREPL .* \(add nodes, or say --replicate n\)\n`, errOut)
	require.NotContains(t, errOut, "not answered")
	args = append(args, "--resume", "--replicate", "1")
	code, _, errOut = imports(t, args...)
	require.Equal(t, importStopped, code)
	require.Regexp(t, `stopped: job D-\S+ of queue "large" is refused: ERR job of 10240 bytes exceeds max-job-size 5120 \(CONFIG SET raises it\)\n`, errOut)
	require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "max-job-size", "1mb"))
	code, out, errOut := imports(t, args...)
	require.Equal(t, importDone, code, errOut)
	require.Regexp(t, `\n\d+ jobs were put before\n$`, out)
	require.Equal(t, 9100, registered(t, c))
	require.Equal(t, 9100, len(newIDs(t, file+".imported")))
}

func TestImportKeepsTheOrderAfterARefusal(t *testing.T) {
	t.Parallel()
	s := servertest.Start(t)
	o, err := parseDisque([]string{"--to", s.Addr, unpack(t, t.TempDir(), "stopped.aof")[0]})
	require.NoError(t, err)
	im := &disque.Importer{Options: o, Now: func() time.Time { return now }, Stdout: io.Discard, Stderr: io.Discard}
	p, err := im.Read()
	require.NoError(t, err)
	p.Jobs = slices.DeleteFunc(p.Jobs, func(j *disqueaof.Job) bool { return j.Delay > 0 })[:3]
	bodies := []any{"1", "too long", "3"}
	for i, j := range p.Jobs {
		j.Queue = []byte("q")
		j.Body = []byte(bodies[i].(string))
	}
	c := s.Dial(t)
	c.Do("QSET", "q", "MAXBYTES", "5")
	_, err = im.Put(t.Context(), p)
	require.ErrorContains(t, err, "MAXBYTES")
	c.Do("QUNSET", "q")
	im.Resume = true
	_, err = im.Put(t.Context(), p)
	require.NoError(t, err)
	require.Equal(t, bodies, servertest.Decode(t, c.Do("LRANGE", "q", "0", "-1")))
}

// After an interrupt, the import reads the replies for the jobs that it sent, and sends no more.
func TestImportIsInterrupted(t *testing.T) {
	t.Parallel()
	file := unpack(t, t.TempDir(), "killed.aof")[0]
	s := servertest.Start(t)
	o, err := parseDisque([]string{"--to", s.Addr, "--replicate", "1", file})
	require.NoError(t, err)
	ctx, interrupt := context.WithCancel(t.Context())
	im := &disque.Importer{Options: o, Now: func() time.Time { return now }, Stdout: io.Discard, Stderr: io.Discard}
	p, err := im.Read()
	require.NoError(t, err)
	calls := 0
	im.Now = func() time.Time {
		calls++
		if calls == 5 {
			interrupt()
		}
		return now
	}
	put, err := im.Put(ctx, p)
	require.ErrorIs(t, err, report.ErrInterrupted)
	require.Positive(t, put.Put)
	require.Zero(t, put.Put%target.BatchJobs)
	require.Equal(t, len(p.Jobs), put.Put+put.Left)
	require.Zero(t, put.Unknown)
	require.Equal(t, put.Put, registered(t, s.Dial(t)))
}
