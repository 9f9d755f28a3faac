package clustered

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/tests/servertest"
)

// lasting is a setting that leaves something behind: in nodes.conf, in the AOF, in dir or at the other nodes.
type lasting struct {
	on       string // as on the command line; $CERT, $KEY and $CA are files, and $IP is the node's address
	off      string // the same, if it is not the default
	together bool   // nodes with and without it do not talk to each other, so all restart at once
	use      string // a command that the setting allows, with _ for 2,000 bytes; or ""
	check    string // a command whose reply must match want at the end; or ""
	want     string
}

var lastingSettings = []lasting{
	{on: "--cluster-require-majority yes", off: "--cluster-require-majority no", check: "INFO cluster", want: "cluster_voters:0"},
	{on: "--cluster-require-majority yes", check: "INFO cluster", want: "cluster_voters:[03]"},
	{on: "--cluster-require-majority no", check: "INFO cluster", want: `(?s)cluster_known_nodes:1\r.*cluster_voters:0|cluster_voters:3`},
	{on: "--queue capped MAXJOBS 1", use: "ADDJOB capped a 0", check: "ADDJOB capped b 0", want: `^\+D-`},
	{on: "--zone east"},
	{on: "--join $IP"},
	{on: "--cluster-name other", together: true},
	{on: "--cluster-secret 0123456789abcdef0123456789abcdef --cluster-secret-also fedcba9876543210fedcba9876543210", together: true},
	{on: "--cluster-tls-cert-file $CERT --cluster-tls-key-file $KEY --cluster-tls-ca-cert-file $CA", together: true},
	{on: "--port 7800"},
	{on: "--cluster-port 7900 --advertise-bus-port 7900"},
	{on: "--advertise-addr $IP --advertise-port 7800", check: "CLUSTER NODES", want: `^\$\d+\r\n(\w+ [\d.]+:7711 .*\n)+\r\n$`},
	{on: "--tls-port 7712 --tls-cert-file $CERT --tls-key-file $KEY"},
	{on: "--sentinel-port 26379"},
	{on: "--http-port 8711"},
	{on: "--aof-enqueue-jobs-once yes"},
	{on: "--aof-segment-size 4mb --appendfsync always"},
	{on: "--profile disque"},
	{on: "--default-backoff 5 50 --default-onexpire drop --default-replicate 2 --default-sync 1"},
	{on: "--databases 32", use: "RPUSH db20:list a", check: "LRANGE db20:list 0 -1", want: "\r\na\r\n"},
	{on: "--max-queue-name 4096", use: "ADDJOB _ body 0", check: "JSCAN BUSYLOOP REPLY all", want: `x{1000}x{1000}`},
	{on: "--max-job-size 8kb", off: "--max-job-size 1kb", use: "ADDJOB large _ 0", check: "GETJOB FROM large", want: `x{1000}x{1000}`},
	{on: "--max-queues 100", off: "--max-queues 1", use: "ADDJOB second kept 0", check: "GETJOB FROM second", want: "kept"},
}

// testedWithProcesses has the lasting settings that package durable switches on and off.
const testedWithProcesses = "appendonly cluster-config-file dir maxmemory pidfile unixsocket"

// transient has the directives that leave nothing which a later start or another node reads.
const transient = `acllog-max-len aof-load-truncated auth-timeout auto-aof-rewrite-min-size auto-aof-rewrite-percentage beanstalk-port beanstalk-user
	bind client-input-buffer-limit client-output-buffer-limit client-write-timeout cluster-node-timeout cluster-protected-mode command-scope
	command-timeout daemonize dashboard include latency-monitor-threshold logfile logformat loglevel max-arguments max-inline-size maxclients
	maxmemory-clients maxmemory-policy multi-max-bytes multi-max-commands procs protected-mode rename-command replace-lost-after replace-rate
	requirepass sentinel-announce-hostnames sentinel-name sentinel-pass shutdown-delay shutdown-timeout slowlog-log-slower-than slowlog-max-len
	tcp-keepalive timeout tls-auth-clients tls-ca-cert-file unauth-max-arguments unauth-max-bulk unauth-output-limit unixsocketperm user`

func TestEachDirectiveIsKnownToLastOrNot(t *testing.T) {
	t.Parallel()
	known := strings.Fields(testedWithProcesses + " " + transient)
	for _, setting := range lastingSettings {
		known = append(known, strings.Fields(strings.ReplaceAll(setting.on, "--", ""))...)
	}
	for _, d := range config.Directives() {
		secret := strings.TrimSuffix(strings.TrimSuffix(d.Name, "-file"), "-env")
		isKnown := slices.Contains(known, d.Name) || slices.Contains(known, secret)
		assert.True(t, d.NoEffect || isKnown, "add %s to lastingSettings or to transient", d.Name)
	}
}

// Each setting is switched on, stays on for a restart, and is switched off.
func TestLastingSettingsCanBeSwitchedOff(t *testing.T) {
	for _, setting := range lastingSettings {
		for _, size := range []int{1, 3} {
			servertest.RunVirtual(t, fmt.Sprint(strings.Fields(setting.on)[0][2:], "/", size), func(t *testing.T) {
				r := &restarts{testCluster: cluster(t, size), ca: servertest.NewAuthority(t)}
				r.addJobs()
				r.restart(setting.on, setting.together)
				if setting.use != "" {
					require.NotRegexp(t, "^-", r.c[0].Do(words(setting.use)...))
				}
				r.restart(setting.on, false)
				r.restart(setting.off, setting.together)
				if setting.check != "" {
					require.Regexp(t, setting.want, r.c[0].Do(words(setting.check)...))
				}
				r.finishJobs()
			})
		}
	}
}

func words(command string) []string {
	return strings.Fields(strings.ReplaceAll(command, "_", strings.Repeat("x", 2000)))
}

// restarts is a cluster whose nodes restart with other settings.
type restarts struct {
	*testCluster
	ca   *servertest.Authority
	jobs []string
}

// restart starts each node again with a setting, and with none of the earlier ones.
func (r *restarts) restart(setting string, together bool) {
	cert, key := r.ca.Issue("node")
	if together {
		for _, n := range r.nodes {
			n.Stop(r.t)
		}
	}
	for i, n := range r.nodes {
		n.Stop(r.t)
		values := strings.NewReplacer("$CERT", cert, "$KEY", key, "$CA", r.ca.File, "$IP", n.IP().String())
		r.nodes[i] = n.RestartWith(r.t, strings.Fields(values.Replace(setting))...)
		r.c[i] = r.nodes[i].Dial(r.t)
		if !together || i == len(r.nodes)-1 {
			r.addJobs()
		}
	}
}

// addJobs waits until the cluster is whole, and adds a job at each node. A job with a key needs the leader.
func (r *restarts) addJobs() {
	servertest.Whole(r.t, r.c...)
	for _, c := range r.c {
		r.eventually("the node works", func() bool {
			return slices.Contains([]string{"ok", "majority-rule-partial"}, c.Info("server", "health"))
		})
	}
	r.leader()
	for i, c := range r.c {
		require.Equal(r.t, r.ids[i], c.Self().ID)
		r.jobs = append(r.jobs, c.Job("q", "body", "UNIQUE", fmt.Sprint(len(r.jobs))))
	}
}

// finishJobs checks that each job is delivered once.
func (r *restarts) finishJobs() {
	var delivered []string
	for range r.jobs {
		id := r.c[0].GetOne("q").ID
		r.c[0].Expect("1", "ACKJOB "+id)
		delivered = append(delivered, id)
	}
	require.ElementsMatch(r.t, r.jobs, delivered)
	r.c[0].GetNone("q")
}
