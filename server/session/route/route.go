package route

import (
	"slices"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/jobkind"
)

// Route says where a command runs. Up to NeedsLeader, a higher one depends more on the leader.
type Route uint8

// The routes.
const (
	Local         Route = iota // at the client's node
	AsksNodes                  // at the client's node, which is a follower: it queries queues that seem to be no lists
	PrefersLeader              // at the leader, or here if there is none: it is about the jobs of a list or of a queue with limits, or this node is full
	NeedsLeader                // at the leader; it waits for one
	Undecided                  // the node waits for a vote, or has just started and may not have the settings of queues yet
)

// View is what routing may look at.
type View struct {
	Leader  Leader
	Queries Queries
	Client  Client
	Config  *config.Config
}

// Leader is what a node knows about the leader and its queues.
type Leader interface {
	Leads() bool
	HasLists() bool
	HasFetched() bool
	StandsIn() bool
	IsPausedHere(queue []byte) bool
	IsList(queue []byte) bool
	InList(id *jobid.ID) (known, listed bool)
	IsOrdered(queue []byte) bool
	DefaultTTL(queue []byte) uint32
	Gathered(queue []byte, wholeKey bool) bool
}

// Queries says how a node reads queues that are spread over the cluster.
type Queries interface {
	AsFollower() bool
	ReadsAsList(queue []byte) (list, gather bool)
}

// Client is the sender of the command.
type Client interface {
	// IsAtLeader reports whether its commands have been forwarded, and are not all answered.
	IsAtLeader() bool
	// GetsFromLeader reports whether the turn of one of the leader's queues may come in a GETJOB.
	GetsFromLeader(args [][]byte) bool
}

// Of returns where a command runs. For EXEC, [Join] the routes of its commands.
func Of(v *View, cmd *Traits, args [][]byte) Route {
	switch {
	case cmd.Reads != nil && cmd.Lists != NoLists && readsOtherQueues(v, cmd, args):
		return AsksNodes
	case cmd.Lists != NoLists:
		return NeedsLeader
	case cmd.IsAddJob && v.Leader.IsOrdered(args[1]):
		return NeedsLeader
	case cmd.IsAddJob && givesQueueToLeader(v, args): // if it were added here, the client's next job could overtake it
		return PrefersLeader
	case cmd.StaysHere, !usesLeader(v.Leader), cmd.AtOwner, cmd.isClusterForm(args):
		return Local
	case LeaderStandsIn(v, cmd, args),
		cmd.Flags&catalog.NamesQueue != 0 && v.Leader.IsList(args[1]),
		cmd.Flags&catalog.NamesJobs != 0 && namesJobsOfLists(v, args),
		cmd.IsGetJob && v.Client.GetsFromLeader(args):
		return PrefersLeader
	}
	return Local
}

// LeaderStandsIn reports whether the leader runs a whole command because this node is full. It would ignore a pause that only this node has.
func LeaderStandsIn(v *View, cmd *Traits, args [][]byte) bool {
	addsOrGets := cmd.IsAddJob || cmd.IsGetJob
	if !addsOrGets || !v.Leader.StandsIn() {
		return false
	}
	queues, _ := cmd.QueuesIn(args, v.Config)
	return !slices.ContainsFunc(queues, v.Leader.IsPausedHere)
}

// givesQueueToLeader reports whether an ADDJOB adds a job with the highest TTL. The command itself reports a wrong option or a pause.
func givesQueueToLeader(v *View, args [][]byte) bool {
	ttl := v.Leader.DefaultTTL(args[1])
	for i := 4; i+1 < len(args); i++ {
		if !arg.Is(args[i], "TTL") {
			continue
		}
		if n, ok := arg.ParseInt(args[i+1]); ok {
			ttl = uint32(n)
		}
	}
	return jobkind.OfAddJob(ttl).LeaderServes() && !v.Leader.IsPausedHere(args[1])
}

// usesLeader reports whether any command about jobs may belong to the leader.
func usesLeader(l Leader) bool { return l.HasLists() || l.HasFetched() || l.StandsIn() }

// readsOtherQueues reports whether a follower can try to answer a read of lists without the leader. WATCH needs one place for all
// versions. Behind forwarded commands, the leader answers sooner.
func readsOtherQueues(v *View, cmd *Traits, args [][]byte) bool {
	if cmd.IsWatch || v.Client.IsAtLeader() || v.Leader.Leads() {
		return false
	}
	queues, _ := cmd.QueuesIn(args, v.Config)
	return !slices.ContainsFunc(queues, v.Leader.IsList) && v.Queries.AsFollower()
}

// namesJobsOfLists reports whether the leader knows the jobs of a command at least as well as this node.
func namesJobsOfLists(v *View, args [][]byte) (some bool) {
	for _, word := range args[1:] {
		id, _, valid, err := arg.ParseDelivery(word)
		if err != nil {
			break // this is an option
		}
		known, listed := v.Leader.InList(&id)
		if known && !listed {
			return false
		}
		mayBeFetched := valid && v.Leader.HasFetched()
		some = some || listed || mayBeFetched
	}
	return some
}

// Join returns the route of a transaction that has commands with the routes a and b.
func Join(a, b Route) Route {
	if min(a, b) == AsksNodes && max(a, b) == PrefersLeader {
		return NeedsLeader // only then the leader makes a queue query
	}
	return max(a, b)
}

// AtLeaderInExec reports whether a command of a transaction with the route r runs at the leader. ordered says that the transaction
// writes a list or is conditional. If not, a command that depends on this node's jobs stays here, because the leader does not gather them.
func AtLeaderInExec(v *View, r Route, ordered bool, cmd *Traits, args [][]byte) bool {
	if cmd.AtOwner { // the leader keeps the order
		return true
	}
	sameAnywhere := cmd.Reads != nil || cmd.IsAddJob || cmd.isClusterForm(args)
	mayMove := ordered || sameAnywhere
	goesWithLists := r == NeedsLeader && cmd.usesQueues() && mayMove
	return goesWithLists || Of(v, cmd, args) != Local
}
