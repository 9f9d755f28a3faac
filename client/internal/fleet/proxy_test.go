//go:build integration

package fleet

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp/respconn"
	"github.com/disqo/disqo/server/tests/servertest"
)

// A proxy stands between an application and its nodes. It records commands and injects faults. With several nodes it is
// a load balancer, which gives each connection to the next node.
type proxy struct {
	addr    string
	targets []string
	running sync.WaitGroup

	mu       sync.Mutex
	conns    []net.Conn // from clients
	accepted int
	down     bool   // connections are closed at once
	farewell string // is written to them first
	rule     rule
	history  []exchange
}

// A rule chooses the fault for a command, whose words are joined by spaces.
type rule func(command string) fault

// fault is what happens to a command. The zero value lets it pass.
type fault struct {
	withhold bool   // the node does not get the command
	refusal  string // the client gets this error instead of the reply
	reply    string // the client gets these bytes instead of the reply
	hangUp   bool   // the connection is closed instead of the reply
	silence  bool   // the client gets no reply
}

// exchange is a command with the node's reply.
type exchange struct {
	command, reply string
	fault          fault
	follows        bool // it came in the same write as the command before it
}

// pipelineMax is how many commands of a connection can wait for their replies.
const pipelineMax = 1024

func startProxy(t *testing.T, targets ...string) *proxy {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &proxy{addr: listener.Addr().String(), targets: targets}
	p.running.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			p.accept(conn)
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		p.setDown(true)
		p.running.Wait()
	})
	return p
}

// behindProxy makes a proxy the application's only way to its nodes.
func (a *app) behindProxy() *proxy {
	p := startProxy(a.owner, a.Nodes...)
	a.Nodes = []string{p.addr}
	a.Discover = false
	return p
}

func (p *proxy) accept(conn net.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	target := p.targets[p.accepted%len(p.targets)]
	p.accepted++
	if p.down {
		_, _ = io.WriteString(conn, p.farewell)
		_ = conn.Close()
		return
	}
	p.conns = append(p.conns, conn)
	p.running.Go(func() {
		defer conn.Close()
		broker, err := respconn.Dial(context.Background(), target, *testTimeout)
		if err != nil {
			return
		}
		pending := make(chan exchange, pipelineMax)
		p.running.Go(func() { p.forwardCommands(respconn.New(conn, *testTimeout), broker, pending) })
		p.forwardReplies(conn, broker, pending)
	})
}

func (p *proxy) forwardCommands(client, broker *respconn.Conn, pending chan<- exchange) {
	defer broker.Close()
	for len(pending) < pipelineMax {
		follows := client.In.Buffered() > 0
		value, err := client.Reply() // a command has the form of an array reply
		list, _ := value.([]any)
		if err != nil || len(list) == 0 {
			return
		}
		var words []string
		for _, word := range list {
			words = append(words, fmt.Sprint(word))
		}
		words[0] = strings.ToUpper(words[0])
		e := exchange{command: strings.Join(words, " "), follows: follows}
		e.fault = p.faultFor(e.command)
		if e.fault.withhold {
			words = []string{"PING"} // its reply keeps the place in a pipeline
		}
		pending <- e
		if _, err := broker.Write(servertest.Command(words...)); err != nil {
			return
		}
	}
}

func (p *proxy) forwardReplies(client net.Conn, broker *respconn.Conn, pending <-chan exchange) {
	for {
		reply, err := broker.Raw()
		if err != nil {
			return
		}
		var e exchange
		if len(pending) > 0 { // otherwise it is a message for a subscriber
			e = <-pending
			e.reply = reply
			p.record(e)
		}
		switch {
		case e.fault.hangUp:
			return
		case e.fault.silence:
			continue
		case e.fault.refusal != "":
			reply = "-" + e.fault.refusal + "\r\n"
		case e.fault.reply != "":
			reply = e.fault.reply
		}
		if _, err := io.WriteString(client, reply); err != nil {
			return
		}
	}
}

func (p *proxy) faultFor(command string) fault {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rule == nil {
		return fault{}
	}
	return p.rule(command)
}

func (p *proxy) record(e exchange) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.history = append(p.history, e)
}

func (p *proxy) setRule(r rule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rule = r
}

// always returns a rule for all commands that match a pattern.
func always(pattern string, f fault) rule {
	wanted := regexp.MustCompile(pattern)
	return func(command string) fault {
		if wanted.MatchString(command) {
			return f
		}
		return fault{}
	}
}

// once returns a rule for the first command that matches a pattern. Several proxies can share it.
func once(pattern string, f fault) rule {
	wanted := regexp.MustCompile(pattern)
	var used atomic.Bool
	return func(command string) fault {
		if wanted.MatchString(command) && !used.Swap(true) {
			return f
		}
		return fault{}
	}
}

// setDown begins or ends an outage.
func (p *proxy) setDown(down bool) {
	p.mu.Lock()
	p.down = down
	p.mu.Unlock()
	if down {
		p.cut()
	}
}

// reject begins an outage in which each new connection gets an error.
func (p *proxy) reject(refusal string) {
	p.mu.Lock()
	p.farewell = "-" + refusal + "\r\n"
	p.mu.Unlock()
	p.setDown(true)
}

// heal ends all faults.
func (p *proxy) heal() {
	p.setRule(nil)
	p.setDown(false)
}

// cut closes all connections.
func (p *proxy) cut() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, conn := range p.conns {
		_ = conn.Close()
	}
	p.conns = nil
}

// connections returns how often clients have connected.
func (p *proxy) connections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// seen returns the exchanges whose commands match a pattern.
func (p *proxy) seen(pattern string) []exchange {
	wanted := regexp.MustCompile(pattern)
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(p.history), func(e exchange) bool { return !wanted.MatchString(e.command) })
}

// roundTrips returns how many writes of the clients have been answered.
func (p *proxy) roundTrips() int {
	return len(slices.DeleteFunc(p.seen(""), func(e exchange) bool { return e.follows }))
}

// await waits until n commands have matched a pattern, and returns the nth.
func (p *proxy) await(t *testing.T, n int, pattern string) string {
	t.Helper()
	until(t, fmt.Sprintf("%d commands match %s", n, pattern), func() bool { return len(p.seen(pattern)) >= n })
	return p.seen(pattern)[n-1].command
}
