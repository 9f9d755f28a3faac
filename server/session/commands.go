package session

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/disqo/disqo/server/arg"
	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/server/node/shards"
	"github.com/disqo/disqo/server/resp"
	"github.com/disqo/disqo/server/route"
)

// Command is a command of the catalog with its function and its statistics.
type Command struct {
	route.Traits
	Run func(s *Session, args [][]byte)
	// Selects returns the lists that a command with route.ReadsAllLists needs from other nodes.
	Selects func(s *Session, args [][]byte) shards.Selection
	// Gets returns the options of GETJOB. It is nil for other commands.
	Gets func(args [][]byte, cfg *config.Config) (GetJob, error)
	// Members returns those that a command with route.AddsMembers names.
	Members func(args [][]byte) [][]byte
	// Timeout returns for how many milliseconds it waits at most; 0: no limit. It is nil if the command takes no timeout.
	Timeout func(args [][]byte, cfg *config.Config) (int64, error)
	// Repeatable says that it may run again if the leader has failed before its reply, although it changes something.
	Repeatable bool
	// OtherPort says that it belongs to another port, and is in this table only to say so.
	OtherPort bool
	// ActsAs is the name of the command whose right it needs: its own, unless it belongs to another protocol; see Translate.
	ActsAs string
	// Barrier says that later commands wait for its reply, even if it is forwarded.
	Barrier bool

	Took broker.Histogram // empty unless Commands.Timed

	// Each session counts in one of these. With a single counter, processors would wait for each other's caches.
	counts [countStripes]struct {
		_            [96]byte
		calls, nanos broker.Counter
	}
}

const countStripes = 16

// Recent returns how often the command was executed since the last Reset, and the total time.
func (c *Command) Recent() (calls int64, took time.Duration) {
	for i := range c.counts {
		calls += c.counts[i].calls.Recent()
		took += time.Duration(c.counts[i].nanos.Recent())
	}
	return calls, took
}

// WasCalled reports whether the command was ever executed.
func (c *Command) WasCalled() bool {
	for i := range c.counts {
		if c.counts[i].calls.Total() > 0 {
			return true
		}
	}
	return false
}

func (c *Command) count(stripe uint32, took time.Duration, timed bool) {
	c.counts[stripe].calls.Add(1)
	c.counts[stripe].nanos.Add(int64(took))
	if timed {
		c.Took.Add(took)
	}
}

// validArgCount reports whether the command has the right number of arguments.
func (c *Command) validArgCount(args [][]byte) bool {
	n := len(args)
	if c.Arity <= 0 {
		return n >= -c.Arity
	}
	if n == c.Arity+2 && c.Flags&catalog.TakesBoth != 0 {
		fullFirst := arg.Is(args[n-2], "FULL") && arg.Is(args[n-1], "CLUSTER")
		clusterFirst := arg.Is(args[n-2], "CLUSTER") && arg.Is(args[n-1], "FULL")
		return fullFirst || clusterFirst
	}
	if n != c.Arity+1 {
		return n == c.Arity
	}
	full := c.Flags&catalog.TakesFull != 0 && arg.Is(args[n-1], "FULL")
	cluster := c.Flags&catalog.TakesCluster != 0 && arg.Is(args[n-1], "CLUSTER")
	result := c.Flags&catalog.TakesResult != 0 && arg.Is(args[n-1], "WITHRESULT")
	return full || cluster || result
}

// argCountError returns the error for a wrong number of arguments.
func (c *Command) argCountError(args [][]byte) string {
	text := fault.Reply("ERR wrong number of arguments for '" + c.Name + "' command")
	if c.Flags&(catalog.TakesFull|catalog.TakesCluster|catalog.TakesResult) != 0 && len(args) == c.Arity+1 {
		text = arg.UsageError(text, strings.ToUpper(c.Name), args, c.Arity)
	}
	return string(text)
}

// Commands is the set of commands of a broker. rename-command may have changed their names.
type Commands struct {
	Timed bool            // record histograms; set it before the first command
	Parts map[string]Part // by the name that nodes use; set it before the first command

	sessions atomic.Uint32 // how many have begun

	loggedMu sync.Mutex
	logged   []string // the names of the unsupported commands that are in the log

	all      []*Command          // in the order of the catalog
	byName   map[string]*Command // by the name that clients use
	original map[string]*Command // by the name in the catalog
	public   []string            // names that errors may suggest; names from rename-command may be secret
	hidden   []string            // see Hidden

	publishName string   // what clients call PUBLISH; "" if it is disabled
	reasonNames []string // and the commands that take a reason
}

