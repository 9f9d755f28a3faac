package linear

import (
	"bufio"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/tests/servertest"
)

var (
	runs = flag.Int("linear.runs", 1, "number of histories for each setup")
	seed = flag.Uint64("linear.seed", 1, "seed of the first history")
	addr = flag.String("linear.addr", "", "address of a running server to check instead")
)

func TestMain(m *testing.M) { servertest.Main(m) }

const (
	clients = 5
	calls   = 300 // of each client in a history
)

// names are in different shards.
var names = []string{"a", "b", "c"}

func TestListsAreLinearizable(t *testing.T) { checkSetups(t, *runs) }

// checkSetups checks so many histories on each kind of broker.
func checkSetups(t *testing.T, runs int) {
	if *addr != "" {
		check(t, runs, *addr)
		return
	}
	t.Run("memory", func(t *testing.T) { check(t, runs, servertest.Exec(t, "--procs", "4").Addr) })
	t.Run("log", func(t *testing.T) {
		check(t, runs, servertest.Exec(t, "--procs", "4", "--appendonly", "yes", "--appendfsync", "no", "--aof-segment-size", "1mb").Addr)
	})
	t.Run("one node of three", func(t *testing.T) {
		var addrs []string
		for range 3 {
			addrs = append(addrs, servertest.Exec(t, "--procs", "4").Addr)
		}
		servertest.JoinAt(t, addrs...)
		check(t, runs, addrs[0])
	})
}

func check(t *testing.T, runs int, addr string) {
	var conns []*servertest.Client
	for range clients {
		conns = append(conns, servertest.Dial(t, addr))
	}
	for run := range uint64(runs) {
		conns[0].Do(append([]string{"DEL"}, names...)...)
		histories, errs, began := make([][]porcupine.Operation, clients), make([]error, clients), time.Now()
		var wg sync.WaitGroup
		for i, c := range conns {
			w := &workload{rng: rand.New(rand.NewPCG(*seed+run, uint64(i))), client: i}
			wg.Go(func() { histories[i], errs[i] = w.run(c, began) })
		}
		wg.Wait()
		require.Equal(t, make([]error, clients), errs)
		result := porcupine.CheckOperationsTimeout(model, slices.Concat(histories...), time.Minute)
		require.Equal(t, porcupine.Ok, result, "seed %d", *seed+run)
	}
}

// call is one command, or the commands between MULTI and EXEC.
type call struct {
	commands [][]string
	multi    bool
}

var model = porcupine.Model{
	Init:  func() any { return lists{} },
	Equal: func(a, b any) bool { return a.(lists).equal(b.(lists)) },
	Step: func(state, input, output any) (bool, any) {
		next, in, replies := maps.Clone(state.(lists)), input.(call), output.([]any)
		for i, c := range in.commands {
			if !in.multi {
				c = servedFrom(c, replies[i])
			}
			if !reflect.DeepEqual(next.execute(c), replies[i]) {
				return false, nil
			}
		}
		return true, next
	},
}

// servedFrom returns a blocking pop that names only the list which has served it. If an EXEC fills several of its lists,
// Redis serves it from the one that was filled first, not from the one that it has named first.
func servedFrom(c []string, reply any) []string {
	named, ok := reply.([]any)
	if !ok || c[0][0] != 'B' {
		return c
	}
	c = slices.Clone(c)
	for i, word := range c {
		if slices.Contains(names, word) {
			c[i] = named[0].(string)
		}
	}
	return c
}

// workload makes the calls of a client.
type workload struct {
	rng    *rand.Rand
	client int
	pushed int
}

