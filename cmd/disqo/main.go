// Command disqo is the broker. It also has commands that help to run one, such as top and import-disque.
//
// Start with run in main.go. commands.go lists the commands.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"strconv"
	"sync"
	"syscall"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/disqo/disqo/aof/errno"
	"github.com/disqo/disqo/cmd/disqo/sysmon"
	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/config"
)

// version is the release. The linker sets it.
var version = "0.8.0"

func main() {
	if c, _ := findCommand(os.Args[1:]); c == nil {
		sysmon.Calm()
	}
	stopProfile := startCPUProfile()
	code := run(os.Args[1:], os.Stdout, os.Stderr)
	stopProfile()
	os.Exit(code)
}

// exitLogFailed is the exit code if the append-only file failed.
const exitLogFailed = 2

// run is main, but with its arguments and outputs as parameters. It returns the exit code.
func run(args []string, stdout, stderr io.Writer) int {
	if c, rest := findCommand(args); c != nil {
		return c.run(rest, stdout, stderr)
	}
	return runBroker(args, stderr)
}

// runBroker runs the broker until it stops. It returns the exit code.
func runBroker(args []string, stderr io.Writer) int {
	ignoreOutputSignals()
	out := toStderr(stderr)
	defer out.Close()
	set, err := config.Load(args)
	if err != nil {
		fmt.Fprintf(out, "disqo: %s\n", explainLoad(args, err))
		return 1
	}
	if err := serve(set, buildInfo(), out); err != nil {
		fmt.Fprintf(out, "disqo: %s\n", explainStart(set.Get().Dir, err))
		if failure := (*server.LogFailure)(nil); errors.As(err, &failure) {
			return exitLogFailed
		}
		return 1
	}
	return 0
}

// serve runs the broker until SIGTERM, SIGINT or SHUTDOWN. A second signal kills the process. After SIGHUP, the broker
// reopens the log file and reads the configuration again. The log goes to out if the configuration names no file.
func serve(set *config.Set, build server.Build, out *output) error {
	cfg := set.Get()
	if cfg.Procs > 0 {
		setProcs(cfg.Procs)
	}
	if cfg.LogFile != "" {
		file, err := toFile(cfg.Path(cfg.LogFile), out)
		if err != nil {
			return err
		}
		defer file.Close()
		out = file
	}
	log, level := newLogger(cfg, out)
	reportCgo(log)
	signaled, release := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer release()
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	context.AfterFunc(signaled, func() {
		release() // after this, another signal kills the process
		stop()
	})
	hangups := make(chan os.Signal, 1)
	notifyReload(hangups)
	defer signal.Stop(hangups)
	s, err := server.New(server.Options{
		Config: set, Log: log, LogLevel: level, Build: build,
		// No clients are served while the append-only file is loaded, so loading can use all processors.
		Loaded: func() { setProcs(cfg.Procs) },
		Ready:  func() { tellSystemd(log, daemon.SdNotifyReady) },
	})
	if err != nil {
		return err
	}
	if cfg.PidFile != "" {
		path := cfg.Path(cfg.PidFile)
		err := os.WriteFile(path, []byte(strconv.Itoa(os.Getpid())+"\n"), 0o644)
		switch {
		case errno.Is(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EAGAIN):
			// The disk is full; btrfs reports this as EAGAIN. The broker must start, so that consumers can free space.
			log.Warn("the pidfile could not be written, as the disk is full; the broker runs without it, but free some space", "error", err)
		case err != nil:
			s.Close()
			return fmt.Errorf("pidfile: %w", err)
		}
		defer func() { _ = os.Remove(path) }()
	}
	context.AfterFunc(ctx, func() { tellSystemd(log, daemon.SdNotifyStopping) })
	running, endHelpers := context.WithCancel(context.Background())
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer endHelpers()
	helpers.Go(func() { reload(s, log, out, hangups, running.Done()) })
	if listener := listenForPreStop(cfg, log); listener != nil {
		helpers.Go(func() { servePreStop(running, listener, s.ReasonToDelayStop) })
	}
	return s.Run(ctx)
}

// reload handles the signals from hangups until done is closed.
func reload(s *server.Server, log *slog.Logger, out *output, hangups <-chan os.Signal, done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-hangups:
		}
		out.Reopen()
		s.Reload()
	}
}

// tellSystemd reports the state of the service, if systemd started it with Type=notify.
func tellSystemd(log *slog.Logger, state string) {
	if _, err := daemon.SdNotify(false, state); err != nil {
		log.Warn("telling systemd failed; if systemd runs this broker, check Type and NotifyAccess in its unit", "state", state, "error", err)
	}
}

// buildInfo returns the version and the commit of this program. The Go toolchain records the commit.
func buildInfo() server.Build {
	b := server.Build{Version: version, Commit: "unknown"}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return b
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision":
			b.Commit = s.Value
		case "vcs.modified":
			b.Dirty = s.Value == "true"
		}
	}
	return b
}