// longestName is the maximum length of a command name, in bytes.
const longestName = 64

// NewCommands returns the commands of the catalog, renamed by rename-command. run has the function of each command, by
// name. Its values belong to the result afterwards.
func NewCommands(run map[string]*Command, renames []config.Rename) (*Commands, error) {
	c := &Commands{byName: map[string]*Command{}}
	original := map[string]*Command{}
	c.original = original
	for i := range catalog.Commands {
		row := &catalog.Commands[i]
		cmd := run[row.Name]
		if cmd == nil {
			return nil, fmt.Errorf("command %s is in the catalog, but does nothing", row.Name)
		}
		cmd.Traits, cmd.ActsAs = cmd.For(row), row.Name
		c.all = append(c.all, cmd)
		original[row.Name], c.byName[row.Name] = cmd, cmd
	}
	for _, r := range renames {
		if original[strings.ToLower(r.From)] == nil {
			return nil, fmt.Errorf("rename-command %s: there is no such command", r.From)
		}
		delete(c.byName, strings.ToLower(r.From))
	}
	for _, r := range renames {
		to := strings.ToLower(r.To)
		switch {
		case to == "":
			continue
		case len(to) > longestName:
			return nil, fmt.Errorf("rename-command %s: the new name is longer than %d bytes", r.From, longestName)
		case c.byName[to] != nil && !c.yields(to):
			return nil, fmt.Errorf("rename-command %s <hidden>: there is another command of that name", r.From)
		}
		if c.byName[to] != nil {
			c.hidden = append(c.hidden, to)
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
		switch cmd.Name {
		case "publish":
			c.publishName = name
		case "nack", "bury", "ackjob":
			c.reasonNames = append(c.reasonNames, name)
		}
	}
	return c, nil
}

// AddTranslated adds a command for sessions of another protocol. Clients of RESP cannot call it. Call it before the first command.
func (c *Commands) AddTranslated(cmd *Command) { c.all, c.original[cmd.Name] = append(c.all, cmd), cmd }

// yields reports whether rename-command may give the name of this command to another one.
func (c *Commands) yields(name string) bool {
	return c.byName[name] == c.original[name] && catalog.IsRecent(name)
}

// Hidden returns the commands whose names rename-command has given to others.
func (c *Commands) Hidden() []string { return c.hidden }

// All returns all commands, in the order of the catalog.
func (c *Commands) All() []*Command { return c.all }

// Offered returns the commands that clients can call. It leaves out those that rename-command has removed.
func (c *Commands) Offered() (list []*Command) {
	named := make(map[*Command]bool, len(c.byName))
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
func (c *Commands) Calls() (n int64) {
	for _, cmd := range c.all {
		calls, _ := cmd.Recent()
		n += calls
	}
	return n
}

// Reset sets the statistics for INFO to zero.
func (c *Commands) Reset() {
	for _, cmd := range c.all {
		for i := range cmd.counts {
			cmd.counts[i].calls.Reset()
			cmd.counts[i].nanos.Reset()
		}
	}
}

// Find returns the command with the given name, or nil. Upper and lower case are the same.
func (c *Commands) Find(name []byte) *Command {
	var buf [longestName]byte
	if len(name) > len(buf) {
		return nil
	}
	for i, b := range name {
		if 'A' <= b && b <= 'Z' {
			b |= 0x20
		}
		buf[i] = b
	}
	return c.byName[string(buf[:len(name)])]
}

// unknown returns the error for an unknown command. If it is one of Redis, the error says what to use instead.
// Otherwise it suggests a command with a similar name.
func (c *Commands) unknown(name []byte) string {
	text := fault.Reply("ERR unknown command '" + resp.Echo(name) + "'")
	if instead := catalog.InsteadOf(string(name)); instead != "" {
		return string(text) + ": " + instead + "; see docs/lists.md"
	}
	similar := arg.Lower(name[:min(len(name), longestName)]) + "job" // ADD, GET, ACK
	if !slices.Contains(c.public, similar) {
		similar = config.Nearest(string(name), c.public)
	}
	if similar != "" {
		text = fault.WithAdvice(text, name, "did you mean '"+strings.ToUpper(similar)+"'?")
	}
	return string(text)
}
