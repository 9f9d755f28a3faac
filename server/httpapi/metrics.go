package httpapi

import (
	"time"

	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/node/persistence"
	"github.com/disqo/disqo/store/model"
)

// metrics are the metrics of a broker. metricsHandler adds those of Go and of the process.
//
// To add a metric, add a row. If it needs a new number, add a field to [Stats].
var metrics = []metric{
	gauges("build_info", "Which program this is; always 1.", []string{"version", "commit"}, func(s *scrape, emit emit) { emit(1, s.Version, s.Commit) }),
	gauge("uptime_seconds", "Time since the broker was started.", func(s *scrape) float64 { return s.Uptime.Seconds() }),
	histograms("command_duration_seconds", "Time to execute commands, without waiting.", []string{"command"}, func(s *scrape, emit emitHistogram) {
		for i := range s.Commands {
			emit(&s.Commands[i].Calls, s.Commands[i].Name)
		}
	}),

	counter("connections_total", "Client connections accepted.", func(s *scrape) float64 { return float64(s.Connections) }),
	counter("connections_rejected_total", "Client connections refused: maxclients, protected mode.", func(s *scrape) float64 { return float64(s.Rejected) }),
	gauge("connected_clients", "Clients connected now.", func(s *scrape) float64 { return float64(s.Connected) }),
	gauge("blocked_clients", "Clients waiting in GETJOB now.", func(s *scrape) float64 { return float64(s.Blocked) }),
	counter("network_receive_bytes_total", "Bytes received from clients.", func(s *scrape) float64 { return float64(s.NetInput) }),
	counter("network_transmit_bytes_total", "Bytes sent to clients.", func(s *scrape) float64 { return float64(s.NetOutput) }),

	gauge("pubsub_channels", "Channels with subscribers at this node.", func(s *scrape) float64 { return float64(s.Channels) }),
	gauge("pubsub_patterns", "Patterns with subscribers at this node.", func(s *scrape) float64 { return float64(s.Patterns) }),
	gauge("pubsub_clients", "Clients that have subscribed to a channel or pattern.", func(s *scrape) float64 { return float64(s.Subscribers) }),
	counter("pubsub_messages_dropped_total", "Messages of PUBLISH that another node misses, as too much waited to be sent to it.", func(s *scrape) float64 { return float64(s.Unpublished) }),

	gauges("jobs", "Jobs known to this node, by state.", []string{"state"}, func(s *scrape, emit emit) {
		for k, state := range states {
			emit(float64(s.Jobs.Jobs[k]), state)
		}
	}),
	counters("job_events_total", "What happened to jobs at this node.", []string{"event"}, func(s *scrape, emit emit) {
		for k, event := range events {
			emit(float64(s.Jobs.Events[k]), event)
		}
	}),

	gauge("queues", "Queues that are live.", func(s *scrape) float64 { return float64(s.QueueCount) }),
	queueGauges("queue_jobs", "Jobs of a queue, by state; of the first queues only.", []string{"state"}, func(q *model.QueueStat, emit emit) {
		for k, state := range states {
			emit(float64(q.Counts.Jobs[k]), state)
		}
	}),
	queueGauges("queue_cluster_jobs", "Active and dead jobs of a queue that no other node counts: the sum over all nodes has each job once.", []string{"state"}, func(q *model.QueueStat, emit emit) {
		emit(float64(q.Leased+int(q.Inherited.Leased)), "active")
		emit(float64(q.DeadHere), "dead")
	}),
	queueGauges("queue_oldest_job_age_seconds", "Age of the oldest queued job of a queue.", nil, func(q *model.QueueStat, emit emit) { emit(oldestAge(q)) }),
	queueCounters("queue_job_events_total", "What happened to jobs of a queue at this node.", []string{"event"}, func(q *model.QueueStat, emit emit) {
		for k, event := range events {
			emit(float64(q.Counts.Events[k]), event)
		}
	}),
	queueCounters("queue_outcomes_total", "Deliveries of a queue that have ended at this node: done, or failed in any way.", []string{"outcome"}, func(q *model.QueueStat, emit emit) {
		emit(float64(q.Counts.Events[model.EventDone]), "done")
		emit(float64(q.Counts.Events[model.EventFailed]), "failed")
	}),
	queueGauges("queue_memory_bytes", "Bytes that the jobs of a queue take at this node, including copies and finished jobs.", nil, func(q *model.QueueStat, emit emit) { emit(float64(q.Memory)) }),
	queueGauges("queue_retrying_jobs", "Those of the delayed jobs of a queue that have failed before.", nil, func(q *model.QueueStat, emit emit) { emit(float64(q.Retrying)) }),
	gauges("queue_failing", "1 if most recent deliveries of a queue in the whole cluster have failed; do not sum over nodes.", []string{"queue"}, func(s *scrape, emit emit) {
		for i, failing := range s.failing {
			emit(oneIf(failing), s.labels[i])
		}
	}),
	queueGauges("queue_sorted_set", "1 for a queue that is a sorted set. Its members count as queued jobs, and have no age.", nil, func(q *model.QueueStat, emit emit) {
		if q.Sorted {
			emit(1)
		}
	}),
	queueHistograms("queue_waiting_seconds", "Time that jobs were queued before this node delivered them.", func(t *steadyTimes) *steadyHistogram { return &t.waiting }),
	queueHistograms("queue_running_seconds", "Time from a delivery until its consumer finished the job or gave it back.", func(t *steadyTimes) *steadyHistogram { return &t.running }),
	queueGauges("queue_blocked_consumers", "Consumers waiting for jobs of a queue.", nil, func(q *model.QueueStat, emit emit) { emit(float64(q.Blocked)) }),
	queueGauges("queue_paused", "1 if a queue is paused in that direction.", []string{"direction"}, func(q *model.QueueStat, emit emit) {
		emit(oneIf(q.Pause&model.PauseIn != 0), "in")
		emit(oneIf(q.Pause&model.PauseOut != 0), "out")
	}),
	ruledGauges("queue_waits_for", "1 if this is why the queued jobs of a queue with limits wait at this node.", []string{"reason"}, func(q *ruledQueue, emit emit) {
		if q.Limited() {
			for _, reason := range obstacles {
				emit(oneIf(q.stat.Obstacle.String() == reason), reason)
			}
		}
	}),
	ruledGauge("queue_groups", "Groups of a queue that have jobs at this node; the leader has all.", func(q *ruledQueue) (int64, bool) { return int64(q.stat.Groups), q.HasGroups() }),
	ruledGauge("queue_quota_jobs", "MAXJOBS of a queue.", func(q *ruledQueue) (int64, bool) { return q.MaxJobs, q.MaxJobs > 0 }),
	ruledGauge("queue_quota_used_jobs", "Jobs of the whole cluster that count for MAXJOBS; do not sum over nodes.", func(q *ruledQueue) (int64, bool) { return q.used.Jobs, q.MaxJobs > 0 }),
	ruledGauge("queue_quota_bytes", "MAXBYTES of a queue.", func(q *ruledQueue) (int64, bool) { return q.MaxBytes, q.MaxBytes > 0 }),
	ruledGauge("queue_quota_used_bytes", "Bytes of the whole cluster that count for MAXBYTES; do not sum over nodes.", func(q *ruledQueue) (int64, bool) { return q.used.Bytes, q.MaxBytes > 0 }),
	gauge("queues_not_listed", "Live queues that have no samples of their own, as there are too many.", func(s *scrape) float64 { return float64(max(0, s.QueueCount-len(s.queues))) }),

	gauge("memory_used_bytes", "Bytes accounted to jobs and queues.", func(s *scrape) float64 { return float64(s.MemoryUsed) }),
	gauge("memory_max_bytes", "maxmemory; 0 is no bound.", func(s *scrape) float64 { return float64(s.MemoryMax) }),
	gauge("admission_used_bytes", "Memory that counts against the limit for new jobs: all but finished jobs, and what deliveries and failures add.", func(s *scrape) float64 { return float64(s.Admission.Used) }),
	gauge("admission_limit_bytes", "Memory at which this node begins to refuse new jobs; 0 is no bound.", func(s *scrape) float64 { return float64(s.Admission.Limit) }),
	gauges("refuses_new_jobs", "1 while this node refuses new jobs, for the most serious cause.", []string{"cause"}, func(s *scrape, emit emit) {
		for _, cause := range admission.Causes {
			emit(oneIf(s.Admission.Cause == cause), cause.String())
		}
	}),
	counters("refusals_total", "Commands refused for lack of memory or disk space. A full leader counts a refusal as memory, and the node that forwarded the command as leader.", []string{"cause"}, func(s *scrape, emit emit) {
		for _, cause := range admission.Causes {
			emit(float64(s.Refusals[cause]), cause.String())
		}
	}),
	gauges("client_memory_bytes", "Bytes that clients hold, by what they are for.", []string{"part"}, func(s *scrape, emit emit) {
		for _, part := range s.ClientMemory {
			emit(float64(part.Bytes), part.Name)
		}
	}),
	gauge("client_memory_max_bytes", "maxmemory-clients; 0 is no bound.", func(s *scrape) float64 { return float64(s.ClientMemoryMax) }),
	counter("clients_evicted_total", "Clients closed because of maxmemory-clients.", func(s *scrape) float64 { return float64(s.Evicted) }),
	gauge("loading", "1 while the append-only file is loaded.", func(s *scrape) float64 { return oneIf(s.Loading) }),

	gauge("aof_enabled", "1 if there is an append-only file.", func(s *scrape) float64 { return oneIf(s.Log.State != "off") }),
	logGauge("aof_size_bytes", "Bytes of the append-only file that are used.", func(l *persistence.Info) float64 { return float64(l.Sizes.Used) }),
	logGauge("aof_disk_bytes", "Bytes that the append-only file takes on the disk.", func(l *persistence.Info) float64 { return float64(l.Sizes.Disk) }),
	logGauge("aof_segments", "Files of the append-only file.", func(l *persistence.Info) float64 { return float64(l.Sizes.Files) }),
	logCounter("aof_batches_total", "Batches written to the append-only file.", func(l *persistence.Info) float64 { return float64(l.Sizes.Batches) }),
	logCounter("aof_syncs_total", "Syncs of the append-only file.", func(l *persistence.Info) float64 { return float64(l.Sizes.Syncs) }),
	logCounter("aof_slow_syncs_total", "Syncs that took longer than a second.", func(l *persistence.Info) float64 { return float64(l.Sizes.Slow) }),
	logGauge("aof_last_sync_seconds", "Time that the last sync took.", func(l *persistence.Info) float64 { return l.Sizes.SyncLast.Seconds() }),
	logGauge("aof_disk_full", "1 while no job is added, as the disk is full.", func(l *persistence.Info) float64 { return oneIf(l.Full != nil) }),
	logGauge("aof_failed", "1 if the append-only file cannot be written any more.", func(l *persistence.Info) float64 { return oneIf(l.Err != nil) }),

	gauge("sick", "1 while this node cannot work: its disk hangs, a firewall blocks it, it has no majority, or it is a clone.", func(s *scrape) float64 { return oneIf(s.Health.Sick) }),
	gauge("cluster_nodes", "Nodes of the cluster, this one included, dead ones too.", func(s *scrape) float64 { return float64(s.Known) }),
	gauge("cluster_reachable_peers", "Peers that could take a copy.", func(s *scrape) float64 { return float64(s.Reachable) }),
	gauge("cluster_leaving", "1 if this node is leaving the cluster.", func(s *scrape) float64 { return oneIf(s.Leaving) }),
	gauge("cluster_unjoined", "1 if this node has the directive join, but knows no other node.", func(s *scrape) float64 { return oneIf(s.Unjoined) }),
	gauge("cluster_voters", "Nodes that count for a majority; 0 while none is needed.", func(s *scrape) float64 { return float64(s.Voters) }),
	gauge("cluster_unprotected", "1 while the majority rule should protect the cluster, but cannot.", func(s *scrape) float64 { return oneIf(s.Unprotected) }),
	gauge("cluster_is_leader", "1 if this node is the leader, which serves all lists.", func(s *scrape) float64 { return oneIf(s.Leader == s.ID) }),
	gauge("cluster_has_leader", "1 if this node knows a leader; list commands wait while it does not.", func(s *scrape) float64 { return oneIf(s.Leader != "") }),
	gauge("jobs_with_too_few_copies", "Jobs with too few copies on living nodes. One holder counts each job.", func(s *scrape) float64 { return float64(s.LostCopies.TooFew) }),
	counter("jobs_copied_again_total", "Jobs that have all their copies again.", func(s *scrape) float64 { return float64(s.LostCopies.Repaired) }),
	gauges("config_differing_peers", "Peers with another value of a directive that must be equal on all nodes.", []string{"directive"}, func(s *scrape, emit emit) {
		for directive, peers := range s.Drift {
			emit(float64(len(peers)), directive)
		}
	}),
	peerGauge("peer_link_up", "1 if the link to a peer is established.", func(p *Peer) float64 { return oneIf(p.State.Linked) }),
	peerGauge("peer_suspect", "1 if a peer was silent for longer than cluster-node-timeout.", func(p *Peer) float64 { return oneIf(p.State.Suspect) }),
	peerGauge("peer_failed", "1 if gossip says that a peer is dead.", func(p *Peer) float64 { return oneIf(p.Failed) }),
	peerGauge("peer_round_trip_seconds", "Round trip of the last ping of a peer.", func(p *Peer) float64 { return p.State.RTT.Seconds() }),
	peerGauge("peer_outbox_bytes", "Bytes that wait to be sent to a peer.", func(p *Peer) float64 { return float64(p.State.Outbox) }),
	counter("link_transmit_bytes_total", "Bytes sent to peers.", func(s *scrape) float64 { return float64(s.LinksSent) }),
	counter("link_receive_bytes_total", "Bytes received from peers.", func(s *scrape) float64 { return float64(s.LinksRead) }),
	counter("link_bad_messages_total", "Messages of peers that made no sense.", func(s *scrape) float64 { return float64(s.BadMessages) }),
	histograms("replication_duration_seconds", "Time that ADDJOBs waited for copies on other nodes.", nil, func(s *scrape, emit emitHistogram) { emit(&s.Copies) }),
}

