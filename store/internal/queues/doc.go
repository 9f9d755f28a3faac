// Package queues has the queues of a shard, and keeps them in step with the jobs in package table. It decides which job a consumer
// gets next, and whether the limits allow that. It writes records for the AOF, but sends no messages: package protocol does that.
//
// A [Registry] has all queues of a shard. A [Queue] may also be used as a list or as a sorted set. Both export only operations. A
// pointer to a queue is valid while the queue has a job or is live. h is the handle of a job in the table, and now is in milliseconds.
// The caller holds the lock of the shard.
//
// A job passes these operations:
//
//   - [Registry.Intern] finds or creates its queue, and [Registry.Admit] checks the rules and quotas.
//   - [Registry.InsertJob] makes it known, and [Registry.PutInQueue] queues it.
//   - [Registry.TakeNext] takes it for a consumer. If there is none to take, the consumer stands in line with [Registry.Wait].
//   - [Registry.MarkDead], [Registry.ToAcked] and [Registry.RemoveJob] end it.
//
// Each change of a job's state runs inside [Registry.Reschedule], which updates its timer, the counts and its group. So no command
// counts a slot of a limit itself, and none can leak.
//
// Read queue.go, jobs.go and delivery.go first. The other files are, by topic:
//
//	order and consumers  order, yield, waiters, pauses, ties
//	QSET                 rules, policy, limiter, rate, breaker, groups, ordered
//	lists and sets       lists, gaps, list_expiry, list_phases, list_versions, sorted_sets, whole_keys
//	long work            locks, steps, detached, removals, passed_expiry
//	export and import    export, list_export, restore
//	other nodes          holders, supply, consumption, flow, marks, stages, transit, replica_status
//	statistics           counts, stats, times, obstacle, touched
//	searches             directory, scan, search, agenda, lookup, forecast
//	the AOF              aof, replay, compact
//	invariants           verify, verify_queues, verify_limiters
package queues
