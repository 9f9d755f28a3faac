package info

import (
	"cmp"
	"fmt"
	"os"
	"runtime"
	"runtime/metrics"
	"strings"
	"time"

	"github.com/disqo/disqo/server/broker"
	"github.com/disqo/disqo/server/command/connection"
	"github.com/disqo/disqo/server/command/reply"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/node/admission"
	"github.com/disqo/disqo/server/session"
	"github.com/disqo/disqo/store/model"
)

// section is a part of INFO.
type section struct {
	name, title string
	extra       bool // shown only if the client asks for it
	write       func(s *session.Session, p func(key string, value any))
}

var sections = []section{
	{"server", "Server", false, infoServer},
	{"clients", "Clients", false, infoClients},
	{"memory", "Memory", false, infoMemory},
	{"jobs", "Jobs", false, func(s *session.Session, p func(string, any)) { p("registered_jobs", visibleJobs(s)) }},
	{"queues", "Queues", false, func(s *session.Session, p func(string, any)) { p("registered_queues", visibleQueues(s)) }},
	{"persistence", "Persistence", false, infoPersistence},
	{"stats", "Stats", false, infoStats},
	{"replication", "Replication", false, infoReplication},
	{"cluster", "Cluster", false, infoCluster},
	{"cpu", "CPU", false, infoCPU},
	{"keyspace", "Keyspace", false, quickKeyCount.write},
	{"commandstats", "Commandstats", true, infoCommandstats},
}

// INFO [section]
func Info(s *session.Session, args [][]byte) {
	if len(args) > 2 {
		s.Fail(arg.UsageError(fault.ErrSyntax, "INFO", args, 2))
		return
	}
	want := "default"
	if len(args) == 2 {
		want = arg.Lower(args[1])
	}
	s.Reply.BulkString(Text(s, want))
}

// Text returns one section of INFO, the default sections, or all.
func Text(s *session.Session, want string) string {
	var b strings.Builder
	offered := sections
	if s.Client.Sentinel() {
		offered = sentinelSections
	}
	for _, sec := range offered {
		byDefault := want == "default" && !sec.extra
		if wanted := byDefault || want == sec.name || want == "all" || want == "everything"; !wanted {
			continue
		}
		if b.Len() > 0 {
			b.WriteString("\r\n")
		}
		fmt.Fprintf(&b, "# %s\r\n", sec.title)
		if want == "keyspace" {
			sec.write = fullKeyCount.write
		}
		sec.write(s, func(key string, value any) { fmt.Fprintf(&b, "%s:%v\r\n", key, value) })
	}
	return b.String()
}

func infoServer(s *session.Session, p func(string, any)) {
	up := int64(time.Since(s.Started).Seconds())
	executable, _ := os.Executable()
	p("disqo_version", s.Build.Version)
	p("disque_version", s.Build.Version)
	p("redis_version", connection.RedisVersion)
	p("redis_mode", connection.RedisMode(s))
	p("disque_git_sha1", s.Build.Commit)
	p("disque_git_dirty", reply.Bit(s.Build.Dirty))
	p("disque_build_id", s.Build.Commit)
	p("os", runtime.GOOS)
	p("arch_bits", 32<<(^uint(0)>>63))
	p("multiplexing_api", "go")
	p("gcc_version", runtime.Version())
	p("process_id", os.Getpid())
	p("run_id", s.RunID)
	p("tcp_port", s.Port)
	if s.TLSPort != 0 {
		p("tls_port", s.TLSPort)
	}
	if s.HTTPPort != 0 {
		p("http_port", s.HTTPPort)
	}
	if s.Sentinel.Port != 0 {
		p("sentinel_port", s.Sentinel.Port)
	}
	p("uptime_in_seconds", up)
	p("uptime_in_days", up/86400)
	p("hz", s.Config.Get().HZ)
	p("executable", executable)
	p("config_file", s.Config.File())
	health, reason, _ := s.Health()
	p("health", cmp.Or(health, "ok"))
	p("health_reason", reason)
}

func infoClients(s *session.Session, p func(string, any)) {
	biggest, longest := s.Clients.LargestBuffers(time.Now())
	p("connected_clients", s.Clients.Len())
	p("client_longest_output_list", longest)
	p("client_biggest_input_buf", biggest)
	p("blocked_clients", s.Stats.Blocked.Load())
	p("pubsub_clients", s.PubSub.Stats().Clients)
	p("maxclients", s.Config.Get().MaxClients)
}

