package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/cluster/network"
	"github.com/disqo/disqo/cluster/tlsgate"
	"github.com/disqo/disqo/server/beanstalk"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command"
	"github.com/disqo/disqo/server/command/schedules"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/httpapi"
	"github.com/disqo/disqo/server/httpapi/backend"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/clock"
	"github.com/disqo/disqo/server/session"
)

// Server is a broker with its sockets.
type Server struct {
	*broker.Broker
	commands *session.Commands

	listeners         []net.Listener
	conns             sync.WaitGroup // connections and HTTP requests
	forwardedSessions forwardedSessions
	refusing          chan struct{}   // has an element for each TLS client that is being refused
	tls               *tlsgate.Server // for the TLS clients of all ports; nil if there is no port for them

	sentinelListeners []net.Listener
	sentinelCommands  *session.Commands

	beanstalkListeners []net.Listener
	beanstalk          *beanstalk.Service

	http          *http.Server // this and the next four fields are for HTTP; nil if there is no HTTP side
	httpListeners []net.Listener
	httpAPI       *httpapi.Server
	httpConns     *backend.Conns
	httpTasks     sync.WaitGroup

	loadingWait time.Duration // see loadingWaitMax
	loaded      func()        // called when the append-only file was read; may be nil
	ready       func()        // called when clients are served; may be nil
	delaying    atomic.Bool   // the server must stop when shutdown-delay is over
	caughtUp    atomic.Bool   // see catchUp
	stopMu      sync.RWMutex  // held for writing while Stopping becomes true
}

// Build identifies the program.
type Build = broker.Build

// LogFailure is the error of Run if the append-only file cannot be written.
type LogFailure = broker.LogFailure

// LogLevel returns the level for a value of loglevel.
func LogLevel(name string) slog.Level { return broker.LogLevel(name) }

// Options configure a server.
type Options struct {
	Config   *config.Set
	Log      *slog.Logger
	LogLevel *slog.LevelVar // follows CONFIG SET loglevel; may be nil
	Build    Build
	LogFS    aof.FS          // the file system of the append-only file; nil: the system's
	Network  network.Network // for all sockets except unixsocket; nil: the system's
	Clock    clock.Clock
	Loaded   func() // called when the append-only file was read, before any client is served; may be nil
	Ready    func() // called when clients are served; may be nil
	Embedded bool   // see broker.Options
}

// New opens the sockets. Clients can connect at once, but get replies only when Run is called. If Run is not called,
// the caller must call Close.
func New(o Options) (*Server, error) {
	cfg := o.Config.Get()
	if err := Check(cfg); err != nil {
		return nil, err
	}
	s := &Server{loaded: o.Loaded, ready: o.Ready, refusing: make(chan struct{}, refusalsMax), loadingWait: loadingWaitMax}
	s.forwardedSessions.quit = make(chan struct{})
	b, err := broker.New(broker.Options{
		Config: o.Config, Log: o.Log, Level: o.LogLevel, Build: o.Build, Embedded: o.Embedded,
		LogFS: o.LogFS, Network: o.Network, Clock: o.Clock,
		ScheduledJob: schedules.ScheduledJob, OnForwarded: s.acceptForwarded, OnQuestion: s.acceptQuestion, ErrorText: fault.Text,
	})
	if err != nil {
		return nil, err
	}
	s.Broker = b
	s.logWarnings()
	if s.commands, err = command.New(cfg.RenameCommand); err == nil {
		if cfg, err = b.SkipRepeatedEnqueue(cfg); err == nil {
			err = s.open(cfg)
		}
	}
	if err != nil {
		_ = s.Close()
		return nil, err
	}
	s.limitMaxClients(cfg)
	s.Config.OnChange(s.Apply)
	s.commands.Parts[owedPart] = session.Part{Run: s.answerOwed, Arity: 3}
	s.commands.Parts[driftPart] = session.Part{Run: s.answerDrift, Arity: 2}
	s.commands.Parts[backend.HealthPart] = session.Part{Run: backend.AnswerHealth, Arity: 1}
	return s, nil
}

// open makes the node and the listeners.
func (s *Server) open(cfg *config.Config) error {
	if err := s.OpenNode(cfg); err != nil {
		return err
	}
	// A client that has waited for the data port must find the sentinel port open.
	if err := s.listenSentinel(cfg); err != nil {
		return err
	}
	if err := s.listen(cfg); err != nil {
		return err
	}
	if err := s.listenBeanstalk(cfg); err != nil {
		return err
	}
	if err := s.listenHTTP(cfg); err != nil {
		return err
	}
	if err := s.OpenBus(cfg); err != nil {
		return err
	}
	if err := s.SaveIdentity(cfg); err != nil {
		return err
	}
	s.FitMemory(cfg, 0)
	return nil
}

