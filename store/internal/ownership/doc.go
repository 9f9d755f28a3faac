// Package ownership decides which node owns a job. It takes what this node knows about one job and an event, and returns the new knowledge
// and what to do. It sees no queue, table or other job, and sends nothing itself.
//
// Several nodes hold a copy of a job. One of these holders, the owner, has it queued, delayed or leased to a consumer. The holders do not
// vote. Four rules keep one owner:
//
//  1. The owner announces that it has the job, with a number. Each claim raises the highest number that its node knows by 1, and a client's
//     command by 16 more. The higher number usually wins. But a running lease beats QUEUED, and an unsure holder believes any owner.
//  2. Before another holder queues its copy, it asks the others. Any node that has the job answers, and silence lets the asker go on.
//  3. If two holders ask at the same time, their IDs break the tie, and the loser waits.
//  4. A duplicate is better than a loss. If the owner lives but does not answer in time, the job has two owners until they hear each other.
//
// # States
//
// Beside its [Knowledge], a job has a state from package jobstate, and a time at which it is due:
//
//	Queued, Leased, Delayed, BackingOff   this node is the owner; due is when the job is queued again
//	CopyQueued, CopyLeased, ...           the same at another node (AtOwner); due is the end of the retry clock
//	Locating                              it was queued here before a restart or freeze
//	SetAside                              DEQUEUE or a pause keeps it from its queue
//	WaitRepl                              it is new, and waits for its copies
//	Spent, AnyMoved                       an at-most-once job that was delivered, or given away
//
// Another node *answers* while its link works. It is *distant* if it may be alive but cannot be asked, *absent* if nobody has reached it for
// some seconds, and *gone* if its process has ended or was unreachable for too long. [model.View] has these sets. A node *thaws* when its process
// goes on after a freeze. The cluster has a *leader*, which owns the elements of lists and the jobs of queues with limits. A few rules make
// way for it, and no other job needs it. planted.Is is false unless a test switches a mutation on.
//
// # Events
//
// A [Decision] has a method for each event. It changes the job's [Record], and lists the [Action]s for the caller.
//
//	an announcement arrives      OnAnnouncement, OnReminder           announcement.go, reminder.go
//	a question arrives           OnQuestion                           question.go
//	the retry clock ends         OnTimer, OnAudit                     timer.go
//	the job changes its node     HandOver, OnHandover, OnRefusal      handover.go
//	a node is lost               OnNodesLost, OnDenial, OnDrop        ownerless.go
//	the job has no owner         OnOwnerless, OnTurn, OnSilence       takeover.go, adoption.go
//	this node starts or thaws    OnRestart, OnLocateRound, OnAbsent   restart.go
//	a client gives a command     OnCommand, OnQueued, OnLeased        own.go
//
// Read knowledge.go and phase.go first. [Knowledge] has only private fields, so no other package can change a job's owner, location, number
// or phase. handover.go, takeover.go and restart.go each begin with the messages of their usual case. Each condition is a method with
// a name, and its comment says why it exists. store/PROTOCOL.md defines the words, and lists the messages.
//
// # Changing a rule
//
// The tests explore all orders of events for one job on three nodes; see explore_test.go. A failure prints the shortest history.
//
//	go test -tags integration -v ./store/internal/ownership
//
// Nodes of the previous release apply their own rules to the same messages, so a new rule must be safe if only some holders follow it.
package ownership
