package sim

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
	"github.com/disqo/disqo/store/wire"
)

// This file draws the commands of a comparison. Their names and options come from the catalog. Whatever it leaves out to keep
// the replies certain is drawn for unrestricted.go.

// argv is the words of a command.
type argv []string

func (c argv) is(name string) bool  { return c[0] == name }
func (c argv) has(word string) bool { return slices.Contains(c[1:], word) }

// with returns the command with an option, which it may have already.
func (c argv) with(option ...string) argv {
	return append(c.without(option[0], len(option)-1), option...)
}

// without returns the command without an option and its values.
func (c argv) without(option string, values int) argv {
	if i := slices.Index(c[1:], option) + 1; i > 0 {
		return slices.Concat(c[:i], c[i+1+values:])
	}
	return c
}

// lag returns how long after its reply other nodes may not have applied a command, in milliseconds.
func (c argv) lag() unit.Millis {
	switch {
	case c.is("QPURGE"):
		return peerPurgeTime
	case c.is("PAUSE"), c.is("SCHEDULE"), c.is("UNSCHEDULE"), c.is("FASTACK"), c.has("ASYNC"):
		return spreadTime
	case strings.HasSuffix(c[0], "POP"), strings.Contains(c[0], "ZPOP"): // also at a single node, the job ends only when the reply has arrived
		return receiptTime + spreadTime
	}
	return 0
}

// seesTransit reports whether a command may miss a job that is between two nodes, or see one that has just ended.
func (c argv) seesTransit() bool {
	i := slices.IndexFunc(catalog.Commands, func(cmd catalog.Command) bool { return strings.EqualFold(cmd.Name, c[0]) })
	return catalog.Commands[i].Flags&(catalog.ReadOnly|catalog.AllQueues) != 0 && !c.is("SHOW") && !c.flushes()
}

func (c argv) flushes() bool { return strings.HasPrefix(c[0], "FLUSH") }

// readsAllNodes reports whether a command adds up what the nodes have, each at its own moment.
func (c argv) readsAllNodes() bool {
	return slices.Contains(strings.Fields("LLEN LRANGE LINDEX LPOS EXISTS TYPE TTL PTTL EXPIRETIME PEXPIRETIME KEYS SCAN DBSIZE QPEEK QSCAN JSCAN"), c[0])
}

// The queues by their main use. Any command may name any of them. The tenant may access those that begin with a.
var (
	plainQueues   = []string{"a:plain", "b:plain"}
	limitedQueues = []string{"a:limited", "b:limited"}
	listQueues    = []string{"a:list", "b:list"}
	allQueues     = slices.Concat(plainQueues, limitedQueues, listQueues)
	setQueues     = []string{"a:set", "b:set"} // not among those, because a single job would keep all members out
)

const (
	alwaysLimited  = "b:limited"
	scheduledQueue = "a:cron" // it refuses no job, because a run is tried again at times that differ
	manyCopies     = "COPIES" // stands for 2, or for 1 at a single node
	scheduledBody  = "scheduled"
	liveStates     = "STATE QUEUED STATE ACTIVE STATE DELAYED STATE DEAD STATE FINISHED STATE WAIT-REPL"
)

// place says where a command may be.
type place uint8

const (
	anywhere place = iota
	inMulti
)

// generator says how often a command is drawn, and with which arguments. In these, a|b is one of the two, a comma separates words that
// belong together, and ? marks what may be left out. fill knows the words that begin with $. The options of the catalog follow.
type generator struct {
	weight int
	args   string
	place  place
}

