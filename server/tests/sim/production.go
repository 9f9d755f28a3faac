package sim

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// By default, commands on plain queues cover the cluster, and see every change that was confirmed before. So this
// comparison with a single node is stricter than that of model.go: no command gets the CLUSTER option, each follows the previous reply
// at once, and no read is repeated.

const (
	productionCheck = "production" // a cluster replies as a single node does, directly after a change at any node

	productionRounds      = 6
	productionRoundSteps  = 20
	productionRoundLength = 600 // so that the last command ends before the shortest default back-off, which is 900 ms
)

// productionChanges and productionReads have commands in the form of generator.args. The number is a weight.
var (
	productionChanges = []form{
		{30, "ADDJOB $plain $body 0 RETRY 5|25 REPLICATE,1|SYNC,1? TTL,63|MAXTRIES,1|MAXTRIES,2? PRIORITY,1|KEEP,1000?"},
		{6, "ADDJOB $plain $body 0 RETRY 25 DELAY,4|DELAY,24|BACKOFF,5,6"},
		{3, "ADDJOB $plain $body 0 RETRY 0 REPLICATE 1"},
		{12, "GETJOB NOHANG COUNT 1|1|2|100 WITHTOKEN? WITHTRIES? FROM $plain $plain?"},
		{5, "ACKJOB $delivery"},
		{8, "NACK $delivery REASON,r1|REASON,r2|DELAY,0?"},
		{6, "BURY $delivery REASON,r1|REASON,r2?"},
		{2, "ENQUEUE|PROMOTE|KICKJOB $job"},
		{6, "DELJOB $job $job?"},
		{5, "KICK $plain COUNT,1|REASON,r1|SIMILAR,r7?"},
		{3, "QPURGE $plain STATE,QUEUED|STATE,ACTIVE|STATE,DELAYED|STATE,DEAD?"},
		{5, "PAUSE $plain NONE|NONE|NONE|NONE|NONE|IN|OUT|ALL"},
	}
	productionReads = []form{
		{5, "QLEN $plain"},
		{3, "QPEEK $plain 2|-2|100"},
		{5, "QSTAT $plain FULL?"},
		{4, "SHOW $job FULL?"},
		{1, "PAUSE $plain STATE"},
		{2, "QSCAN 0 BUSYLOOP|COUNT,1 MINLEN 1|2 MAXLEN,3?"},
		{3, "JSCAN 0 BUSYLOOP|COUNT,5 QUEUE,$plain? STATE QUEUED|ACTIVE|DELAYED|RETRYING|SCHEDULED|DEAD|FINISHED REPLY,ALL|REPLY,FULL?"},
		{1, "JSCAN 0 BUSYLOOP|COUNT,5 QUEUE,$plain? SIMILAR,r7?"},
	}
)

type form struct {
	weight  int
	command string
}

// production is that comparison.
type production struct{ *comparison }

// compareProduction runs that comparison, and the probes of the defaults. It has its own nodes.
func (s *sim) compareProduction() {
	m := production{newComparison(s, rand.New(rand.NewPCG(s.o.Seed, 61)))}
	m.check = productionCheck
	defer m.end()
	m.begin()
	if m.rng.IntN(2) == 0 {
		m.compareAtOnce(m.clients[0], argv{"QSET", "a:*", "MAXJOBS", "1000"}) // it must not switch the job defaults off
	}
	at := unit.Millis(firstRound)
	for range productionRounds {
		at = m.awaitBackoffs(at)
		m.runStrictRound(at, productionChanges)
		at += roundPeriod
	}
	m.probeJobDefaults()
	m.probeSilentNode()
}

// begin starts both systems, and connects their clients.
func (m production) begin() {
	m.start()
	m.advance(firstRound)
	m.connectClients()
}

// connectClients connects clients to random nodes. All use the same database, and the first one has all permissions.
func (m production) connectClients() {
	database := m.oneOf("0", "0", "1")
	for i := range 3 * len(m.cluster.procs) {
		m.clients = append(m.clients, m.connect(i > 0 && m.rng.IntN(6) == 0))
		m.compareAtOnce(m.clients[i], argv{"SELECT", database})
	}
}

