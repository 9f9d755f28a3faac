package process

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"
)

const (
	// StartTimeout is how long Start waits for a broker, which may have to load a large AOF.
	StartTimeout = 2 * time.Minute

	stopTimeout = 30 * time.Second     // from SIGTERM until the process has ended
	pollEvery   = 2 * time.Millisecond // between two attempts to reach a broker that starts
)

var errEnded = errors.New("it ended")

// Program says how to start a broker.
type Program struct {
	Path string   // of the binary
	Args []string // all arguments; see Flags
	Dir  string   // working directory; "" for that of the caller
	Addr string   // host:port or unix socket that it will listen on; "" if it logs its address

	WholeLog bool      // Log returns all output, not only the last 32 KiB
	Output   io.Writer // gets a copy of the output; may be nil

	// Serves returns nil when the broker serves clients. By default it sends PING.
	Serves func(ctx context.Context, addr string) error

	// Start, if set, is called instead of cmd.Start. It can change the command's files, environment or namespace.
	Start func(cmd *exec.Cmd) error
}

// Process is a broker that runs in its own process.
type Process struct {
	Addr    string    // for clients; "" until it is known
	Cmd     *exec.Cmd // do not call its Wait; read its ProcessState only after Exited is closed
	Started time.Time

	serves func(ctx context.Context, addr string) error
	log    *log
	exited chan struct{}
}

// Start starts a broker and waits until it serves clients. The process is killed when ctx ends, or if Start fails.
func Start(ctx context.Context, prog Program) (*Process, error) {
	path, err := filepath.Abs(prog.Path) // the broker starts in another directory
	if err != nil {
		return nil, err
	}
	prog.Path = path
	p, err := Launch(ctx, prog)
	if err != nil {
		return nil, err
	}
	if err := p.WaitReady(ctx, StartTimeout); err != nil {
		return nil, err
	}
	return p, nil
}

// Launch starts a broker and does not wait for it. The process is killed when ctx ends.
func Launch(ctx context.Context, prog Program) (*Process, error) {
	if prog.Serves == nil {
		prog.Serves = hasLoaded
	}
	if prog.Start == nil {
		prog.Start = (*exec.Cmd).Start
	}
	cmd := exec.CommandContext(ctx, prog.Path, prog.Args...)
	p := &Process{Addr: prog.Addr, Cmd: cmd, Started: time.Now(), serves: prog.Serves, log: newLog(prog.WholeLog), exited: make(chan struct{})}
	var out io.Writer = p.log
	if prog.Output != nil {
		out = io.MultiWriter(p.log, prog.Output)
	}
	cmd.Stdout = out
	cmd.Stderr = out
	cmd.Dir = prog.Dir
	cmd.WaitDelay = stopTimeout
	if err := prog.Start(cmd); err != nil {
		return nil, err
	}
	go func() {
		_ = cmd.Wait() // the exit status is in ProcessState
		close(p.exited)
	}()
	return p, nil
}

// WaitAddr waits until Addr is known. Disqo logs its address when it is ready for clients. WaitAddr opens no
// connection, so the broker's statistics stay untouched.
func (p *Process) WaitAddr(ctx context.Context) error {
	if p.Addr != "" {
		return nil
	}
	select {
	case <-p.log.hasAddr:
	case <-p.exited:
	case <-ctx.Done():
		return errors.New("it did not log its address")
	}
	p.Addr = p.log.address()
	if p.Addr == "" {
		return errEnded
	}
	return nil
}

// WaitReady waits until the broker serves clients. Otherwise it kills the process and returns an error with its log.
func (p *Process) WaitReady(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := p.poll(ctx); err != nil {
		p.Kill()
		return fmt.Errorf("%s did not start: %w; its log ends:\n%s", p.Cmd.Path, err, p.Log())
	}
	return nil
}

// poll probes the broker until it serves clients, it ends, or ctx ends.
func (p *Process) poll(ctx context.Context) error {
	if err := p.WaitAddr(ctx); err != nil {
		return err
	}
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		err := p.serves(ctx, p.Addr)
		if err == nil {
			return nil
		}
		select {
		case <-p.exited:
			return errEnded
		case <-ctx.Done():
			return fmt.Errorf("it does not answer: %w", err)
		case <-tick.C:
		}
	}
}

// Exited returns a channel that is closed when the process has ended and its log is complete.
func (p *Process) Exited() <-chan struct{} { return p.exited }

// Log returns what the broker wrote to standard output and standard error; see Program.WholeLog.
func (p *Process) Log() string { return p.log.String() }

// PID returns the ID of the process.
func (p *Process) PID() int { return p.Cmd.Process.Pid }

// Kill ends the process with SIGKILL, if it still runs, and waits until it has ended.
func (p *Process) Kill() {
	_ = p.Cmd.Process.Kill()
	<-p.exited // always happens, because WaitDelay limits the wait for the output
}

// Stop ends the process with SIGTERM, or with SIGKILL if that takes too long. It returns an error unless the process
// has exited with code 0.
func (p *Process) Stop() error {
	_ = p.Cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-p.exited:
	case <-time.After(stopTimeout):
		p.Kill()
		return fmt.Errorf("%s did not end within %s after SIGTERM; its log ends:\n%s", p.Cmd.Path, stopTimeout, p.Log())
	}
	if !p.Cmd.ProcessState.Success() {
		return fmt.Errorf("%s ended with %v; its log ends:\n%s", p.Cmd.Path, p.Cmd.ProcessState, p.Log())
	}
	return nil
}
