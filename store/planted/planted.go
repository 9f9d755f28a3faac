package planted

// Bug is a fault.
type Bug uint8

// The faults. Each is asked for where the code it spoils is.
const (
	None               Bug = iota
	AckBeforeSync          // the AOF says durable without having synced
	UnlinkEarly            // Drop removes files before the batch that says so is durable
	SkipDirSync            // the directory entry of a new segment is not synced
	IgnoreShortWrite       // a short write is taken for a whole one
	StaleReplayStart       // the oldest segment of the AOF is not read
	GotJobBeforeLog        // a message is sent though what it depends on is not in the AOF yet
	LostWake               // a consumer that was handed a job is not woken
	DoubleHandOff          // a consumer that has a job, or has gone, is handed another
	ForgetWillQueue        // the holders of a job are not asked before it is queued again
	NoRetryOfSetAck        // the holders of an acknowledged job are told once
	OneCopyLess            // ADDJOB is answered when one node less than promised holds the job
	ClockInStore           // the store reads the clock of the machine
	DroppedNack            // NACK does nothing
	Resurrect              // what was deleted comes back with the AOF
	HastyDeath             // a delivery that failed is counted twice
	UntoldDeath            // the other holders of a job that died are not told
	LostForGood            // the copies of a lost node are not replaced
	ForgottenNeed          // a node does not say again over a new link what it needs
	ZoneBlind              // a node takes no notice of zones
	AnswerInOneZone        // ADDJOB is answered when enough nodes hold the job, in whatever zones
	NoZoneRepair           // a job that lacks a zone gets no copy there
	NoLocating             // a node does not locate the jobs that were in its queue before a restart
	SilentPause            // a node that returns does not hear that a queue is paused
	OldToken               // a consumer acknowledges a job that another one has got since
	OneSidedKey            // a node does not ask the others whether the key of a new job is free
	SharedRun              // all runs of a schedule have the same key
	UnloggedOnce           // the delivery of an at-most-once job is not logged
	IgnoredWorking         // WORKING answers, but does not extend the lease
	EarlyCopy              // a copy does not wait for the DELAY of its job
	LongerTTL              // a copy lives a minute longer than its job
	SameToken              // each delivery of a job has the token of the first
	KeptKey                // the key of a job stays taken after its end
	DoneForDeleted         // WAITJOB says done for a job that was deleted
	UnreportedEnd          // a node does not tell those who wait at other nodes that a job has ended
	DroppedPurge           // a node drops the purge of another one
	GreedyPurge            // a purge that comes again over a new link also deletes later jobs
	EarlyRun               // a run is counted before its job has its copies
	KeylessRun             // each node gives the job of a run another key
	ResetSchedule          // a schedule that is declared again begins anew
	StuckSchedules         // no schedule runs any more after 100 were due together
	Burst                  // after a stall, each missed run adds a job
	UnsentEntry            // other nodes are not told that a schedule is deleted
	FalseCopy              // a node without space confirms a copy
	NoPriority             // jobs are delivered by age only
	EarlyServe             // a waiting consumer gets a job in the middle of a transaction
	RepeatedPublish        // subscribers of other nodes get each message twice
	LocalCommand           // a command changes the copy of its node, and not the job at its owner
	EarlyRemoval           // the other holders hear of a removal before the jobs that replace it have their copies
	StaleExpiry            // a leader deletes an expired list also at holders that it cannot hear
	HalfMove               // LMOVE leaves the job in its old queue at the other holders
	NoRequeue              // a job whose lease has ended is not queued again
	UnsentAck              // the other holders are not told of an acknowledgement
	OwnJobsFirst           // a node asks for jobs of other nodes only when its queue is empty
	NoTakeover             // the jobs of a node that is gone wait for their RETRY
	HastyTakeover          // also jobs that consumers have are taken over
	UntoldDelivery         // the other holders do not hear of a delivery
	LoneVerdict            // a node ignores what its peers report about another one
	WorkingMinority        // a node goes on without a majority
	NoThaw                 // a node delivers its jobs after a freeze without asking
	NoAudit                // nobody asks about a job that seems to wait at another node
	NoLastCopy             // a node that stops with a log copies no job
	UnsentKey              // no node passes on the keys that FOR keeps
	TwoLeaders             // a leader stays when it meets another one
	EagerLeader            // a new leader serves before it has gathered the lists
	NoGather               // a follower does not offer its elements
	RepeatedPush           // a forwarded push gets new ids when it is sent again
	UnrepeatedPush         // a forwarded push fails with its leader
	NoDeadline             // only the leader watches the timeout of a forwarded command
	SilentConsumer         // the leader sends jobs to consumers at a silent node
	EarlyPopAck            // the leader acknowledges a forwarded pop when it sends the reply
	NoYield                // a follower keeps the jobs that ADDJOB has added to a list
	Usurper                // of two leaders that meet, the later one stays
	DroppedMove            // a holder drops the old id of a moved job without storing the new one
	KeptMisplaced          // a follower keeps the elements that return to its queues
	UnseenLease            // a new leader does not count the leases of earlier ones
	LeakedSlot             // a job keeps its slot while it backs off
	SleepyLimiter          // the end of a lease wakes no consumer
	FastRate               // a queue delivers at twice its rate
	GreedyGroup            // a group keeps its turn as long as it has jobs
	Overtaking             // a job that backs off does not block its ordered group
	Resend                 // a copy is sent again whenever its answer is late
	UncountedTry           // a lease that runs out is not counted as a try
	PurgeOnArrival         // a late QPURGE STATE goes by the states that jobs have when it arrives
	PurgedCopies           // QPURGE STATE takes the copy of another node's job for an active job
	OwnClock               // a node ignores the clocks of its peers
	StaleBody              // a holder keeps its body when NACK has replaced it
	OutdatedCounts         // the stop check counts a copy that has an earlier body
	StaleHistory           // a holder keeps the history with which its copy began
	OrphanedLease          // a lease stays when its connection has ended
	UncountedBackoff       // a job that backs off counts as leased at its new owner
	DeletingNack           // NACK deletes the job
	BlindCheck             // CLUSTER CANSTOP ignores the missing copies of jobs
	HastyLeaver            // a leaving node takes no copies, although the majority needs it
	EndlessWait            // a producer waits for copies that no node can take
	HastyTally             // QLEN and QSTAT do not wait for jobs that are between two nodes
	UnnamedSilence         // an array does not say that a node has not answered
	UnsentErasure          // a node that was down keeps the results that DELJOB has removed
	ForgottenOnlyCopy      // a node that is down is excused although it has the only copy of a job
	RetriedPredecessor     // a job that REPLACE has displaced returns to its queue
	EarlyDisplacement      // REPLACE deletes the old job before the new one has its copies
	EarlySharer            // a REPLACE that shares the turn of a later one is answered before that job has its copies
	WantedCopies           // a node reports the copies that its jobs should have, not those that exist
	TrustedSilence         // the last report of a node counts although the node may be confirming jobs alone
	UnheardReport          // a node that was just cut off confirms the only copy of a job before its peers know the queue
	OutlivedCommand        // a giver follows an old command that a third node passes on, and so ignores the refusal of its handover
	IgnoredRival           // the winner of a tie does not repeat its question to a holder that began its takeover later
	LowNumbers             // a restarted owner takes its job back with low numbers, so a later handover seems overtaken
	NoStock                // a node passes on the jobs that have just come for its workers
	DroppedSave            // WORKING BODY renews the lease, and keeps the old body
	UnsyncedSingle         // Secure does not sync
	LostVote               // a voter that is down loses its vote
	numBugs
)

