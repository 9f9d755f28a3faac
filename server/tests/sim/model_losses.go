package sim

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/model"
	"github.com/disqo/disqo/store/unit"
)

// This file checks that unrestricted commands lose nothing: a confirmed job that no command could have removed is still there.

const (
	lossCheck = "still there" // a confirmed job or element exists, unless a command or its TTL could have removed it

	shortestTTL   = 63 * second              // in optionValues
	longestExpiry = expiryTime + roundPeriod // of a list

	soleCopy excuse = "one copy was asked for, and a node has crashed"
)

// ledger has what the clients of a cluster have added, and what they may have removed.
type ledger struct {
	added    []addition
	removals []*removal
	ended    map[string]bool // the jobs that a command has asked to end, by name
	crashed  bool            // a node may have lost its jobs
}

// addition is a job or an element that a reply has confirmed.
type addition struct {
	name, queue string
	database    int
	sentAt      unit.Millis
	oneCopy     bool // the reply did not have to wait for a second one
}

// removal is a command that may take any job out of the queues that it names.
type removal struct {
	cmd      argv
	database int
	until    unit.Millis // jobs that are sent later are safe from it
}

// The commands that are removals. A move is one because it ends the job's id. RENAME also passes an expiry time on.
var (
	removeAtOnce = strings.Fields(`LPOP RPOP LMPOP BLPOP BRPOP BLMPOP LMOVE BLMOVE RPOPLPUSH BRPOPLPUSH LREM LTRIM LSET DEL UNLINK
		QPURGE FLUSHDB FLUSHALL EXPIREAT PEXPIREAT`)
	removeLater = strings.Fields("EXPIRE PEXPIRE RENAME RENAMENX")
)

func (r *removal) mayRemove(a addition) bool {
	inScope := r.database == a.database && (r.cmd.is("FLUSHDB") || r.cmd.has(a.queue))
	return a.sentAt <= r.until && (inScope || r.cmd.is("FLUSHALL"))
}

// record notes a command that is being sent to the cluster. The caller passes its reply to answered, if one comes.
func (m *comparison) record(c *twin, cmd argv) (answered func(reply)) {
	s := m.cluster
	l := &m.ledger
	database := int(c.cluster.client.Database.Load())
	sentAt := s.now
	for _, word := range s.spell(cmd) {
		if id, _, _ := strings.Cut(word, ":"); strings.HasPrefix(id, "D-") {
			name := s.nameOf(id, "") // before NACK can change the body
			l.ended[name] = l.ended[name] || cmd.is("ACKJOB") || cmd.is("FASTACK") || cmd.is("DELJOB")
		}
	}
	if !slices.Contains(removeAtOnce, cmd[0]) && !slices.Contains(removeLater, cmd[0]) {
		atMostOnce := s.pushesAtMostOnce(c, cmd)
		return func(r reply) {
			if atMostOnce || s.pushesAtMostOnce(c, cmd) { // a QSET may run between the command and its reply
				return
			}
			for _, body := range s.confirmedBodies(cmd, r) {
				l.added = append(l.added, addition{"#" + body, cmd[1], database, sentAt, cmd.waitsForOneCopy()})
			}
		}
	}
	open := &removal{cmd, database, math.MaxInt64}
	l.removals = append(l.removals, open)
	return func(r reply) {
		switch {
		case strings.HasPrefix(r.text, "-NOPERM"), strings.HasPrefix(r.text, "-EXECABORT"):
			open.until = 0
		case isError(r.text) && !strings.HasPrefix(r.text, "-WRONGTYPE"): // a leader that has not answered may still run it
		case slices.Contains(removeLater, cmd[0]):
			open.until = s.now + longestExpiry
		default:
			open.until = s.now + cmd.lag()
		}
	}
}

// recordExpiries notes the expiry times that the comparison may have left behind.
func (m *comparison) recordExpiries() {
	c := m.connect(false)
	for database := range 2 {
		m.compare(c, argv{"SELECT", fmt.Sprint(database)})
		for _, queue := range allQueues {
			if ttl := m.exchange(m.one, c.one, []argv{{"PTTL", queue}})[0]; !strings.HasPrefix(ttl.text, "-") {
				m.record(c, argv{"PEXPIRE", queue})(ttl)
			}
		}
	}
	m.hangUp(c)
}

// confirmedBodies returns the bodies of the at-least-once jobs that a command has added, according to its reply.
func (s *side) confirmedBodies(cmd argv, r reply) []string {
	if strings.HasPrefix(r.text, "-") || r.text == "0" || r.text == "nil" {
		return nil
	}
	switch cmd[0] {
	case "LPUSH", "RPUSH", "LPUSHX", "RPUSHX":
		return cmd[2:]
	case "LINSERT":
		return cmd[4:]
	case "ADDJOB":
		id, _, _ := jobid.Parse([]byte(r.text))
		isNew := !cmd.has("UNIQUE") || s.nameOf(r.text, "") == "#"+cmd[2]
		if isNew && !id.AtMostOnce() {
			return cmd[2:3]
		}
	}
	return nil
}

// pushesAtMostOnce reports whether a command adds elements to a list with the setting RETRY 0. Its reply has no id that would show that.
func (s *side) pushesAtMostOnce(c *twin, cmd argv) bool {
	isPush := strings.Contains(cmd[0], "PUSH") || cmd.is("LINSERT")
	return isPush && slices.ContainsFunc(s.procs, func(p *proc) bool {
		if !p.alive {
			return false
		}
		rules := p.node.Rules.Book().For(c.fullName(cmd[1]))
		return rules != nil && rules.Defaults.HasRetry && rules.Defaults.Retry == 0
	})
}

func (c argv) waitsForOneCopy() bool {
	return c.has("ASYNC") || c.sets("SYNC", "1") || c.sets("REPLICATE", "1")
}

// checkLosses looks for the confirmed jobs, in any state but acknowledged. All nodes must run.
func (m *comparison) checkLosses() {
	s := m.cluster
	l := &m.ledger
	present := map[string]bool{}
	for _, p := range s.procs {
		p.node.Shards.ScanJobs(0, -1, nil, func(j *model.Job) bool {
			if j.State != model.Acked && j.End == nil {
				present["#"+string(j.Body)] = true
				present[s.names[j.ID.String()]] = true
			}
			return true
		})
	}
	for _, a := range l.added {
		removed := l.ended[a.name] || slices.ContainsFunc(l.removals, func(r *removal) bool { return r.mayRemove(a) })
		if !removed && s.now < a.sentAt+shortestTTL-second {
			m.requireInvariant(lossCheck, present[a.name], fmt.Sprintf("no node has %s of %s", a.name, a.queue), soleCopy.when(a.oneCopy && l.crashed))
		}
	}
}
