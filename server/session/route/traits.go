package route

import (
	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/node/queuequery"
	"github.com/disqo/disqo/store/jobid"
)

// Traits is what routing knows about a command. The table in package command has those of each command.
type Traits struct {
	*catalog.Command
	// Queues returns the part of the arguments that names queues. It is nil if the catalog says where they are.
	Queues func(args [][]byte, cfg *config.Config) ([][]byte, error)
	Lists  ListUse
	// Reads returns what it needs to know about queues that the leader has not gathered. It is nil unless the command only reads.
	Reads func(args [][]byte) []queuequery.Read
	// WholeKeys says that it removes or renames the lists that it names, so it must know whether followers keep other jobs of them.
	WholeKeys bool
	// StaysHere says that it runs at the client's node even if it names a list or its jobs.
	StaysHere bool
	// AsksNodes says that it does so too if it has the option CLUSTER; see CutCluster.
	AsksNodes bool
	// AtOwner says that it runs at the owners of the jobs that it names; see Change in server/session/owners.go.
	AtOwner bool
	// JobNumber returns the number by which a command of beanstalkd names a job. It is nil for all others.
	JobNumber func(args [][]byte) jobid.Number
	// NamesTube says that its first argument is a tube, although it needs none of the jobs that followers have queued.
	NamesTube bool

	IsExec, IsAddJob, IsGetJob, IsWatch bool // set by For
}

// For returns the traits together with the command's row in the catalog.
func (c Traits) For(row *catalog.Command) Traits {
	c.Command = row
	c.IsExec = row.Name == "exec"
	c.IsWatch = row.Name == "watch"
	c.IsAddJob = row.Name == "addjob"
	c.IsGetJob = row.Name == "getjob"
	return c
}

// ListUse says what a command has to do with lists.
type ListUse uint8

// The uses of lists.
const (
	NoLists      ListUse = iota
	UsesLists            // it reads or changes the lists that it names
	PushesToList         // its arguments are a list and new elements
	MovesToList          // its second argument is a list that gets elements of the first
	EditsList            // its first argument is a list, and its last one a new element
	AddsMembers          // its arguments are a sorted set, options, and pairs of a score and a member
	ReadsAllLists
	DeletesAllLists
)

// Adds reports whether a command brings new elements.
func (u ListUse) Adds() bool { return u.Pushes() || u == EditsList }

// Pushes reports whether a command adds elements, and removes only what they replace. With a mark, it is safe to repeat.
func (u ListUse) Pushes() bool { return u == PushesToList || u == AddsMembers }

// QueuesIn returns the part of the arguments that names queues.
func (c *Traits) QueuesIn(args [][]byte, cfg *config.Config) ([][]byte, error) {
	if c.Queues != nil {
		return c.Queues(args, cfg)
	}
	first := c.Keys.First
	last := c.Keys.Last
	if c.Flags&catalog.NamesQueue != 0 {
		first = 1
		last = 1
	}
	if last < 0 {
		last += len(args)
	}
	if first == 0 || last < first {
		return nil, nil
	}
	return args[first : last+1], nil
}

// usesQueues reports whether a command names queues whose jobs it reads or changes.
func (c *Traits) usesQueues() bool {
	followsQueue := c.Flags&catalog.NamesQueue != 0 && !c.StaysHere
	return c.Lists != NoLists || c.IsGetJob || followsQueue
}

// WritesList reports whether it is a list command that changes something.
func (c *Traits) WritesList() bool { return c.Lists != NoLists && c.Flags&catalog.Write != 0 }

// isClusterForm reports whether the command asks all nodes itself.
func (c *Traits) isClusterForm(args [][]byte) bool { return c.AsksNodes && arg.HasCluster(args) }

// changesQueuedJobs reports whether a command for jobs changes those that its queues have already.
func (c *Traits) changesQueuedJobs() bool {
	return c.usesQueues() && c.Flags&catalog.Write != 0 && !c.IsAddJob
}

// Lengths is Traits.Reads for a command whose arguments are queues.
func Lengths(args [][]byte) []queuequery.Read {
	reads := make([]queuequery.Read, len(args)-1)
	for i, name := range args[1:] {
		reads[i].Queue = string(name)
	}
	return reads
}
