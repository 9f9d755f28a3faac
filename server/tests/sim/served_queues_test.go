package sim

import (
	"fmt"
	"strings"
	"testing"
)

// commandsBeside returns a function that compares commands of the Redis protocol, at the node of a client of tubes.
func commandsBeside(m *tubeComparison, c *tubeTwin) func(commands ...string) {
	client := &twin{one: m.one.procs[0].connect(), cluster: c.cluster.p.connect()}
	return func(commands ...string) {
		for _, command := range commands {
			numbered := m.jobs
			m.comparison.compare(client, strings.Fields(command))
			m.jobs = numbered
		}
	}
}

// The successor of a frozen leader answers for a queue only when it has the whole backlog, however the jobs got there.
func TestBacklogOutlastsAFrozenLeader(t *testing.T) {
	t.Parallel()
	compareCase(t, func(m *tubeComparison, c *tubeTwin, leader *proc) {
		do := commandsBeside(m, c)
		do("QSET ttl-* TTL 86400")
		m.advance(m.cluster.now + second)
		for i := range 5 {
			m.compare(c, "use ttl-tube", fmt.Sprint("put 0 0 1000 4\r\njob", i), "use late", fmt.Sprint("put 0 1 1000 5\r\njob1", i))
			do(fmt.Sprint("LPUSH ttl-list e", i), fmt.Sprint("LPUSH ttl-old r", i), fmt.Sprint("ZADD ttl-set 1 m", i))
			do(fmt.Sprintf("ADDJOB source s%d 0", i), "LMOVE source moved LEFT RIGHT", fmt.Sprintf("ADDJOB mixed a%d 0", i))
		}
		do("RENAME ttl-old renamed", "RPUSH mixed last")
		m.advance(m.cluster.now + 2*second)
		m.cluster.faults.freeze(leader, minute)
		for _, wait := range []int64{6 * second, 2 * minute} {
			m.advance(m.cluster.now + wait)
			do("LRANGE ttl-list 0 -1", "LRANGE renamed 0 -1", "LRANGE moved 0 -1", "LRANGE mixed 0 -1", "ZCARD ttl-set")
			m.compare(c, "use ttl-tube", "peek-ready", "use late", "peek-ready")
		}
	})
}

// ADDJOB leaves jobs at a follower, and the leader holds few of them.
func TestKickReachesTheJobsOfFollowers(t *testing.T) {
	t.Parallel()
	for _, options := range []string{"", "REPLICATE 1", "REPLICATE 1 RETRY 0", "TTL 4294967295"} {
		t.Run(options, func(t *testing.T) {
			compareCase(t, func(m *tubeComparison, c *tubeTwin, _ *proc) {
				do := commandsBeside(m, c)
				for i := range 8 {
					do(fmt.Sprintf("ADDJOB mail late%d 0 DELAY 600 %s", i, options))
					do(fmt.Sprintf("ADDJOB mail dead%d 0 %s", i, options), fmt.Sprint("BURY #dead", i))
				}
				do("ADDJOB mail leased 0", "GETJOB FROM mail")
				m.advance(m.cluster.now + 2*second)
				m.compare(c, "stats-tube mail", "use mail")
				for range 3 {
					m.compare(c, "kick 100", "stats-tube mail")
				}
			})
		})
	}
}
