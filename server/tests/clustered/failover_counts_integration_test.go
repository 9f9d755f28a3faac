//go:build integration

package clustered

import (
	"bufio"
	"fmt"
	"io"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// tubeClient speaks beanstalkd's protocol.
type tubeClient struct {
	t   *testing.T
	raw *servertest.Client
	r   *bufio.Reader
}

func dialTubes(t *testing.T, node *servertest.Server) *tubeClient {
	raw := servertest.Dial(t, node.Broker.BeanstalkAddr().String())
	return &tubeClient{t, raw, bufio.NewReader(raw.Conn)}
}

// do returns the reply to a request, with its body.
func (c *tubeClient) do(request string) string {
	c.raw.Send(request + "\r\n")
	require.NoError(c.t, c.raw.Conn.SetReadDeadline(time.Now().Add(servertest.Timeout)))
	line, err := c.r.ReadString('\n')
	require.NoError(c.t, err)
	words := strings.Fields(line)
	if words[0] != "OK" && words[0] != "FOUND" && words[0] != "RESERVED" {
		return line
	}
	size, _ := strconv.Atoi(words[len(words)-1])
	body := make([]byte, size+2)
	_, err = io.ReadFull(c.r, body)
	require.NoError(c.t, err)
	return line + string(body)
}

// put adds a job, and runs some requests with its number in place of %.
func (c *tubeClient) put(delay int, then ...string) {
	number := strings.Fields(c.do(fmt.Sprintf("put 1 %d 600 1\r\nx", delay)))[1]
	for _, request := range then {
		require.NotContains(c.t, c.do(strings.ReplaceAll(request, "%", number)), "_", request) // as in NOT_FOUND
	}
}

// waysToBeReady has functions that give the tube default one more job that is ready within a second.
var waysToBeReady = map[string]func(*tubeClient, *servertest.Client){
	"put":               func(b *tubeClient, _ *servertest.Client) { b.put(0) },
	"delay over":        func(b *tubeClient, _ *servertest.Client) { b.put(1) },
	"kick":              func(b *tubeClient, _ *servertest.Client) { b.put(9999, "kick 1") },
	"kick-job":          func(b *tubeClient, _ *servertest.Client) { b.put(9999, "kick-job %") },
	"release":           func(b *tubeClient, _ *servertest.Client) { b.put(0, "reserve-job %", "release % 1 0") },
	"release for later": func(b *tubeClient, _ *servertest.Client) { b.put(0, "reserve-job %", "release % 1 1") },
	"delay and release": func(b *tubeClient, _ *servertest.Client) { b.put(9999, "reserve-job %", "release % 1 0") },
	"bury":              func(b *tubeClient, _ *servertest.Client) { b.put(0, "reserve-job %", "bury % 1", "kick 1") },
	"ADDJOB":            func(_ *tubeClient, c *servertest.Client) { c.Job("default", "x") },
	"ENQUEUE": func(_ *tubeClient, c *servertest.Client) {
		c.Expect("1", "ENQUEUE "+c.Job("default", "x", "DELAY", "9999"))
	},
}

func TestCountsAreTrueDuringAFailover(t *testing.T) {
	t.Parallel()
	const jobs = 30
	for way, add := range waysToBeReady {
		for _, setup := range []string{"killed no", "stopped no", "killed yes", "stopped yes", "silent no"} {
			servertest.RunVirtual(t, way+"/"+setup, func(t *testing.T) {
				end, majority, _ := strings.Cut(setup, " ")
				s := cluster(t, 3, "--beanstalk-port", "11300", "--cluster-require-majority", majority)
				leader := s.leader()
				tubes := dialTubes(t, s.nodes[leader])
				tubes.put(9999, "kick 1")
				for range jobs - 1 {
					add(tubes, s.c[leader])
				}
				time.Sleep(3 * time.Second)
				var watchers sync.WaitGroup
				switch end {
				case "killed":
					s.nodes[leader].Kill(t)
				case "stopped":
					watchers.Go(func() { s.nodes[leader].Stop(t) })
				default:
					s.isolate(leader)
				}
				for _, next := range []int{1, 2} {
					watchCounts(t, &watchers, s.nodes[(leader+next)%3], jobs)
				}
				watchers.Wait()
			})
		}
	}
}

// watchCounts repeats each read on a connection of its own, so that one that waits does not hide the replies of the others.
func watchCounts(t *testing.T, watchers *sync.WaitGroup, node *servertest.Server, jobs int) {
	watch := func(request, want string, do func() string) {
		watchers.Go(func() {
			for good, began := 0, time.Now(); good < 30; time.Sleep(50 * time.Millisecond) {
				reply := do()
				refuses := strings.HasPrefix(reply, "-") || strings.Contains(reply, "incomplete")
				if strings.Contains(reply, want) {
					good++
				} else if !refuses || time.Since(began) > time.Minute {
					t.Errorf("%s after %v: %.150q", request, time.Since(began), reply)
					return
				}
			}
		})
	}
	ready := fmt.Sprintf("ready: %d\ncurrent-jobs-reserved: 0\ncurrent-jobs-delayed: 0\ncurrent-jobs-buried: 0\n", jobs)
	for request, want := range map[string]string{"stats-tube default": ready, "stats": ready, "peek-ready": "FOUND "} {
		c := dialTubes(t, node)
		watch(request, want, func() string { return c.do(request) })
	}
	count := fmt.Sprintf(":%d\r\n", jobs)
	for command, want := range map[string]string{
		"QLEN default": count, "LLEN default": count, "QSTAT default": "len\r\n" + count, "QPEEK default 99": fmt.Sprintf("*%d\r\n", jobs),
	} {
		c := node.Dial(t)
		watch(command, want, func() string { return c.Do(strings.Fields(command)...) })
	}
}
