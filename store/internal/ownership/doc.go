// Package ownership decides which node owns a job. It takes what this node knows about one job and an event, and returns the new knowledge
// and what to do. It sees no queue, table or other job, and sends nothing itself.
//
// Several nodes hold a copy of a job. One of these holders, the owner, has it queued, delayed or leased to a consumer. There is no election.
// Four rules keep one owner:
//
//  1. The owner announces that it has the job. Each announcement has a number, one more than the highest that its sender knows, and the
//     highest number wins.
//  2. Before another holder queues its copy, it asks the others. Any node that has the job answers, and silence lets the asker go on.
//  3. If two holders ask at the same time, their IDs break the tie, and the loser waits.
//  4. A duplicate is better than a loss. If the owner lives but does not answer in time, the job has two owners until they hear each other.
//
// # Events
//
// A [Decision] has a method for each event. It changes the job's [Record], and lists the [Action]s for the caller.
//
//	an announcement arrives      OnAnnouncement, OnReminder           announcement.go, reminder.go
//	a question arrives           OnQuestion                           question.go
//	the retry clock ends         OnTimer, OnAudit                     timer.go
//	the job changes its node     HandOver, OnHandover, IsRefused      handover.go
//	a node is lost               OnNodesLost, OnDenial, OnDrop        ownerless.go
//	the job has no owner         OnOwnerless, OnTurn, OnSilence       takeover.go, adoption.go
//	this node starts or thaws    OnRestart, OnLocateRound, OnAbsent   restart.go
//	a client gives a command     OnCommand, OnQueued, OnLeased        own.go
//
// Read knowledge.go and phase.go first. [Knowledge] has only private fields, so no other package can change a job's owner, location, number
// or phase. handover.go, takeover.go and restart.go each begin with the messages of their usual case. Each condition is a method with
// a name, and its comment says why it exists. store/PROTOCOL.md defines the words, and has the messages.
//
// # Changing a rule
//
// The tests explore all orders of events for one job on three nodes; see explore_test.go. A failure prints the shortest history.
//
//	go test -tags integration -v ./store/internal/ownership
//
// Nodes of the previous release apply their own rules to the same messages, so a new rule must be safe if only some holders follow it.
package ownership