// Labels for the job states and events in model.Counts. Done and failed deliveries have their own metric: they overlap with the
// events, so a sum over those would change.
var (
	states = [...]string{
		model.ClassWaiting: "wait-repl", model.ClassActive: "active", model.ClassDelayed: "delayed", model.ClassQueued: "queued", model.ClassAcked: "acked",
		model.ClassDead: "dead",
	}
	events = [...]string{
		model.EventDelivered: "delivered", model.EventReturned: "returned", model.EventAcked: "acked", model.EventNacked: "nacked", model.EventExpired: "expired",
		model.EventRetried: "retried", model.EventDied: "died", model.EventKicked: "kicked", model.EventPurged: "purged",
		model.EventQueued: "queued", model.EventLeft: "left",
	}
)

// obstacles are the labels for why the jobs of a queue wait.
var obstacles = [...]string{"pause", "leader", "breaker", "active", "rate", "groups"}

// oldestAge returns the age of the oldest queued job of a queue in seconds, or 0 if there is none.
func oldestAge(q *model.QueueStat) float64 {
	if q.Oldest == 0 {
		return 0
	}
	return max(0, time.Since(time.Unix(0, int64(q.Oldest))).Seconds())
}

// oneIf returns 1 for true and 0 for false.
func oneIf(on bool) float64 {
	if on {
		return 1
	}
	return 0
}
