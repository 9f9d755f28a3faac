package catalog

import (
	"slices"
	"strings"
)

// Flags of a command. COMMAND shows the first nine, by their names in Disque or Redis.
type Flags uint32

// The flags.
const (
	Write         Flags = 1 << iota // changes jobs or queues
	ReadOnly                        //
	DenyOOM                         // refused when memory is full
	Admin                           //
	Random                          //
	Loading                         // allowed while the append-only file is loaded
	SkipMonitor                     //
	Fast                            //
	PubSub                          // about channels
	BeforeAuth                      // allowed before AUTH
	Immediate                       // executed at once within MULTI
	NotInMulti                      // refused within MULTI
	Secret                          // not shown by MONITOR and SLOWLOG, since it may have a password
	Overtakes                       // executed while earlier ADDJOBs wait for their copies
	TakesFull                       // takes a word FULL more than Arity says
	TakesCluster                    // takes a word CLUSTER, BCAST or LOCAL more than Arity says
	TakesBoth                       // takes FULL and CLUSTER together, too
	TakesResult                     // takes a word WITHRESULT more than Arity says
	TakesTexts                      // takes the words PROGRESS and BODY, each with a text, more than Arity says
	NamesQueue                      // its first argument is a queue
	NamesJobs                       // its first arguments are ids of jobs
	NamesChannel                    // its first argument is a channel
	NamesChannels                   // its arguments are channels
	NamesPatterns                   // its arguments are patterns for channels
	Subscribed                      // allowed to RESP2 clients that have subscribed to channels
	AllQueues                       // shows or deletes the jobs of any queue, or grants access to them; needs the rule ~*
)

var flagNames = [...]string{"write", "readonly", "denyoom", "admin", "random", "loading", "skip_monitor", "fast", "pubsub"}

// Names returns the names of the flags that COMMAND shows.
func (f Flags) Names() (names []string) {
	for i, name := range flagNames {
		if f>>i&1 != 0 {
			names = append(names, name)
		}
	}
	return names
}

// Command is all that is known about a command without executing it.
type Command struct {
	Name  string
	Arity int // the number of words with the name; negative: at least so many; 0: any number
	Flags Flags
	Keys  Keys
	ACL   ACL // the right that it needs; the zero value: all rights, so a forgotten one opens nothing
	Sub   []Sub
	Wide  []string // subcommands for which AllQueues holds
	Usage []string // one line for the command, or for each subcommand, if it has options; see UsageOf
}

// NeedsAllQueues reports whether only users who may access all queues may run the command. sub is its subcommand in lower
// case, or "".
func (c *Command) NeedsAllQueues(sub string) bool {
	return c.Flags&AllQueues != 0 || slices.Contains(c.Wide, sub)
}

// HasSubcommands reports whether the first argument is a subcommand.
func (c *Command) HasSubcommands() bool { return len(c.Sub) > 0 || len(c.Usage) > 1 }

// Keys says which arguments are lists, for the commands of Redis that name some: those from First to Last. A negative
// Last counts from the end. The zero value is for commands without lists, and for those that say their number; package
// command finds these.
type Keys struct{ First, Last int }

// ACL is a right.
type ACL struct {
	Category string // one of Categories, or Open
	Place    int    // its place in the rules that ACL LIST shows; 0: after those with a place
}

// Categories are the categories of rights.
var Categories = []string{"produce", "consume", "inspect", "admin", "settings"}

// In reports whether a right belongs to a category. admin includes settings, so that -@admin keeps a user from them.
func (a ACL) In(category string) bool {
	return a.Category == category || a.Category == "settings" && category == "admin"
}

// Open is the category of commands that every user may run.
const Open = "open"

// Sub is a subcommand that needs another right than its command.
type Sub struct {
	Name string
	ACL  ACL
}

// UsageOf returns the usage of a command, or of a command and a subcommand, and the words in it that stand for
// themselves. These are in capital letters, and clients may write them in any case. Other words stand for values.
func UsageOf(name string) (line string, words []string) {
	command, _, _ := strings.Cut(name, " ")
	for _, u := range UsagesOf(command) {
		if u == name || strings.HasPrefix(u, name+" ") {
			line = u
		}
	}
	for _, w := range strings.FieldsFunc(strings.TrimPrefix(line, name), func(r rune) bool { return strings.ContainsRune(" []|", r) }) {
		if w == strings.ToUpper(w) && w != strings.ToLower(w) {
			words = append(words, w)
		}
	}
	return line, words
}

// UsagesOf returns the lines of a command's usage. The name may be in any case.
func UsagesOf(command string) []string {
	i := slices.IndexFunc(Commands, func(c Command) bool { return strings.EqualFold(c.Name, command) })
	if i < 0 {
		return nil
	}
	return Commands[i].Usage
}