var generators = map[string]generator{
	"addjob": {90, "$queue $body 0", inMulti}, "getjob": {80, "$options FROM $queue $queue? $queue|$queue|" + scheduledQueue + "?", anywhere},
	"ackjob": {16, "$delivery $delivery|RESULT,fine|FAILED,r1?", inMulti}, "fastack": {4, "$job $job?", inMulti},
	"nack": {36, "$delivery $delivery?", inMulti}, "working": {16, "$delivery", inMulti}, "bury": {8, "$delivery $delivery?", inMulti},
	"enqueue": {8, "$job $job?", inMulti}, "dequeue": {8, "$job $job?", inMulti}, "promote": {6, "$job", inMulti},
	"kickjob": {8, "$job $job?", inMulti}, "deljob": {4, "$job $job?", anywhere}, "kick": {4, "$queue", anywhere},
	"show": {10, "$job", anywhere}, "waitjob": {3, "$job 100", anywhere}, "jscan": {4, "0", anywhere},
	"qlen": {4, "$queue", anywhere}, "qpeek": {5, "$queue 2|-2|100", anywhere}, "qstat": {2, "$queue", anywhere}, "qscan": {2, "0", anywhere},
	"pause": {5, "$queue NONE|NONE|NONE|NONE|IN|OUT|ALL|STATE", anywhere}, "qpurge": {3, "$queue", anywhere},
	"qset": {3, "a:limited|b:limited|*:plain|a:list", anywhere}, "qunset": {1, "a:limited|*:plain|a:list", anywhere},
	"qget": {1, "$queue?", anywhere}, "qgroups": {3, "a:limited|b:limited", anywhere}, "qtimes": {1, "$queue", anywhere},
	"schedule":   {2, "s1|s2 $minutely " + scheduledQueue + " " + scheduledBody + " 0 TTL 3600 RETRY,5? MAXTRIES,2?", anywhere},
	"unschedule": {1, "s1|s2", anywhere}, "runschedule": {2, "s1|s2", anywhere}, "schedules": {1, "", anywhere},

	"lpush": {8, "$list $new $new?", inMulti}, "rpush": {8, "$list $new $new?", inMulti},
	"lpushx": {1, "$list $new", inMulti}, "rpushx": {1, "$list $new", inMulti},
	"lpop": {2, "$list 2?", inMulti}, "rpop": {2, "$list 2?", inMulti}, "lmpop": {1, "2 $list $list LEFT|RIGHT COUNT,2?", inMulti},
	"blpop": {1, "$list $list? 0.02", inMulti}, "brpop": {1, "$list $list? 0.02", inMulti}, "blmpop": {1, "0.02 1 $list LEFT|RIGHT", inMulti},
	"lmove": {2, "$list $list LEFT|RIGHT LEFT|RIGHT", inMulti}, "blmove": {1, "$list $list LEFT|RIGHT LEFT|RIGHT 0.02", inMulti},
	"rpoplpush": {1, "$list $list", inMulti}, "brpoplpush": {1, "$list $list 0.02", inMulti},
	"llen": {3, "$queue", inMulti}, "lrange": {4, "$queue 0|1 -1|2", inMulti}, "lindex": {1, "$queue 0|1|-1", inMulti},
	"lpos": {1, "$queue $value RANK,-1? COUNT,0? MAXLEN,3?", inMulti}, "lrem": {2, "$list 0|1|-1 $value", inMulti},
	"ltrim": {1, "$list 0|1 -2|3", inMulti}, "linsert": {1, "$list BEFORE|AFTER $value $new", inMulti}, "lset": {1, "$list 0|-1 $new", inMulti},
	"del": {1, "$list $list|$set?", inMulti}, "unlink": {1, "$list|$set", inMulti},
	"exists": {1, "$queue $queue|$set", inMulti}, "type": {1, "$queue|$set", inMulti},
	"rename": {2, "$list,$list|$set,$set", inMulti}, "renamenx": {1, "$list $list", inMulti},
	"keys": {1, "*|a:*", anywhere}, "scan": {1, "0 COUNT 1000 MATCH,a:*?", anywhere}, "dbsize": {1, "", inMulti},
	"expire": {1, "$list $seconds NX|XX?", inMulti}, "pexpire": {2, "$list|$set $ms|0", inMulti}, "persist": {1, "$list", inMulti},
	"expireat": {1, "$list 1|4000000000", inMulti}, "pexpireat": {1, "$list 1|4000000000000", inMulti},
	"ttl": {1, "$list", inMulti}, "pttl": {1, "$list|$set", inMulti}, "expiretime": {1, "$list", inMulti}, "pexpiretime": {1, "$list", inMulti},
	"flushdb": {1, "", inMulti}, "flushall": {1, "", inMulti},
	"watch": {4, "$list $list|$set?", anywhere}, "unwatch": {1, "", anywhere}, "select": {3, "0|0|1", anywhere},

	"zadd": {16, "$set NX|XX|GT|LT|INCR? CH? $score $member $score,$member?", inMulti}, "zincrby": {4, "$set $score $member", inMulti},
	"zpopmin": {1, "$set 2?", inMulti}, "zpopmax": {1, "$set 2?", inMulti}, "zmpop": {1, "2 $set $set MIN|MAX COUNT,2?", inMulti},
	"bzpopmin": {1, "$set $set? 0.02", inMulti}, "bzpopmax": {1, "$set $set? 0.02", inMulti}, "bzmpop": {1, "0.02 1 $set MIN|MAX", inMulti},
	"zcard": {1, "$set", inMulti}, "zcount": {1, "$set -inf|(0 $score", inMulti}, "zscan": {1, "$set 0 MATCH,*1? COUNT,2?", inMulti},
	"zscore": {1, "$set $member", inMulti}, "zmscore": {1, "$set $member $member", inMulti},
	"zrank": {1, "$set $member", inMulti}, "zrevrank": {1, "$set $member", inMulti},
	"zrange": {3, "$set 0,-1|0,1,REV|0,inf,BYSCORE,LIMIT,1,2 WITHSCORES?", inMulti}, "zrevrange": {1, "$set 0|1 -1|2 WITHSCORES?", inMulti},
	"zrangebyscore": {1, "$set -inf $score WITHSCORES? LIMIT,0,2?", inMulti}, "zrevrangebyscore": {1, "$set inf $score WITHSCORES?", inMulti},
	"zrem": {2, "$set $member $member?", inMulti}, "zremrangebyrank": {1, "$set 0|1 1", inMulti}, "zremrangebyscore": {1, "$set 0 $score", inMulti},
}

