package compare

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/disqo/disqo/server/tests/process"
)

// broker is a running system. It has its own processes, or was started by somebody else.
type broker struct {
	s      System
	addrs  []string
	loaded []string // those of addrs that get the load
	procs  []*process.Process
	dir    string
	progs  []process.Program

	stopScraping context.CancelFunc // nil if nobody requests the metrics
	scraping     sync.WaitGroup
}

const (
	meetTimeout = 30 * time.Second // the most time until all nodes reach each other
	pollEvery   = 5 * time.Millisecond
)

// start starts a system. Its files are below dir.
func (s System) start(ctx context.Context, dir, policy string, nodes int) (*broker, error) {
	b := &broker{s: s, addrs: s.addr, loaded: s.addr}
	if s.addr != nil {
		return b, nil
	}
	err := b.prepare(dir, policy, nodes)
	b.loaded = b.addrs
	if err == nil && nodes > 1 {
		s.kind.cluster.configure(b)
	}
	if err == nil {
		err = b.launch(ctx)
	}
	if err == nil && nodes > 1 {
		err = s.kind.cluster.await(b, ctx)
	}
	if err != nil {
		b.end()
		return nil, err
	}
	return b, nil
}

// prepare makes a directory and chooses a port for each node.
func (b *broker) prepare(dir, policy string, nodes int) (err error) {
	if policy == auto && b.s.kind.program != "disqo" {
		policy = always
	}
	if b.dir, err = os.MkdirTemp(dir, b.s.Name+"-"); err != nil {
		return fmt.Errorf("compare: %w", err)
	}
	for i := range nodes {
		own := filepath.Join(b.dir, strconv.Itoa(i))
		if err := os.Mkdir(own, 0o755); err != nil {
			return fmt.Errorf("compare: %w", err)
		}
		port := process.FreePort()
		addr := net.JoinHostPort(host, strconv.Itoa(port))
		b.addrs = append(b.addrs, addr)
		b.progs = append(b.progs, process.Program{Path: b.s.path, Args: b.s.kind.args(port, own, policy), Dir: own, Addr: addr})
	}
	return nil
}

// launch starts the processes and waits until they serve clients.
func (b *broker) launch(ctx context.Context) error {
	for _, prog := range b.progs {
		prog.Serves = func(ctx context.Context, addr string) error {
			_, err := b.s.kind.jobs(ctx, addr)
			if err == errUncounted {
				return process.Accepts(ctx, addr)
			}
			return err
		}
		p, err := process.Start(ctx, prog)
		if err != nil {
			return err
		}
		b.procs = append(b.procs, p)
	}
	if b.s.kind.scraped {
		return b.scrape(ctx)
	}
	return nil
}

// kill ends the processes.
func (b *broker) kill() {
	if b.stopScraping != nil {
		b.stopScraping()
		b.scraping.Wait()
	}
	for _, p := range b.procs {
		p.Kill()
	}
	b.procs = nil
}

// end ends the processes and removes their files.
func (b *broker) end() {
	b.kill()
	if b.dir != "" {
		_ = os.RemoveAll(b.dir)
	}
}

// poll calls done until it returns true or an error, or until ctx ends.
func poll(ctx context.Context, done func() (bool, error)) error {
	tick := time.NewTicker(pollEvery)
	defer tick.Stop()
	for {
		if ok, err := done(); ok || err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// cpu returns the processor time that the processes have used.
func (b *broker) cpu() (sum time.Duration) {
	for _, p := range b.procs {
		sum += p.CPU()
	}
	return sum
}

// resident returns the resident memory of the processes in bytes.
func (b *broker) resident() (sum int64) {
	for _, p := range b.procs {
		sum += p.Resident()
	}
	return sum
}

// log returns the end of the logs of the processes.
func (b *broker) log() string {
	var text strings.Builder
	for _, p := range b.procs {
		text.WriteString(p.Log())
	}
	return text.String()
}