func (w *workload) run(c *servertest.Client, began time.Time) (history []porcupine.Operation, err error) {
	if err := c.Conn.SetDeadline(time.Now().Add(time.Minute)); err != nil {
		return nil, err
	}
	r := bufio.NewReader(c.Conn)
	for range calls {
		in := w.call()
		sent := in.commands
		if in.multi {
			sent = slices.Concat([][]string{{"MULTI"}}, sent, [][]string{{"EXEC"}})
		}
		var request []byte
		for _, command := range sent {
			request = resp.AppendCommand(request, command...)
		}
		op := porcupine.Operation{ClientId: w.client, Input: in, Call: int64(time.Since(began))}
		if _, err := c.Conn.Write(request); err != nil {
			return nil, err
		}
		var reply any
		for range sent {
			if reply, err = resp.ReadReply(r, resp.DefaultReplyLimits()); err != nil {
				return nil, err
			}
		}
		op.Return, op.Output = int64(time.Since(began)), in.replies(resp.Plain(reply))
		history = append(history, op)
	}
	return history, nil
}

// replies returns the reply to each command, in the form of the model.
func (c call) replies(last any) []any {
	replies, ok := last.([]any)
	if !c.multi || !ok {
		replies = slices.Repeat([]any{last}, len(c.commands))
	}
	for i, command := range c.commands {
		if keys, ok := replies[i].([]any); ok && command[0] == "KEYS" {
			slices.SortFunc(keys, func(a, b any) int { return strings.Compare(a.(string), b.(string)) })
		}
	}
	return replies
}

func (w *workload) call() call {
	in := call{commands: [][]string{w.command()}, multi: w.rng.IntN(3) == 0}
	for i := w.rng.IntN(8); in.multi && i > 0; i-- {
		in.commands = append(in.commands, w.command())
	}
	return in
}

func (w *workload) of(words ...string) string { return words[w.rng.IntN(len(words))] }

// elements returns a few new elements, or seldom more than a broker handles in one step. Each is unique, except "x".
func (w *workload) elements() (out []string) {
	n := 1 + w.rng.IntN(3)
	if w.rng.IntN(25) == 0 {
		n = 300
	}
	for range n {
		w.pushed++
		out = append(out, w.of("x", fmt.Sprint(w.client, "-", w.pushed)))
	}
	return out
}

func (w *workload) command() []string {
	order := w.rng.Perm(len(names))
	list, other := names[order[0]], names[order[1]]
	side := func() string { return w.of("LEFT", "RIGHT") }
	count := w.of("1", "2", "5", "400")
	const timeout = "0.002"
	switch w.rng.IntN(22) {
	case 0, 1, 2, 3, 4:
		return append([]string{w.of("LPUSH", "RPUSH", "LPUSH", "RPUSH", "LPUSHX", "RPUSHX"), list}, w.elements()...)
	case 5:
		return []string{w.of("LPOP", "RPOP"), list}
	case 6:
		return []string{w.of("LPOP", "RPOP"), list, count}
	case 7:
		return []string{w.of("BLPOP", "BRPOP"), list, other, timeout}
	case 8:
		return []string{"LMPOP", "2", list, other, side(), "COUNT", count}
	case 9:
		return []string{"BLMPOP", timeout, "2", list, other, side(), "COUNT", count}
	case 10:
		return []string{"LMOVE", list, w.of(list, other), side(), side()}
	case 11:
		return []string{"BLMOVE", list, w.of(list, other), side(), side(), timeout}
	case 12:
		return [][]string{{"RPOPLPUSH", list, other}, {"BRPOPLPUSH", list, other, timeout}}[w.rng.IntN(2)]
	case 13:
		return []string{"LREM", list, w.of("0", "1", "-2"), "x"}
	case 14:
		return []string{"LTRIM", list, w.of("0", "1", "-3"), w.of("-1", "-2", "3")}
	case 15:
		return []string{w.of("DEL", "UNLINK", "EXISTS", "EXISTS"), list, other}
	case 16:
		return []string{w.of("LLEN", "TYPE", "ECHO"), list}
	case 17:
		return []string{"LINDEX", list, strconv.Itoa(w.rng.IntN(3) - 1)}
	case 18:
		return []string{"LPOS", list, "x", "RANK", "-1", "COUNT", "0"}
	case 19:
		return [][]string{{"DBSIZE"}, {"KEYS", "*"}}[w.rng.IntN(2)]
	}
	return []string{"LRANGE", list, "0", "-1"}
}
