// Package table finds commands by name, applies rename-command, checks the number of arguments, and counts calls.
package table

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/resp"
)

// Entry is a pointer to a struct that embeds Stats. The table does not need to know what a command does.
type Entry interface {
	comparable
	stats() *Stats
}

// Table has the commands of a broker. It is safe for concurrent use, except for AddTranslated.
type Table[C Entry] struct {
	sessions atomic.Uint32 // how many have begun

	loggedMu sync.Mutex
	logged   []string // the names of the unsupported commands that are in the log

	all      []C          // in the order of the catalog
	byName   map[string]C // by the name that clients use
	original map[string]C // by the name in the catalog
	public   []string     // names that errors may suggest; names from rename-command may be secret

	publishName string   // what clients call PUBLISH; "" if it is disabled
	reasonNames []string // and the commands that take a reason
}

// LongestName is the maximum length of a command name, in bytes.
const LongestName = 64

// New returns the commands of the catalog, renamed by rename-command. run has the entry of each command, by name.
func New[C Entry](run map[string]C, renames []config.Rename) (*Table[C], error) {
	var none C
	c := &Table[C]{byName: map[string]C{}}
	original := map[string]C{}
	c.original = original
	for i := range catalog.Commands {
		row := &catalog.Commands[i]
		cmd := run[row.Name]
		if cmd == none {
			return nil, fmt.Errorf("command %s is in the catalog, but does nothing", row.Name)
		}
		c.all = append(c.all, cmd)
		original[row.Name] = cmd
		c.byName[row.Name] = cmd
	}
	for _, r := range renames {
		if original[strings.ToLower(r.From)] == none {
			return nil, fmt.Errorf("rename-command %s: there is no such command", r.From)
		}
		delete(c.byName, strings.ToLower(r.From))
	}
	for _, r := range renames {
		to := strings.ToLower(r.To)
		switch {
		case to == "":
			continue
		case len(to) > LongestName:
			return nil, fmt.Errorf("rename-command %s: the new name is longer than %d bytes", r.From, LongestName)
		case c.byName[to] != none:
			return nil, fmt.Errorf("rename-command %s <hidden>: there is another command of that name", r.From)
		}
		c.byName[to] = original[strings.ToLower(r.From)]
	}
	for name, cmd := range original {
		if c.byName[name] == cmd {
			c.public = append(c.public, name)
		}
	}
	slices.Sort(c.public)
	for name, cmd := range c.byName {
		switch cmd {
		case original["publish"]:
			c.publishName = name
		case original["nack"], original["bury"], original["ackjob"]:
			c.reasonNames = append(c.reasonNames, name)
		}
	}
	return c, nil
}

// AddTranslated adds a command for sessions of another protocol. Clients of RESP cannot call it. Call it before the first command.
func (c *Table[C]) AddTranslated(name string, cmd C) {
	c.all = append(c.all, cmd)
	c.original[name] = cmd
}

// All returns all commands, in the order of the catalog.
func (c *Table[C]) All() []C { return c.all }

// Offered returns the commands that clients can call. It leaves out those that rename-command has removed.
func (c *Table[C]) Offered() (list []C) {
	named := make(map[C]bool, len(c.byName))
	for _, cmd := range c.byName {
		named[cmd] = true
	}
	for _, cmd := range c.all {
		if named[cmd] {
			list = append(list, cmd)
		}
	}
	return list
}

// Calls returns how many commands were executed since the last Reset.
func (c *Table[C]) Calls() (n int64) {
	for _, cmd := range c.all {
		calls, _ := cmd.stats().Recent()
		n += calls
	}
	return n
}

// Reset sets the statistics for INFO to zero.
func (c *Table[C]) Reset() {
	for _, cmd := range c.all {
		for i := range cmd.stats().counts {
			cmd.stats().counts[i].calls.Reset()
			cmd.stats().counts[i].nanos.Reset()
		}
	}
}

// Find returns the command with the given name, or nil. Upper and lower case are the same.
func (c *Table[C]) Find(name []byte) (cmd C) {
	var buf [LongestName]byte
	if len(name) > len(buf) {
		return cmd
	}
	for i, b := range name {
		if 'A' <= b && b <= 'Z' {
			b |= 0x20
		}
		buf[i] = b
	}
	return c.byName[string(buf[:len(name)])]
}

// UnknownError returns the error for an unknown command. If it is one of Redis, the error says what to use instead.
// Otherwise it suggests a command with a similar name.
func (c *Table[C]) UnknownError(name []byte) string {
	text := fault.Reply("ERR unknown command '" + resp.Echo(name) + "'")
	if instead := catalog.InsteadOf(string(name)); instead != "" {
		return string(text) + ": " + instead + "; see docs/migrate/redis.md"
	}
	similar := arg.Lower(name[:min(len(name), LongestName)]) + "job" // ADD, GET, ACK
	if !slices.Contains(c.public, similar) {
		similar = config.Nearest(string(name), c.public)
	}
	if similar != "" {
		text = fault.WithAdvice(text, name, "did you mean '"+strings.ToUpper(similar)+"'?")
	}
	return string(text)
}

// NoteLogged reports whether an unsupported command is not in the log yet. There are only as many as the catalog names.
func (c *Table[C]) NoteLogged(name string) (first bool) {
	c.loggedMu.Lock()
	defer c.loggedMu.Unlock()
	first = !slices.Contains(c.logged, name)
	if first {
		c.logged = append(c.logged, name)
	}
	return first
}

// Original returns the command with a name from the catalog or from AddTranslated, or nil. It ignores rename-command.
func (c *Table[C]) Original(name string) C { return c.original[name] }

// PublishName returns what clients call PUBLISH, or "" if it is disabled.
func (c *Table[C]) PublishName() string { return c.publishName }

// ReasonNames returns what clients call the commands that take a reason.
func (c *Table[C]) ReasonNames() []string { return c.reasonNames }

// NextStripe returns the stripe in which a new session counts its calls.
func (c *Table[C]) NextStripe() uint32 { return c.sessions.Add(1) % stripes }
