//go:build integration

package fleet

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
)

// launch starts the driver in its own process group. start can redirect its input and output.
func (a *app) launch(mode string, start func(*exec.Cmd) error) *process.Process {
	command := slices.Concat(driverCommand(a.t, a.driver), []string{mode})
	encoded, err := json.Marshal(a.settings)
	require.NoError(a.t, err)
	p, err := process.Launch(context.Background(), process.Program{
		Path: command[0], Args: command[1:], Dir: a.dir, Output: &a.log,
		Start: func(cmd *exec.Cmd) error {
			cmd.Env = append(cmd.Environ(), "FLEET="+string(encoded), "TMPDIR="+a.dir, "PYTHONDONTWRITEBYTECODE=1", "C_FORCE_ROOT=1")
			cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			return start(cmd)
		},
	})
	require.NoError(a.t, err)
	a.owner.Cleanup(func() {
		if !exited(p) {
			_ = syscall.Kill(-p.PID(), syscall.SIGKILL)
			<-p.Exited()
		}
	})
	return p
}

func exited(p *process.Process) bool {
	select {
	case <-p.Exited():
		return true
	default:
		return false
	}
}

// work starts a worker.
func (a *app) work() *process.Process {
	a.earlierNotes = len(a.notes())
	w := a.launch("work", (*exec.Cmd).Start)
	a.workers = append(a.workers, w)
	return w
}

// begin adds a job with the name "a", and starts a worker. It returns when the handler runs.
func (a *app) begin(action string) *process.Process {
	a.t.Helper()
	w := a.work()
	a.add(action + " a")
	a.await("start a")
	return w
}

// exitCode waits for the end of a process.
func (a *app) exitCode(p *process.Process) int {
	a.t.Helper()
	until(a.t, "the process exits", func() bool { return exited(p) })
	return p.Cmd.ProcessState.ExitCode()
}

// stop ends a worker with SIGTERM.
func (a *app) stop(w *process.Process) {
	a.t.Helper()
	require.NoError(a.t, w.Cmd.Process.Signal(syscall.SIGTERM))
	require.Zero(a.t, a.exitCode(w), "exit code after SIGTERM")
}

// A producer is a driver that adds jobs.
type producer struct {
	*process.Process
	requests io.WriteCloser
	output   *os.File
	answers  *bufio.Reader // reads output
}

// request is a line of a producer's input.
type request struct {
	Body  string `json:"body"`
	Key   string `json:"key"`
	Delay int    `json:"delay"` // seconds

	Replace  bool `json:"replace,omitempty"`
	MaxDelay int  `json:"max_delay,omitempty"` // seconds

	Callers int `json:"callers,omitempty"` // that each add such a job, at the same time

	Call string `json:"call,omitempty"` // a method to call instead of adding a job
	ID   string `json:"id,omitempty"`
}

func (a *app) startProducer() *producer {
	output, stdout, err := os.Pipe()
	require.NoError(a.t, err)
	defer stdout.Close()
	a.owner.Cleanup(func() { _ = output.Close() })
	p := &producer{output: output, answers: bufio.NewReader(output)}
	p.Process = a.launch("add", func(cmd *exec.Cmd) error {
		cmd.Stdout = stdout
		p.requests, err = cmd.StdinPipe()
		require.NoError(a.t, err)
		return cmd.Start()
	})
	return p
}

// endProducer ends the producer, so that the next job is added by a new process.
func (a *app) endProducer() {
	require.NoError(a.t, a.producer.requests.Close())
	require.Zero(a.t, a.exitCode(a.producer.Process))
	a.producer = nil
}

// try gives the producer a request, and returns its answer.
func (a *app) try(r request) string {
	a.t.Helper()
	if a.producer == nil {
		a.producer = a.startProducer()
	}
	require.NoError(a.t, json.NewEncoder(a.producer.requests).Encode(r))
	require.NoError(a.t, a.producer.output.SetReadDeadline(time.Now().Add(*testTimeout)))
	answer, err := a.producer.answers.ReadString('\n')
	require.NoError(a.t, err, "the producer does not answer %+v", r)
	return strings.TrimSpace(answer)
}

// add adds a job for each body.
func (a *app) add(bodies ...string) {
	a.t.Helper()
	for _, body := range bodies {
		require.Equal(a.t, "ok", a.try(request{Body: body}), "adding %q", body)
	}
}

// addAfterFault adds a job after the producer's node has failed. One attempt may fail, because a job without a key is not
// sent again if it may have arrived.
func (a *app) addAfterFault(body string) {
	a.t.Helper()
	if a.try(request{Body: body}) != "ok" {
		a.add(body)
	}
}