// longReason has a trace that attributes have no space for.
var longReason = "r1" + strings.Repeat("-", wire.MaxReason)

// optionValues has the arguments of each option that takes some. Each time, and each sum of a lease and a back-off, ends at least
// three seconds after the beginning of a round, and as long before the next one. No TTL ends within the jitter of a back-off.
var optionValues = map[string]string{
	"REPLICATE": "1|" + manyCopies, "SYNC": "1", "DELAY": "4|24", "RETRY": "5|5|25|25|0", "TTL": "63|103", "MAXLEN": "3", "PRIORITY": "1|2000",
	"MAXTRIES": "1|2|3", "BACKOFF": "5,6|27,27", "UNIQUE": "k1|k2", "FOR": "10|30", "KEEP": "25|1000", "GROUP": "g1|g2",
	"TIMEOUT": "20", "COUNT": "1|2|5", "REASON": "r1|r2|" + longReason, "QUEUE": "$queue", "MATCH": "*1*", "MINLEN": "1|2", "IMPORTRATE": "1", "AFTER": "g1",
	"MAXJOBS": "6", "MAXBYTES": "24", "GROUPMAXJOBS": "3", "RATE": "1,5", "BURST": "2", "ACTIVE": "1|2", "BREAKER": "2,5",
	"GROUPRATE": "1,5", "GROUPACTIVE": "1|2", "BODY": "$new", "SEARCH": "R1|1", "MAXCRASHES": "1|2",
}

// optionChances has how often an option is drawn, in per cent, where that is not 25.
var optionChances = map[string]int{"RETRY": 85, "MAXTRIES": 45, "WITHTOKEN": 50, "WITHTRIES": 60, "HELD": 15, "GROUP": 18, "ASYNC": 10, "MAXLEN": 10}

var optionPattern = regexp.MustCompile(`\[([A-Z][^]]*)]`)

// laterOptions removes the options that production.go, replace.go and progress_test.go draw. Here they would change the course of the kept seeds.
var laterOptions = strings.NewReplacer("[SIMILAR text]", "", "[PROGRESS text] [BODY text]", "", "[UNFINISHED]", "", "[REPLACE] [MAXDELAY s]", "",
	"[SAMECAUSE text]", "", "|SOONEST", "")

// optionsOf returns the options of a command in the catalog, in the form of generator.args.
func optionsOf(name string) (options []string) {
	usage, _ := catalog.UsageOf(name)
	usage = laterOptions.Replace(usage)
	for _, match := range optionPattern.FindAllStringSubmatch(usage, -1) {
		option, values, _ := strings.Cut(match[1], " ")
		if values != strings.ToUpper(values) {
			values = optionValues[option]
			if values == "" {
				panic("optionValues lacks " + option + " of " + name)
			}
		}
		options = append(options, option+" "+values)
	}
	return options
}

