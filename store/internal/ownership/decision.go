package ownership

import (
	"github.com/disqo/disqo/store/internal/jobstate"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// Decision is one job at one node, for one event. The caller fills it in, and calls the On... method of the event. Then it stores Record,
// and carries out Actions in their order.
type Decision struct {
	Node
	Job
	Record
	Actions []Action
}

// Node is what this node knows, whatever the job. No event changes it.
type Node struct {
	Now       unit.Millis
	View      *model.View
	IDs       nodeset.Index
	Chance    Chance
	Rejoining bool // it has started or thawed less than RejoinTime ago
}

// Chance makes the random choices.
type Chance interface {
	Jitter() unit.Millis // less than MaxJitter in either direction
	Random() uint64
}

// Job has the facts about the job that no event changes.
type Job struct {
	ID      *jobid.ID
	Retry   unit.Millis // 0: the job is at-most-once
	Others  nodeset.Set // its holders, without this node
	Pending nodeset.Set // those of them that have not confirmed their copy
	Counts  wire.Counts

	HasDelay   bool // it was added with a DELAY
	CanBackOff bool // it has the attributes that a back-off needs
	LacksBody  bool // a holder that answers has a later body
	Paused     bool // its queue accepts no jobs
	Limited    bool // its queue has limits, so the leader must count its deliveries
	IsElement  bool // it is of a kind that belongs at the leader
	IsGathered bool // it is an element that a new leader collects by itself, without a takeover

	// LeaderQueueAt has the absent nodes which know that the leader serves the job's queue.
	LeaderQueueAt nodeset.Set
}

// Record is what an event may change.
type Record struct {
	Knowledge
	State  jobstate.State
	Due    unit.Millis // see jobstate
	Search Search
}

// Action is something that the caller must do.
type Action struct {
	Verb    Verb
	To      nodeset.Set // the receivers of a message
	Number  uint32      // of Ask and Remind
	Purpose Purpose     // of Ask
	Left    unit.Millis // of Remind: how long the announcement is valid
}

// Verb is the kind of an Action.
type Verb uint8

// The verbs.
const (
	// Messages
	Ask          Verb = iota // send WILLQUEUE
	Announce                 // say that the job is queued, leased or delayed here
	AnnounceSoon             // say so to all holders a little later, if it is still true
	Promise                  // send QUEUED, whether the job is in the queue here or about to enter it
	Relay                    // pass on which other node has the job, with the time that is left
	Remind                   // tell the receiver the latest number, in a QUEUED that names it
	Deny                     // send ABSENT
	CheckCopy                // ask whether the receiver still holds a copy

	// The AOF
	Log           // record the state
	LogAwaited    // and let the replies of this change wait for the record
	LogAttributes // record the state with the attributes, which say whether the job backs off

	// The queue
	Queue          // queue the job, which no other holder has; that is no retry
	FallDue        // no holder has objected: queue the job, unless a failed lease makes it back off or die
	FallDueInPause // the same, but the job must not enter its queue yet
	DisownLease    // let no earlier consumer of this node end the present lease

	// Later events
	JoinLine       // call OnTurn when the job is the first ownerless one of its queue, unless OwnerMayBeBack
	JoinBackupLine // the same, but only if the other holders make no progress for a while
	AwaitSilence   // call OnSilence after AskAllBefore, with the time AskOwnerBefore from now
	KeepLocating   // call OnLocateRound again

	// These refer to the announcement that was received.
	Forward      // pass it on, as caused by a client
	CopyBackOff  // note whether its back-off rests the job's group
	CopyDelivery // note whether its delivery has yet to count as a try
	NoteLapse    // note that it has ended the lease of this node's consumer
	EndDelivery  // count or forget the delivery of this node, because the job has another owner
)

func (d *Decision) do(v Verb) { d.Actions = append(d.Actions, Action{Verb: v}) }

func (d *Decision) send(v Verb, to nodeset.Set) {
	d.Actions = append(d.Actions, Action{Verb: v, To: to})
}

func (d *Decision) become(st jobstate.State, due unit.Millis) {
	d.State = st
	d.Due = due
}

// prolong makes the job due no earlier than a time.
func (d *Decision) prolong(until unit.Millis) { d.Due = max(d.Due, until) }

// confirmed returns the other holders that have confirmed their copy.
func (d *Decision) confirmed() nodeset.Set { return d.Others.Minus(d.Pending) }

// isActive reports whether the job is accepted and alive, but not queued here.
func (d *Decision) isActive() bool { return d.State.In(jobstate.AnyActive) }

// isBusy reports whether a consumer or a back-off of this node has the job.
func (d *Decision) isBusy() bool { return d.State.In(jobstate.AnyBusy) && d.Due > d.Now }

// mayBeLeased reports whether a consumer or a back-off of any node has the job, as far as this one knows.
func (d *Decision) mayBeLeased() bool { return d.State.In(jobstate.AnyLease) }

func (d *Decision) hasAdopted() bool { return d.IsAdopted(d.State) }

func (d *Decision) standsBy() bool { return d.StandsBy(d.State, d.Retry) }

// StandsBy reports whether a job waits for its retry clock, so that this node asks the other holders before it queues it.
func (k *Knowledge) StandsBy(st jobstate.State, retry unit.Millis) bool {
	return st.In(jobstate.AnyStandby) && retry > 0 && k.phase != NeedNotAsk
}

// winsTie reports whether node a keeps the job and node b gives it up, if nothing else decides. All nodes agree on that.
func (d *Decision) winsTie(a, b nodeset.Node) bool {
	return model.GreaterFor(d.IDs.ID(a), d.IDs.ID(b), d.ID)
}