func infoMemory(s *session.Session, p func(string, any)) {
	used := s.Node.Shards.Used()
	rss := residentBytes()
	peak := max(used, s.Stats.PeakMemory.Load())
	heap, cycles := heapStats()
	p("used_memory", used)
	p("used_memory_human", formatBytes(used))
	p("used_memory_rss", rss)
	p("used_memory_peak", peak)
	p("used_memory_peak_human", formatBytes(peak))
	p("mem_fragmentation_ratio", fmt.Sprintf("%.2f", float64(rss)/float64(max(used, 1))))
	p("mem_allocator", "go")
	p("maxmemory", s.Config.Get().MaxMemory)
	p("maxmemory_policy", s.Config.Get().MaxMemoryPolicy)
	p("memory_level", s.Node.Shards.MemoryLevel())
	state := s.Refusal()
	p("refuses_new_jobs", reply.Bit(state.Cause != admission.None))
	p("refusal_cause", state.Cause.String())
	p("admission_used", state.Used)
	p("admission_limit", state.Limit)
	infoUsedMemory(s.Node.Shards.MemoryParts(), p)
	finished, evicted := s.Node.Shards.FinishedJobs()
	p("finished_jobs", finished)
	p("evicted_finished_jobs", evicted)
	infoClientMemory(s, p)
	p("go_heap_bytes", heap)
	p("go_goroutines", runtime.NumGoroutine())
	p("go_maxprocs", runtime.GOMAXPROCS(0))
	p("go_gc_cycles", cycles)
}

// infoUsedMemory shows the parts of used_memory.
func infoUsedMemory(used model.Usage, p func(string, any)) {
	p("used_memory_jobs", used.Jobs)
	p("used_memory_finished", used.Finished)
	p("used_memory_queues", used.Queues)
	p("used_memory_keys", used.Keys)
	p("used_memory_schedules", used.Schedules)
	p("used_memory_settings", used.Settings)
	p("used_memory_other", used.Other)
}

// infoClientMemory shows what clients hold. It is not a part of used_memory.
func infoClientMemory(s *session.Session, p func(string, any)) {
	usage := s.ClientMemory.Usage()
	p("maxmemory_clients", s.ClientMemory.Limit())
	p("mem_clients_normal", usage.RESP)
	p("mem_clients_http", usage.HTTP)
	for part := range broker.Parts {
		p("mem_clients_"+part.String(), usage.Parts[part])
	}
}

func infoStats(s *session.Session, p func(string, any)) {
	rate := s.Stats.Rate.Read()
	p("total_connections_received", s.Stats.Connections.Recent())
	p("total_commands_processed", s.Commands.Calls())
	p("instantaneous_ops_per_sec", int64(rate[0]))
	p("total_net_input_bytes", s.Stats.NetInput.Recent())
	p("total_net_output_bytes", s.Stats.NetOutput.Recent())
	p("instantaneous_input_kbps", fmt.Sprintf("%.2f", rate[1]/1024))
	p("instantaneous_output_kbps", fmt.Sprintf("%.2f", rate[2]/1024))
	p("rejected_connections", s.Stats.Rejected.Recent())
	p("evicted_clients", s.Stats.Evicted.Recent())
	for _, cause := range admission.Causes {
		p("refusals_"+strings.ReplaceAll(cause.String(), "-", "_"), s.RecentRefusals(cause))
	}
	subscriptions := s.PubSub.Stats()
	p("pubsub_channels", subscriptions.Channels)
	p("pubsub_patterns", subscriptions.Patterns)
	p("latest_fork_usec", 0)
	counts := visibleCounts(s)
	p("jobs_queued", counts.Jobs[model.ClassQueued])
	p("jobs_active", counts.Jobs[model.ClassActive])
	p("jobs_delayed", counts.Jobs[model.ClassDelayed])
	p("jobs_dead", counts.Jobs[model.ClassDead])
	p("jobs_wait_repl", counts.Jobs[model.ClassWaiting])
	for _, e := range reply.Events {
		p(e.Long, counts.Events[e.Event])
	}
}

func infoCPU(_ *session.Session, p func(string, any)) {
	t := cpuTimes()
	p("used_cpu_sys", fmt.Sprintf("%.2f", t.system.Seconds()))
	p("used_cpu_user", fmt.Sprintf("%.2f", t.user.Seconds()))
	p("used_cpu_sys_children", fmt.Sprintf("%.2f", t.childSystem.Seconds()))
	p("used_cpu_user_children", fmt.Sprintf("%.2f", t.childUser.Seconds()))
}

func infoCommandstats(s *session.Session, p func(string, any)) {
	for _, cmd := range s.Commands.All() {
		calls, took := cmd.Recent()
		usec := took.Microseconds()
		if calls > 0 {
			p("cmdstat_"+cmd.Name, fmt.Sprintf("calls=%d,usec=%d,usec_per_call=%.2f", calls, usec, float64(usec)/float64(calls)))
		}
	}
}

// formatBytes formats a number of bytes as Disque does: 1023B, 1.50K, 2.00M, 3.00G.
func formatBytes(n int64) string {
	switch f := float64(n); {
	case n < 1<<10:
		return fmt.Sprintf("%dB", n)
	case n < 1<<20:
		return fmt.Sprintf("%.2fK", f/(1<<10))
	case n < 1<<30:
		return fmt.Sprintf("%.2fM", f/(1<<20))
	default:
		return fmt.Sprintf("%.2fG", f/(1<<30))
	}
}

// heapStats returns the size of all objects on the heap, including garbage, and the number of garbage collections.
// Unlike runtime.ReadMemStats, it does not stop the program.
func heapStats() (bytes, cycles uint64) {
	samples := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(samples)
	return samples[0].Value.Uint64(), samples[1].Value.Uint64()
}

// CPUTimes returns the processor time that this process has used.
func CPUTimes() (user, system time.Duration) {
	t := cpuTimes()
	return t.user, t.system
}
