//go:build integration

package redis

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// program makes random commands.
type program struct {
	seed   uint64
	rng    *rand.Rand
	began  time.Time
	done   [][]string
	sentTo []string // the node of each command that was sent
	multi  bool
}

func newProgram(seed uint64) *program {
	return &program{seed: seed, rng: rand.New(rand.NewPCG(seed, 0)), began: time.Now()}
}

func (p *program) add(words ...string) { p.done = append(p.done, words) }

func (p *program) listing(last int) string {
	var b strings.Builder
	for i := max(0, last-60); i <= last; i++ {
		fmt.Fprintf(&b, "%s %q\n", p.sentTo[i], p.done[i])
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

// next adds a command, or a few that belong together.
func (p *program) next() {
	switch n := p.rng.IntN(100); {
	case n < int(p.seed%3)*30: // a third of the programs use only lists
		p.setCommand()
	case n < 70:
		p.listCommand()
	case n < 90:
		p.keyCommand()
	case n < 93:
		p.add(append([]string{"WATCH"}, p.some(lists)...)...)
	case n < 94:
		p.add("UNWATCH")
	case p.multi: // the others cannot be in a transaction
	case n < 95:
		p.add("HELLO", p.of([]string{"2", "3"}))
	default:
		p.transaction()
	}
}

func (p *program) listCommand() {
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
		p.popMany("LMPOP", sides)
	case n < 86:
		p.add("LINSERT", list, p.of([]string{"BEFORE", "AFTER", "before", "After"}), p.of(elements), p.of(elements))
	case n < 92:
		p.add("LSET", list, p.number(), p.of(elements))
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

func (p *program) popMany(name string, sides []string) {
	names := p.some(lists)
	count := strconv.Itoa(len(names))
	if p.rng.IntN(20) == 0 {
		count = p.number()
	}
	words := append([]string{name, count}, names...)
	if p.rng.IntN(4) == 0 {
		words = append([]string{"B" + name, "0.001", count}, names...)
	}
	words = append(words, p.of(sides))
	for range p.rng.IntN(2) {
		words = append(words, "COUNT", p.number())
	}
	p.add(words...)
}

// keyCommand adds a command that Redis has for keys of all types.
func (p *program) keyCommand() {
	list := p.of(lists)
	switch n := p.rng.IntN(100); {
	case n < 10:
		p.add(append([]string{p.of([]string{"DEL", "UNLINK", "EXISTS"})}, p.some(lists)...)...)
	case n < 15:
		p.add("TYPE", list)
	case n < 25 && !p.multi: // its order differs
		if pattern := p.of([]string{"*", "a*", "?", "mail", "[ab]", "[^a]", "m[a-c]*l", "\\a"}); p.rng.IntN(2) == 0 {
			p.add("KEYS", pattern)
		} else {
			p.add("SCAN", "0", "COUNT", "1000", "MATCH", pattern, "TYPE", p.of([]string{"list", "LIST", "zset", "hash"}))
		}
	case n < 30:
		p.add("DBSIZE")
	case n < 40:
		p.add("SELECT", p.of([]string{"0", "1", "2", "0", "0", "16", "x", "-1"}))
	case n < 42:
		p.add(strings.Fields(p.of([]string{"FLUSHDB", "FLUSHDB SYNC", "FLUSHDB async", "FLUSHALL", "FLUSHALL ASYNC"}))...)
	case n < 55:
		p.add(p.of([]string{"RENAME", "RENAMENX"}), list, p.of(lists))
	case n < 77:
		p.expire(list)
	case n < 82:
		p.add("PERSIST", list)
	case n < 91 && !p.multi: // its reply must be rounded
		p.add(p.of([]string{"TTL", "PTTL"}), list)
	default:
		p.add(p.of([]string{"EXPIRETIME", "PEXPIRETIME"}), list)
	}
}

// expire sets an expiry time that is over, or hours away. So no reply depends on how fast the test runs.
func (p *program) expire(list string) {
	left := time.Duration(2*p.rng.IntN(8)-2) * time.Hour
	at := p.began.Add(left + time.Hour) // never close to a relative time, so GT and LT have a clear answer
	conditions := strings.Fields(p.of([]string{"", "", "", "", "NX", "XX", "GT", "LT", "xx gt", "LT XX"}))
	add := func(name string, n int64) {
		p.add(append([]string{name, list, strconv.FormatInt(n, 10)}, conditions...)...)
	}
	switch p.rng.IntN(4) {
	case 0:
		add("EXPIREAT", at.Unix())
		return
	case 1:
		add("PEXPIREAT", at.UnixMilli())
		return
	case 2:
		add("EXPIRE", int64(left.Seconds()))
	default:
		add("PEXPIRE", left.Milliseconds())
	}
	if !p.multi {
		p.add("TTL", list)
	}
	// Each server has added its own clock. Give both the same time again.
	p.add("PEXPIREAT", list, strconv.FormatInt(at.UnixMilli(), 10), "XX")
}

// transaction adds a whole transaction. Its connection may have watched lists for long, while other nodes changed them.
func (p *program) transaction() {
	p.add("MULTI")
	p.multi = true
	for range p.rng.IntN(12) {
		p.next()
	}
	p.multi = false
	p.add(p.of([]string{"EXEC", "EXEC", "EXEC", "EXEC", "EXEC", "DISCARD"}))
}
