package conn

import "runtime"

// A reply to a client that sleeps costs several times as much as one to a client that is awake, because the kernel must
// wake it. So all ready connections execute their commands first, and then send their replies one after the other: a
// program with many connections is woken once. A waiting consumer gets its job before the producer gets its reply.

// If nobody else ran aloneAfter times in a row, a connection only tries every aloneProbe-th time. With several
// processors, each try wakes another thread.
const (
	aloneAfter = 4
	aloneProbe = 32
)

// letOthersRun is called between executing commands and sending their replies.
func (c *Conn) letOthersRun() {
	if len(c.s.Out.Ready()) == 0 {
		return
	}
	c.alone++
	if c.alone > aloneAfter && c.alone%aloneProbe != 0 {
		return
	}
	before := c.traffic()
	runtime.Gosched()
	if c.traffic() != before {
		c.alone = 0
	}
}

// traffic returns the bytes that all connections have read and written.
func (c *Conn) traffic() int64 { return c.b.Stats.NetInput.Total() + c.b.Stats.NetOutput.Total() }