// draw returns a random command for a client.
func (m *comparison) draw(c *twin, where place) argv {
	var name string
	sum := 0
	for i := range catalog.Commands {
		if g := generators[catalog.Commands[i].Name]; g.weight > 0 && g.place >= where {
			sum += g.weight
			if m.rng.IntN(sum) < g.weight {
				name = catalog.Commands[i].Name
			}
		}
	}
	args := generators[name].args
	if !strings.Contains(args, "$options") {
		args += " $options"
	}
	cmd := m.fill(c, strings.ToUpper(name), args)
	if m.unrestricted {
		return cmd
	}
	return m.limitScope(c, cmd)
}

// drawTransaction returns the commands from MULTI to its end. The list commands of an EXEC do not wait for the owners or the copies
// of jobs, so they come first. One that depends on no job may follow, so that the others run between two of them.
func (m *comparison) drawTransaction(c *twin) []argv {
	var lists, jobs, acks, add []argv
	for range 1 + m.rng.IntN(4) {
		switch cmd := m.draw(c, inMulti).without("CLUSTER", 0); {
		case cmd.is("ADDJOB"):
			// In a cluster, a later job of the same EXEC overtakes one that waits for its key, and MAXLEN does not count
			// one that waits for its copies.
			add = slices.DeleteFunc(add, func(earlier argv) bool {
				isOpen := earlier.has("UNIQUE") || cmd.has("MAXLEN")
				return isOpen && earlier[1] == cmd[1]
			})
			add = append(add, cmd)
		case cmd.is("ACKJOB"), cmd.is("FASTACK"): // beside an ADDJOB, the owner hears of them when that has its copies
			acks = append(acks, cmd)
		case len(cmd) > 1 && strings.HasPrefix(cmd[1], "#"):
			jobs = append(jobs, cmd)
		default:
			lists = append(lists, cmd)
		}
	}
	if len(add) > 1 || slices.ContainsFunc(lists, func(cmd argv) bool { return strings.Contains(cmd[0], "PUSH") || strings.HasSuffix(cmd[0], "MOVE") }) {
		m.besidePushes = append(m.besidePushes, add...)
	}
	jobs = append(jobs, acks...)
	if m.rng.IntN(2) == 0 {
		jobs = append(jobs, argv{"LLEN", "a:unused"})
	}
	return slices.Concat([]argv{{"MULTI"}}, lists, jobs, add, []argv{{m.oneOf("EXEC", "EXEC", "EXEC", "EXEC", "DISCARD")}})
}

func (m *comparison) oneOf(words ...string) string { return words[m.rng.IntN(len(words))] }

// recent returns one of the last words of a list, and now and then an earlier one.
func (m *comparison) recent(list []string, none string) string {
	if len(list) == 0 {
		return none
	}
	return list[max(0, len(list)-1-int(m.rng.ExpFloat64()*4))]
}

// fill returns a command with random arguments of a given form.
func (m *comparison) fill(c *twin, name, args string) argv {
	cmd := argv{name}
	for form := range strings.FieldsSeq(args) {
		form, optional := strings.CutSuffix(form, "?")
		if optional && m.rng.IntN(2) == 0 {
			continue
		}
		for word := range strings.SplitSeq(m.oneOf(strings.Split(form, "|")...), ",") {
			cmd = append(cmd, m.expand(c, name, word)...)
		}
	}
	return cmd
}

func (m *comparison) expand(c *twin, name, word string) []string {
	switch word {
	case "$options":
		return m.drawOptions(c, name)
	case "$limits":
		return m.fill(c, name, "ACTIVE,2|ACTIVE,5|RATE,1,5|ORDERED|GROUPACTIVE,1|FAIR|BREAKER,2,5")[1:]
	case "$ms", "$seconds":
		ms := expiryTime - (m.cluster.now-firstRound)%roundPeriod + unit.Millis(m.rng.Int64N(2)*roundPeriod)
		word = fmt.Sprint(ms / map[string]unit.Millis{"$ms": 1, "$seconds": second}[word])
	case "$minutely":
		word = "* * * * *"
	case "$queue":
		word = m.oneOf(slices.Concat(plainQueues, plainQueues, limitedQueues, allQueues)...)
	case "$plain":
		word = m.oneOf(plainQueues...)
	case "$list":
		word = m.oneOf(listQueues...)
		if m.rng.IntN(12) == 0 {
			word = m.oneOf(allQueues...)
		}
		m.wereLists[word] = true
	case "$set":
		word = m.oneOf(setQueues...)
		if m.rng.IntN(12) == 0 {
			return m.expand(c, name, "$list")
		}
	case "$score":
		word = m.oneOf("-2.5", "0", "1", "1", "7", "1700000000000", "inf")
	case "$member":
		word = fmt.Sprint("m", m.rng.IntN(6))
	case "$body", "$new":
		m.words++
		word = fmt.Sprint("j", m.words)
		m.values = append(m.values, word)
	case "$value":
		word = m.recent(m.values, "none")
	case "$job":
		word = m.oneOf(m.recent(m.jobs, "#none"), m.recent(m.delivered, "#none"))
	case "$delivery":
		latest := m.recent(m.delivered, "#none")
		if m.unrestricted { // often a job that this client had, and that another one has by now
			latest = m.oneOf(latest, m.recent(c.taken, latest))
		}
		word = m.oneOf(latest, latest, latest, latest+":0", latest+":0", latest+":1", m.recent(m.jobs, "#none"))
		if !m.unrestricted && m.isFormerConsumer(c, word) {
			word = "#none"
		}
	}
	if name, _, _ := strings.Cut(word, ":"); !m.unrestricted && name[0] == '#' && c.user == tenant && m.addedAt(name) == 0 {
		word = "#none" // a cluster knows an ended job for a moment, and would refuse one of another queue
	}
	return []string{word}
}

