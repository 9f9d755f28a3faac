//go:build integration

package sentinel_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	pushEvery = 5 * time.Millisecond
	pushes    = 100 // of each client, before and after the failover
)

func init() { logging.Disable() } // go-redis logs each new master

// push appends an element to a list, with a client library that knows only the sentinels.
type push func(list, element string) error

var libraries = map[string]func(t *testing.T, sentinels []string) push{
	"go-redis":      goRedis,
	"redis-py":      script("python", "push.py"),
	"redis-rb":      script("ruby", "push.rb"),
	"Predis":        script("php", "push.php"),
	"as Jedis does": likeJedis,
}

// Clients of Redis Sentinel go on when the leader is killed or stopped. No element that was confirmed is lost or moved.
func TestFailover(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testing.T, node){
		"killed":  func(t *testing.T, n node) { n.Kill(t) },
		"stopped": func(t *testing.T, n node) { require.Zero(t, n.Terminate(t)) },
	} {
		t.Run(name, func(t *testing.T) {
			old, others := startCluster(t)
			sentinels := []string{old.sentinel, others[0].sentinel, others[1].sentinel} // clients prefer the first
			var producers []*producer
			for list, connect := range libraries {
				producers = append(producers, startProducer(t, list, connect(t, sentinels)))
			}
			for _, p := range producers {
				p.waitForPushes(t)
				require.Empty(t, p.failures(), p.list)
			}
			require.NotContains(t, others[0].data.Do("CLIENT", "LIST")+others[1].data.Do("CLIENT", "LIST"), "cmd=rpush", "all use the leader")
			end(t, old)
			for _, p := range producers {
				p.waitForPushes(t)
			}
			for _, p := range producers {
				p.stop()
				p.check(t, others[0].data)
			}
		})
	}
}

// producer pushes the numbers from 0 on. It does not repeat one after an error.
type producer struct {
	list string
	stop func()

	mu        sync.Mutex
	confirmed []string
	errs      []error
}

func startProducer(t *testing.T, list string, send push) *producer {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	p := &producer{list: list, stop: func() { cancel(); running.Wait() }}
	t.Cleanup(p.stop)
	running.Go(func() {
		tick := time.NewTicker(pushEvery)
		defer tick.Stop()
		for n := 0; ctx.Err() == nil; n++ {
			p.note(strconv.Itoa(n), send(list, strconv.Itoa(n)))
			<-tick.C
		}
	})
	return p
}

func (p *producer) note(element string, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err != nil {
		p.errs = append(p.errs, err)
	} else {
		p.confirmed = append(p.confirmed, element)
	}
}

func (p *producer) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.confirmed)
}

func (p *producer) failures() []error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.errs)
}

func (p *producer) waitForPushes(t *testing.T) {
	t.Helper()
	want := p.count() + pushes
	defer func() {
		if errs := p.failures(); p.count() < want && len(errs) > 0 {
			t.Log(errs[len(errs)-1])
		}
	}()
	servertest.Until(t, p.list+" pushes", waitTimeout, func() bool { return p.count() >= want })
}

// check compares the list with what was confirmed. A push that failed may be in it, and one that the library has sent
// again may be in it twice. The try that the library gave up may take effect after later pushes.
func (p *producer) check(t *testing.T, c *servertest.Client) {
	var got []string
	repeated := 0
	for _, element := range servertest.Decode(t, c.Do("LRANGE", p.list, "0", "-1")).([]any) {
		if slices.Contains(got, element.(string)) {
			repeated++
		} else if slices.Contains(p.confirmed, element.(string)) {
			got = append(got, element.(string))
		}
	}
	t.Logf("%s: %d confirmed, %d repeated, %d errors %v", p.list, len(p.confirmed), repeated, len(p.errs), p.errs[:min(1, len(p.errs))])
	require.Equal(t, p.confirmed, got, p.list)
}

func goRedis(t *testing.T, sentinels []string) push {
	c := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels})
	t.Cleanup(func() { _ = c.Close() })
	return func(list, element string) error { return c.RPush(t.Context(), list, element).Err() }
}

// script runs a program in testdata. It reads lines with an element and a list, and answers each with "ok" or an error.
func script(language, file string) func(*testing.T, []string) push {
	return func(t *testing.T, sentinels []string) push {
		cmd := exec.CommandContext(t.Context(), servertest.Interpreter(t, language), append([]string{"testdata/" + file}, sentinels...)...)
		var log servertest.Log
		cmd.Stderr = &log
		in, err := cmd.StdinPipe()
		require.NoError(t, err)
		out, err := cmd.StdoutPipe()
		require.NoError(t, err)
		require.NoError(t, cmd.Start())
		t.Cleanup(func() { _ = cmd.Wait() })
		answers := bufio.NewScanner(out)
		return func(list, element string) error {
			if _, err := fmt.Fprintln(in, element, list); err != nil || !answers.Scan() {
				return fmt.Errorf("%s has ended: %s", file, log.String())
			}
			if answers.Text() != "ok" {
				return errors.New(answers.Text())
			}
			return nil
		}
	}
}