// awaitBackoffs is awaitExpiries, but also skips the rounds before which a job still backs off. The default back-off doubles and has
// jitter, so it may end at any time.
func (m production) awaitBackoffs(at unit.Millis) unit.Millis {
	for ; ; at += roundPeriod {
		at = m.awaitExpiries(at)
		if !slices.ContainsFunc(slices.Concat(m.one.procs, m.cluster.procs), (*proc).awaitsBackoff) {
			return at
		}
	}
}

func (p *proc) awaitsBackoff() (waits bool) {
	if !p.alive {
		return false
	}
	p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
		waits = waits || j.Attributes != nil && j.Attributes.BackingOff
		return true
	})
	return waits
}

// runStrictRound sends changes, and after most of them a read at any node.
func (m production) runStrictRound(at unit.Millis, changes []form) {
	m.compareAtOnce(m.clients[0], strings.Fields("JSCAN 0 BUSYLOOP REPLY FULL "+liveStates))
	for i := 0; i < productionRoundSteps && m.cluster.now < at+productionRoundLength; i++ {
		m.compareOneOf(changes)
		if m.rng.IntN(4) > 0 {
			m.compareOneOf(productionReads)
		}
	}
	for _, queue := range plainQueues { // model.go covers the timers that end during a pause
		m.compareAtOnce(m.clients[0], argv{"PAUSE", queue, "NONE"})
	}
}

func (m production) compareOneOf(forms []form) {
	c := drawFrom(m.rng, m.clients)
	cmd := m.drawForm(c, forms)
	if cmd.is("GETJOB") {
		m.fitCount(c, cmd)
	}
	m.compareAtOnce(c, cmd)
}

// fitCount raises the COUNT of a GETJOB until its reply is certain. A node that has enough jobs delivers those, although another node
// may have older ones.
func (m production) fitCount(c *twin, get argv) {
	here := 0
	everywhere := 0
	for _, queue := range get[slices.Index(get, "FROM")+1:] {
		here += c.cluster.p.node.Shards.QueueLen(c.fullName(queue))
		everywhere += c.one.p.node.Shards.QueueLen(c.fullName(queue))
	}
	if here < everywhere {
		i := slices.Index(get, "COUNT") + 1
		count, _ := strconv.Atoi(get[i])
		get[i] = strconv.Itoa(max(count, here+1))
	}
}

func (m *comparison) drawForm(c *twin, forms []form) argv {
	var command string
	sum := 0
	for _, f := range forms {
		sum += f.weight
		if m.rng.IntN(sum) < f.weight {
			command = f.command
		}
	}
	return m.fill(c, "", command)[1:]
}

// compareAtOnce sends a command to both systems, and returns their common reply. It leaves the nodes no time to catch up.
func (m production) compareAtOnce(c *twin, cmd argv) reply {
	before := len(m.delivered)
	want := m.wholeReply(m.one, c.one, cmd)
	got := m.wholeReply(m.cluster, c.cluster, cmd)
	m.noteConsumer(c, m.delivered[before:])
	m.requireEqual(c, []argv{cmd}, want, got)
	m.advance(max(m.one.now, m.cluster.now))
	return want
}

// wholeReply returns the reply of one system. It follows the cursor of a scan to the end.
func (m production) wholeReply(to *side, c *conn, cmd argv) reply {
	r := m.send(to, c, cmd)[0]
	if strings.HasSuffix(cmd[0], "SCAN") && r.parts != nil {
		for page := r; page.parts[0].text != "0"; {
			page = m.send(to, c, slices.Concat(argv{cmd[0], page.parts[0].text}, cmd[2:]))[0]
			r.parts[1].parts = append(r.parts[1].parts, page.parts[1].parts...)
		}
	}
	if cmd.is("QSTAT") && !isError(r.text) {
		return queueState(r)
	}
	return m.essence(to, cmd, r)
}

// queueState reduces a reply of QSTAT to the fields that are no rates, counters or times. It leaves out those that say nothing, because
// an idle queue may exist or not.
func queueState(stat reply) reply {
	var state []string
	for _, name := range []string{"len", "pause", "active", "delayed", "retrying", "dead", "blocked", "incomplete"} {
		if value := stat.field(name); value != "" && value != "0" && value != "none" {
			state = append(state, name, value)
		}
	}
	return reply{text: arrayText(state)}
}