// isFormerConsumer reports whether a command without a token may mean an earlier delivery of its job. Only the node that has made
// that delivery knows this.
func (m *comparison) isFormerConsumer(c *twin, word string) bool {
	name, _, hasToken := strings.Cut(word, ":")
	sendsToken := hasToken && len(m.one.tokens[name]) > 0
	hasOnlyLatest := c.got[name] == 1 && m.consumers[name] == c
	return !sendsToken && c.got[name] > 0 && !hasOnlyLatest
}

// addedAt returns when the single node has made a job, by its clock; 0 if it does not know the job.
func (m *comparison) addedAt(job string) (at unit.Millis) {
	id, _, _ := jobid.Parse([]byte(m.one.ids[job]))
	m.one.procs[0].node.Searcher.Replica(&id, func(j *model.Job, _ model.ReplicaStatus) { at = j.Created.Millis() })
	return at
}

func (m *comparison) drawOptions(c *twin, name string) (words []string) {
	for _, option := range optionsOf(name) {
		chance, special := optionChances[strings.Fields(option)[0]]
		if !special {
			chance = 25
		}
		if m.rng.IntN(100) < chance {
			words = append(words, m.fill(c, name, option)[1:]...)
		}
	}
	return words
}

// limitScope changes a command whose reply would depend on the node by design. A local command gets CLUSTER or BCAST, unless the
// leader serves its queue.
func (m *comparison) limitScope(c *twin, cmd argv) argv {
	local := len(cmd) > 1 && !m.leaderServes(c.fullName(cmd[1]))
	if cmd.is("KICK") || cmd.is("QPURGE") { // of a new list, the leader has only the queued jobs
		local = string(c.fullName(cmd[1])) != alwaysLimited
	}
	switch cmd[0] {
	case "QLEN", "QPEEK", "QSTAT", "KICK":
		if local {
			return cmd.with("CLUSTER")
		}
	case "PAUSE", "QPURGE":
		if deletesFinished := cmd.is("QPURGE") && !cmd.has("STATE"); local || deletesFinished {
			return cmd.with("BCAST")
		}
	case "SHOW", "DELJOB":
		return slices.Compact(cmd).with("CLUSTER")
	case "QSCAN":
		if cmd.has("URGENT") {
			return argv{"QSCAN", "URGENT", "CLUSTER"}
		}
		return cmd.with("MINLEN", m.oneOf("1", "2")).with("BUSYLOOP").with("CLUSTER")
	case "JSCAN":
		if !cmd.has("STATE") {
			cmd = append(cmd, strings.Fields(liveStates)...)
		}
		return cmd.with("BUSYLOOP").with("CLUSTER")
	case "GETJOB":
		cmd = m.withSetFirst(c, cmd)
		if !cmd.has("TIMEOUT") && !cmd.has("NOHANG") {
			return slices.Insert(cmd, 1, "NOHANG")
		}
	case "DEQUEUE":
		for i := 1; i < len(cmd); i++ {
			if m.one.procs[0].clock()-m.addedAt(cmd[i]) > roundLength {
				cmd[i] = "#none" // it would return after whole periods of RETRY, so at any time
			}
		}
	case "RENAME", "RENAMENX": // jobs that two queues got in the same millisecond have no order, even at a single node
		if slices.ContainsFunc(m.besidePushes, func(add argv) bool { return cmd.has(add[1]) && m.addedAt("#"+add[2]) != 0 }) {
			cmd[2] = cmd[1]
		}
	case "LPOP", "RPOP", "LMPOP", "BLPOP", "BRPOP", "BLMPOP":
		m.avoidOpenTurns(c, cmd[1:])
	case "LMOVE", "BLMOVE", "RPOPLPUSH", "BRPOPLPUSH":
		m.avoidOpenTurns(c, cmd[1:2])
	case "NACK":
		if cmd.has("BODY") || cmd.has("YIELD") { // the parts of a command reach their owners in any order
			cmd = cmd.withOneJob()
		}
		if cmd.has("GROUP") {
			return cmd.withOneJob().with("DELAY", "4")
		}
	case "ADDJOB":
		if m.noRetry && cmd.has(manyCopies) && !cmd.has("RETRY") { // only the cluster would be asked for two copies, and refuse
			cmd = cmd.with("RETRY", "5")
		}
		return fitAdd(cmd.withLease(), local)
	case "QSET":
		return m.fitSettings(c, cmd)
	}
	return cmd
}

