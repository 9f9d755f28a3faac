package conn

import (
	"bytes"
	"errors"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/session/output"
)

// errEvicted ends the output of a client that holds the most when all clients hold too much.
var errEvicted = errors.New("the clients hold more than maxmemory-clients")

// openAccount begins to count the memory of the client.
func (c *Conn) openAccount() {
	c.Client.Memory = c.b.ClientMemory.Open(false, func() {
		c.Client.Killed.Store(true)
		go c.Client.Kill() // closing a socket may wait for its reader, which may be the caller
	})
	c.out.memory = c.Client.Memory
}

// Discard frees a connection that will not be served.
func (c *Conn) Discard() { c.closeAccount() }

func (c *Conn) closeAccount() {
	c.Client.Memory.Close(func() []any {
		return []any{"client", c.Client.Addr, "id", c.Client.ID, "name", c.Client.ShownName(), "user", c.Client.UserName()}
	})
}

// countMemory brings the account of the client up to date.
func (c *Conn) countMemory() {
	c.Client.Memory.Set(broker.PartInput, max(c.dec.Memory(), c.reserved)+c.stalk.Memory())
	c.s.CountMemory()
}

// reserveInput is called before each read. If the buffer must grow for a large command, it reserves the memory. It waits
// for it only once for each command: if commands waited half-way, they could wait for each other.
func (c *Conn) reserveInput() {
	demand := c.dec.Demand()
	switch {
	case demand <= c.reserved:
		return
	case c.reserved > 0 || c.s.MustWait(): // a client that waits for a job must get it at once
		c.Client.Memory.Set(broker.PartInput, demand)
	default:
		if !c.Client.Memory.AwaitInput(demand) {
			c.Client.Memory.Set(broker.PartInput, demand) // this evicts the client, as a half-read command cannot be refused
		}
		if !c.commandStart.IsZero() {
			c.commandStart = time.Now() // the client is not to blame for the wait
		}
	}
	c.reserved = demand
}

// execute executes a command of size bytes. If clients hold much, a command that may need more first waits for memory.
func (c *Conn) execute(args [][]byte, size int) {
	a := c.Client.Memory
	switch {
	case !a.Crowded():
		c.s.Execute(args)
		return
	case c.s.Amplifies(args) && size <= output.BusyBytes: // a larger command has waited for its input
		args = c.freeBeforeWait(args)
		defer a.AwaitReply(c.b.Config.Get().MaxJobSize)()
	case a.Total() > 0:
		a.AwaitEvictions()
	}
	if c.s.Closing || c.Client.Killed.Load() {
		c.s.Closing = true
		return
	}
	c.s.BeginBatch(time.Now()) // the wait does not count for the command
	c.s.Execute(args)
	c.countMemory()
}

// freeBeforeWait frees what earlier commands of the batch have left, because clients that hold memory while they wait for more
// could wait for each other. It returns a copy of the arguments, which outlives the input buffer.
func (c *Conn) freeBeforeWait(args [][]byte) [][]byte {
	if c.dec.Size() <= output.BusyBytes && len(c.s.Out.Ready()) <= quietBytes {
		return args
	}
	own := make([][]byte, len(args))
	for i, arg := range args {
		own[i] = bytes.Clone(arg)
	}
	if c.dec.Size() > output.BusyBytes {
		c.dec.Shrink()
	}
	if len(c.s.Out.Ready()) > quietBytes && !c.flush() {
		c.s.Closing = true
	}
	c.countMemory()
	return own
}

// spareBytes returns up to which size the connection keeps an empty buffer between two batches.
func (c *Conn) spareBytes() int {
	if c.b.ClientMemory.Tight() {
		return quietBytes
	}
	return output.BusyBytes
}