// Close releases everything that New opened. After an error, the end of the append-only file may not be on disk.
func (s *Server) Close() (err error) {
	s.closeHTTP()
	s.endForwardedSessions()
	for _, l := range slices.Concat(s.listeners, s.sentinelListeners, s.beanstalkListeners) {
		_ = l.Close()
	}
	if s.Cluster != nil {
		s.Cluster.Close()
	}
	if s.Node != nil {
		err = s.Node.Close()
	}
	s.forwardedSessions.running.Wait()
	if err := s.Identity.Close(); err != nil && !errors.Is(err, os.ErrClosed) {
		s.Log.Warn("releasing the identity failed; no action is needed, as the lock ends with the process", "error", err)
	}
	return err
}

// Addrs returns the addresses on which clients are served.
func (s *Server) Addrs() []net.Addr {
	addrs := make([]net.Addr, len(s.listeners))
	for i, l := range s.listeners {
		addrs[i] = l.Addr()
	}
	return addrs
}

// loadingWaitMax is how long clients wait to be accepted while the append-only file is loaded. If loading takes longer,
// the server accepts them and replies with the error LOADING.
const loadingWaitMax = 10 * time.Second

// Run loads the append-only file and serves clients until ctx ends or a client sends SHUTDOWN. It returns errors of
// loading, and *LogFailure.
//
// When ctx ends, Run stops in these steps:
//
//  1. It serves clients for another shutdown-delay.
//  2. It leaves the lead to another node, accepts no more clients, and executes what it has received.
//  3. It closes the connections. After shutdown-timeout it does not wait for their last replies.
//  4. Other nodes take over its jobs.
//  5. It closes the server.
//
// SHUTDOWN starts at step 2.
func (s *Server) Run(ctx context.Context) error {
	var once sync.Once
	serve := func() {
		for _, l := range s.listeners {
			s.Go(func() { s.accept(l, s.admitTo(s.commands)) })
		}
	}
	loadingTimer := time.AfterFunc(s.loadingWait, func() { once.Do(serve) })
	s.Go(s.sample)
	s.serveHTTP()
	s.serveSentinel()
	if err := s.Load(ctx); err != nil {
		loadingTimer.Stop()
		_ = s.abort()
		if errors.Is(err, broker.ErrStopLoading) {
			s.Log.Info(err.Error())
			return nil
		}
		return err
	}
	if s.loaded != nil {
		s.loaded()
	}
	s.FindTwin(ctx)
	s.WatchHealth()
	s.Node.Start()
	if err := s.Cluster.Start(); err != nil {
		loadingTimer.Stop()
		_ = s.abort()
		return fmt.Errorf("the cluster bus: %w", err)
	}
	s.UpdateMembers() // known nodes count as reachable at first, so that an ADDJOB that needs copies is not refused
	s.Loaded()
	loadingTimer.Stop()
	once.Do(serve)
	s.serveBeanstalk()
	s.Go(s.catchUp)
	s.Go(s.watchDrift)
	s.logReady()
	if s.ready != nil {
		s.ready()
	}
	if err := s.waitForStop(ctx); err != nil {
		_ = s.abort()
		return &LogFailure{Err: err}
	}
	s.Log.Info("stopping", "clients", s.Clients.Len())
	kept := s.Node.AOF.KeepsJobs()
	if err := s.stop(); err != nil {
		return &LogFailure{Err: err}
	}
	s.logStopped(kept)
	return nil
}

// logReady logs where clients are served.
func (s *Server) logReady() {
	var plain, secured []net.Addr
	for _, l := range s.listeners {
		if _, ok := l.(tlsListener); ok {
			secured = append(secured, l.Addr())
		} else {
			plain = append(plain, l.Addr())
		}
	}
	cfg := s.Config.Get()
	ready := []any{"node", s.Node.Self.ID(), "version", s.Build.Version, "addresses", plain, "pid", os.Getpid(),
		"maxmemory", cfg.MaxMemory, "from", broker.MemorySource(cfg.MaxMemory)}
	if secured != nil {
		ready = append(ready, "tls", secured)
	}
	if s.http != nil {
		ready = append(ready, "http", s.httpListeners[0].Addr().String())
	}
	if s.Sentinel.Port != 0 {
		ready = append(ready, "sentinel", s.sentinelListeners[0].Addr().String())
	}
	if addr := s.BeanstalkAddr(); addr != nil {
		ready = append(ready, "beanstalk", addr.String())
	}
	s.Log.Info("ready for clients", ready...)
	if !cfg.AppendOnly {
		s.Log.Info("jobs are kept in memory only: they are lost when this process ends; appendonly yes keeps them on disk")
	}
	if !cfg.ProtectedMode && cfg.Open() {
		s.Log.Info("protected-mode is off and no password is set: whoever reaches the port is served; set requirepass")
	}
	s.welcome(cfg, plain)
}

// sample updates the statistics that are averages or maximum values.
func (s *Server) sample() {
	tick := time.NewTicker(broker.SampleEvery)
	defer tick.Stop()
	for {
		select {
		case <-s.Ending().Done():
			return
		case <-s.LogStartFailed():
			s.DisableAppendOnly()
		case now := <-tick.C:
			s.Sample(now, s.commands.Calls())
		}
	}
}