// withSetFirst drops the queues that a GETJOB names before a sorted set. It reaches the set only if its own node has no jobs of those.
func (m *comparison) withSetFirst(c *twin, get argv) argv {
	first := slices.Index(get, "FROM") + 1
	set := slices.IndexFunc(get[first:], func(queue string) bool { return m.one.procs[0].node.Shards.IsSortedSet(c.fullName(queue)) })
	return slices.Delete(get, first, first+max(0, set))
}

// avoidOpenTurns replaces those sources of a pop in which several groups may wait for their turn. Groups whose timers have ended
// together have no order, even at a single node. compareGet covers such queues.
func (m *comparison) avoidOpenTurns(c *twin, words []string) {
	one := m.one.procs[0].node
	for i, word := range words {
		if name := c.fullName(word); one.Rules.Book().For(name).HasGroups() && one.Shards.QueueLen(name) > 1 {
			m.wereLists[listQueues[0]] = true
			words[i] = listQueues[0]
		}
	}
}

// withOneJob is for a command that may fail for some jobs. Which others it has changed by then is open.
func (c argv) withOneJob() argv {
	if strings.HasPrefix(c[2], "#") {
		return slices.Delete(c, 2, 3)
	}
	return c
}

// withLease adds RETRY where its default would be a tenth of the TTL.
func (c argv) withLease() argv {
	if c.has("TTL") && !c.has("RETRY") {
		return c.with("RETRY", "5")
	}
	return c
}

func (c argv) atMostOnce() bool { return c.sets("RETRY", "0") }

func (c argv) sets(option, value string) bool {
	i := slices.Index(c, option)
	return i > 0 && c[i+1] == value
}

// fitAdd adjusts the options of an ADDJOB, so that a cluster and a single node must reply alike.
func fitAdd(cmd argv, local bool) argv {
	if cmd.atMostOnce() {
		cmd = cmd.with("REPLICATE", "1").without("MAXTRIES", 1).without("BACKOFF", 2)
	}
	if !cmd.has("UNIQUE") {
		cmd = cmd.without("FOR", 1)
	}
	if local {
		cmd = cmd.without("MAXLEN", 1)
	}
	return cmd
}

// fitSettings adjusts the options of a QSET, so that a cluster and a single node must reply alike. Only the leader's count of a
// quota is exact. A queue has either limits or groups: which group gets a scarce slot depends on the jitter of back-offs.
func (m *comparison) fitSettings(c *twin, cmd argv) argv {
	m.noRetry = m.noRetry || cmd.atMostOnce()
	cmd = cmd.withLease()
	queueWide := cmd.without("GROUPRATE", 2).without("GROUPACTIVE", 1).without("GROUPMAXJOBS", 1).without("ORDERED", 0).without("FAIR", 0)
	groups := cmd.without("RATE", 2).without("BURST", 1).without("ACTIVE", 1).without("BREAKER", 2)
	switch {
	case !slices.Contains(limitedQueues, cmd[1]):
		return queueWide.without("MAXJOBS", 1).without("MAXBYTES", 1)
	case m.rng.IntN(2) == 0:
		return groups.with("FAIR")
	case !cmd.has("RATE"):
		queueWide = queueWide.without("BURST", 1)
	}
	return queueWide.with("ACTIVE", m.oneOf("1", "2", "5"))
}