var names = [numBugs]string{
	"none", "ack before sync", "unlink early", "skip directory sync", "ignore short write", "stale replay start", "message before log",
	"lost wake", "double hand-off", "forget WILLQUEUE", "no retry of SETACK", "one copy less", "clock in store", "dropped NACK", "resurrect",
	"hasty death", "untold death", "lost for good", "forgotten need", "zone blind", "answer in one zone", "no zone repair", "no locating", "silent pause",
	"old token", "one-sided key", "shared run",
	"unlogged delivery", "ignored WORKING", "early copy", "longer TTL", "same token", "kept key", "done for deleted",
	"unreported end", "dropped purge", "greedy purge", "early run", "keyless run", "reset schedule", "stuck schedules", "burst",
	"unsent entry", "false copy", "no priority", "early serve", "repeated PUBLISH", "local command", "early removal", "stale expiry", "half move", "no requeue", "unsent ack",
	"own jobs first",
	"no takeover", "hasty takeover", "untold delivery", "lone verdict", "working minority", "no thaw", "no audit",
	"no last copy", "unsent key",
	"two leaders", "eager leader", "no gather", "repeated push", "unrepeated push", "no deadline", "silent consumer",
	"early pop ack", "no yield", "usurper", "dropped move", "kept misplaced",
	"unseen lease", "leaked slot", "sleepy limiter", "fast rate", "greedy group", "overtaking", "resend",
	"uncounted try", "purge on arrival", "purged copies",
	"own clock", "stale body", "outdated counts", "stale history", "orphaned lease", "uncounted back-off", "deleting NACK",
	"blind check", "hasty leaver", "endless wait", "hasty tally", "unnamed silence", "unsent erasure", "forgotten only copy",
	"retried predecessor", "early displacement", "early sharer", "wanted copies", "trusted silence", "unheard report",
	"outlived command", "ignored rival", "low numbers", "no stock", "dropped save", "unsynced single copy", "lost vote",
}

// String returns the fault in a few words.
func (b Bug) String() string { return names[b] }
