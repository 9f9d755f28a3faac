//go:build integration

package redis

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

var (
	commands = flag.Int("redis.commands", 20_000, "number of commands that TestSameReplies sends")
	seed     = flag.Uint64("redis.seed", 1, "seed of the first program of TestSameReplies")
)

// startRedis starts a redis-server on a unix socket and returns its path.
func startRedis(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "socket")
	runRedis(t, "-s", path, "--port", "0", "--unixsocket", path, "--hz", "500") // Redis ends a wait only at its next tick
	return path
}

// runRedis starts a redis-server with these options, and waits until redis-cli reaches it with the option how and its
// value at.
func runRedis(t *testing.T, how, at string, options ...string) {
	t.Helper()
	cmd := exec.Command(servertest.Need(t, "redis-server"), append(options, "--save", "", "--dir", t.TempDir())...)
	require.NoError(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	servertest.Until(t, "redis-server listens", 10*time.Second, func() bool { return exec.Command("redis-cli", how, at, "ping").Run() == nil })
}

// Random programs get the same replies from both servers. Each program begins with empty lists.
func TestSameReplies(t *testing.T) {
	t.Parallel()
	theirs, ours := startRedis(t), servertest.Start(t).Addr
	const perProgram = 1000
	for i := range uint64(*commands / perProgram) {
		rng := rand.New(rand.NewPCG(*seed+i, 0))
		a, b := servertest.Dial(t, theirs), servertest.Dial(t, ours)
		if rng.IntN(2) == 0 {
			a.Do("HELLO", "3")
			b.Do("HELLO", "3")
		}
		p := &program{rng: rng}
		p.begin()
		for from := 0; from < perProgram; from = len(p.done) {
			var batch bytes.Buffer
			for range 1 + rng.IntN(50) {
				p.next()
			}
			for _, c := range p.done[from:] {
				batch.Write(servertest.Command(c...))
			}
			a.Send(batch.String())
			b.Send(batch.String())
			for k, c := range p.done[from:] {
				want, got := normal(c, a.Raw()), normal(c, b.Raw())
				if want != got {
					same := 0
					for same < min(len(want), len(got)) && want[same] == got[same] {
						same++
					}
					t.Fatalf("seed %d: %q\nboth  %q\nredis %q\ndisqo %q\nafter\n%s", *seed+i, c, want[:same], want[same:], got[same:], p.listing(from+k))
				}
			}
		}
		_, _ = a.Conn.Close(), b.Conn.Close()
	}
}

// intended has the differences from Redis 7.0, and what makes the replies equal.
var intended = []struct {
	why     string
	applies func(command []string) bool
	normal  func(reply string) string
}{
	{
		"KEYS and SCAN list the names in another order",
		func(command []string) bool { return command[0] == "KEYS" || command[0] == "SCAN" },
		func(reply string) string {
			parts := strings.Split(reply, "\r\n")
			slices.Sort(parts)
			return strings.Join(parts, "\r\n")
		},
	},
	{
		"Redis searches from the wrong end if the RANK of LPOS is the smallest integer",
		func(command []string) bool { return command[0] == "LPOS" && slices.Contains(command, smallest) },
		func(string) string { return "" },
	},
	{
		"Redis calls a timeout negative if it is too large",
		func(command []string) bool { return command[0][0] == 'B' && slices.ContainsFunc(command, isHuge) },
		strings.NewReplacer("timeout is negative", "timeout is not a float or out of range").Replace,
	},
}

const smallest = "-9223372036854775808"

func isHuge(word string) bool {
	x, _ := strconv.ParseFloat(word, 64)
	return x > 1e16
}

// normal returns a reply without the intended differences.
func normal(command []string, reply string) string {
	for _, d := range intended {
		if d.applies(command) {
			reply = d.normal(reply)
		}
	}
	return reply
}

// program makes random commands.
type program struct {
	rng   *rand.Rand
	done  [][]string
	multi bool
}

func (p *program) add(words ...string) { p.done = append(p.done, words) }

func (p *program) listing(last int) string {
	var b strings.Builder
	for _, c := range p.done[max(0, last-40) : last+1] {
		fmt.Fprintf(&b, "%q\n", c)
	}
	return b.String()
}

var (
	lists    = []string{"a", "b", "c", "mail"}
	elements = []string{"", "x", "y", "z", "a longer element", "1", "\r\n"}
	numbers  = []string{"0", "1", "2", "3", "-1", "-2", "-3", "5", "100", "-100"}
	wrong    = []string{"", "x", "01", "+1", " 1", "1.5", "9223372036854775808", "-9223372036854775809", "9223372036854775807", smallest}
	sides    = []string{"LEFT", "RIGHT", "left", "Right"}
)

func (p *program) of(list []string) string { return list[p.rng.IntN(len(list))] }

// number returns a number, which is seldom a wrong one.
func (p *program) number() string {
	if p.rng.IntN(20) == 0 {
		if w := p.of(wrong); w != smallest || !p.multi { // EXEC shows a difference in a longer reply
			return w
		}
	}
	return p.of(numbers)
}

// some returns a few words of a list.
func (p *program) some(list []string) (out []string) {
	for range 1 + p.rng.IntN(3) {
		out = append(out, p.of(list))
	}
	return out
}

func (p *program) begin() {
	for db := range 3 {
		p.add("SELECT", strconv.Itoa(db))
		p.add(append([]string{"DEL"}, lists...)...)
	}
}

// next adds a command.
func (p *program) next() {
	list := p.of(lists)
	switch n := p.rng.IntN(100); {
	case n < 28:
		p.add(append([]string{p.of([]string{"LPUSH", "RPUSH", "LPUSH", "RPUSH", "LPUSHX", "RPUSHX"}), list}, p.some(elements)...)...)
	case n < 42:
		if words := []string{p.of([]string{"LPOP", "RPOP"}), list}; p.rng.IntN(3) > 0 {
			p.add(words...)
		} else {
			p.add(append(words, p.number())...)
		}
	case n < 50:
		p.add("LRANGE", list, p.number(), p.number())
	case n < 53:
		p.add("LLEN", list)
	case n < 56:
		p.add("LINDEX", list, p.number())
	case n < 60:
		words := []string{"LPOS", list, p.of(elements)}
		for range p.rng.IntN(3) {
			words = append(words, p.of([]string{"RANK", "COUNT", "MAXLEN", "rank"}), p.number())
		}
		p.add(words...)
	case n < 64:
		p.add("LREM", list, p.number(), p.of(elements))
	case n < 66:
		p.add("LTRIM", list, p.number(), p.number())
	case n < 72:
		p.add("LMOVE", list, p.of(lists), p.of(sides), p.of(sides))
	case n < 75:
		p.add("RPOPLPUSH", list, p.of(lists))
	case n < 78:
		p.popMany()
	case n < 80:
		p.add(append([]string{p.of([]string{"DEL", "UNLINK", "EXISTS"})}, p.some(lists)...)...)
	case n < 82:
		p.add("TYPE", list)
	case n < 84 && !p.multi: // its order differs
		if pattern := p.of([]string{"*", "a*", "?", "mail", "[ab]", "[^a]", "m[a-c]*l", "\\a"}); p.rng.IntN(2) == 0 {
			p.add("KEYS", pattern)
		} else {
			p.add("SCAN", "0", "COUNT", "1000", "MATCH", pattern, "TYPE", p.of([]string{"list", "list", "hash"}))
		}
	case n < 85:
		p.add("DBSIZE")
	case n < 88:
		p.add("SELECT", p.of([]string{"0", "1", "2", "0", "16", "x", "-1"}))
	case n < 91:
		p.transaction()
	case n < 93:
		p.add([]string{"LPUSH", "LPOP", "LMOVE", "LRANGE", "BLPOP", "LMPOP"}[p.rng.IntN(6)], list)
	case n < 96:
		p.add(p.of([]string{"BLPOP", "BRPOP"}), list, p.of(lists), p.of([]string{"0.001", "-1", "x", "0.001"}))
	case n < 98:
		p.add("BLMOVE", list, p.of(lists), p.of(sides), p.of(sides), "0.001")
	default:
		p.add("BRPOPLPUSH", list, p.of(lists), "0.001")
	}
}

func (p *program) popMany() {
	names := p.some(lists)
	count := strconv.Itoa(len(names))
	if p.rng.IntN(20) == 0 {
		count = p.number()
	}
	words := append([]string{"LMPOP", count}, names...)
	if p.rng.IntN(4) == 0 {
		words = append([]string{"BLMPOP", "0.001", count}, names...)
	}
	words = append(words, p.of(sides))
	for range p.rng.IntN(2) {
		words = append(words, "COUNT", p.number())
	}
	p.add(words...)
}

func (p *program) transaction() {
	if p.multi {
		p.add(p.of([]string{"EXEC", "EXEC", "EXEC", "DISCARD"}))
	} else {
		p.add("MULTI")
	}
	p.multi = !p.multi
}

// odd has arguments that are wrong in one place and right in another.
var odd = slices.Concat(lists, numbers, sides, []string{
	"", "x", "01", "+1", "-0", " 1", "1 ", "1.5", "1e2", "0x10", "1_0", "inf", "-inf", "nan", "-0.0001", "1e400", "1e18", "2147483648",
	"9223372036854775807", "9223372036854775808", "18446744073709551615", "18446744073709551616", "COUNT", "RANK", "MAXLEN", "MATCH", "TYPE",
})

// usual has a valid form of each list command.
var usual = []string{
	"LPUSH a x", "RPUSH b x y", "LPUSHX c x", "RPUSHX a x", "LPOP a", "RPOP b 1", "BLPOP a b 1", "BRPOP c 1", "LMPOP 2 a b LEFT COUNT 1",
	"BLMPOP 1 1 a RIGHT", "LMOVE a b LEFT RIGHT", "BLMOVE b a LEFT LEFT 1", "RPOPLPUSH a c", "BRPOPLPUSH c a 1", "LLEN a", "LRANGE a 0 -1",
	"LINDEX b 0", "LPOS a x RANK 1 COUNT 0", "LREM a 1 x", "LTRIM b 0 5", "DEL c", "UNLINK c", "EXISTS a", "TYPE a", "KEYS a", "DBSIZE",
	"SCAN 0 MATCH none COUNT 1000", "SELECT 0",
}

// Commands with changed, missing and extra arguments get the same replies from both servers. They run in a transaction,
// where nothing blocks.
func TestSameErrors(t *testing.T) {
	t.Parallel()
	a, b := servertest.Dial(t, startRedis(t)), servertest.Start(t).Dial(t)
	p := &program{rng: rand.New(rand.NewPCG(*seed, 1))}
	for range *commands / 4 {
		words := strings.Fields(p.of(usual))
		for range p.rng.IntN(3) {
			at := 1 + p.rng.IntN(len(words))
			words = slices.Replace(words, at, min(len(words), at+p.rng.IntN(2)), []string{p.of(odd)}[p.rng.IntN(4)/3:]...)
		}
		var replies [2]string
		for i, c := range []*servertest.Client{a, b} {
			c.Send("MULTI\r\n" + string(servertest.Command(words...)) + "EXEC\r\n")
			replies[i] = c.Raw() + c.Raw() + c.Raw()
			if words[0] == "SCAN" && !strings.Contains(replies[i], "-ERR") {
				replies[i] = "a cursor, which has its own meaning in each server"
			}
		}
		require.Equal(t, normal(words, replies[0]), normal(words, replies[1]), "%q", words)
	}
}

// Clients that wait are served in the same order and with the same elements, before the next command of the producer.
func TestSameWaiters(t *testing.T) {
	t.Parallel()
	addrs := []string{startRedis(t), servertest.Start(t).Addr}
	for _, c := range []struct{ waiters, commands string }{
		{"BLPOP q 0", "MULTI; LPUSH q a; DEL q; LPUSH q b; EXEC"},
		{"BLPOP q 0; BRPOP q 0", "MULTI; LPUSH q a; LPUSH q b; LPUSH q c; LLEN q; EXEC"},
		{"BLPOP q r 0", "MULTI; RPUSH r a; RPUSH q b; EXEC"},
		{"BLMPOP 0 2 q r LEFT COUNT 3; BLMPOP 0 1 q RIGHT COUNT 100", "RPUSH q a b c d e; LLEN q"},
		{"BLMOVE q r LEFT LEFT 0; BLPOP q 0", "RPUSH q a b c; LRANGE r 0 -1; LRANGE q 0 -1"},
		{"BRPOPLPUSH q r 0; BRPOPLPUSH r s 0; BLPOP s 0", "RPUSH q a; EXISTS q r s"},
		{"BRPOPLPUSH q r 0; BRPOPLPUSH r q 0", "RPUSH q a; LLEN q"},
		{"BRPOPLPUSH q q 0; BRPOPLPUSH q q 0", "RPUSH q a b; LRANGE q 0 -1"},
		{"BRPOPLPUSH q r 0", "MULTI; RPUSH q a; LLEN r; RPUSH q b; EXEC; LRANGE r 0 -1"},
		{"BLPOP r 0", "RPUSH q a b; MULTI; LMOVE q r LEFT LEFT; LMOVE q r LEFT LEFT; EXEC"},
	} {
		var replies [2][]string
		for i, addr := range addrs {
			producer := servertest.Dial(t, addr)
			producer.Do("DEL", "q", "r", "s")
			var waiting []*servertest.Client
			for command := range strings.SplitSeq(c.waiters, "; ") {
				waiting = append(waiting, servertest.Dial(t, addr))
				waiting[len(waiting)-1].Send(command + "\r\n")
				servertest.Until(t, "it waits", time.Minute, func() bool { return producer.Info("clients", "blocked_clients") == strconv.Itoa(len(waiting)) })
			}
			commands := strings.Split(c.commands+"; LRANGE q 0 -1; LRANGE r 0 -1", "; ")
			replies[i] = servertest.Each(producer, commands, strings.Fields)
			for _, w := range waiting {
				replies[i] = append(replies[i], w.Raw())
			}
		}
		require.Equal(t, replies[0], replies[1], "%+v", c)
	}
}
