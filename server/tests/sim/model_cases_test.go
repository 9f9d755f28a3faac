//go:build integration

package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/store/unit"
)

// modelCases are comparisons that random commands seldom make. A line begins with its client: L is at the leader, and A and B are at
// the followers. Semicolons separate the commands of a pipeline.
var modelCases = map[string]string{
	"DBSIZE after FLUSHDB in an EXEC": `
		A ADDJOB q j 0
		B MULTI; FLUSHDB; DBSIZE; KEYS *; EXEC`,
	"LRANGE after FLUSHDB in an EXEC": `
		L ADDJOB q j 0
		B MULTI; FLUSHDB; LRANGE q 0 -1; EXEC`,
	"FLUSHDB while a job moves": strings.Repeat(`
		A GETJOB NOHANG FROM q
		wait 20ms
		L ADDJOB q j 0 REPLICATE 1 RETRY 0; FLUSHDB
		L LLEN q
		wait 30s`, 3),
	"ENQUEUE of a lease that is older than the breaker": `
		A ADDJOB q j 0; GETJOB FROM q
		L QSET q BREAKER 1 50
		wait 200ms
		A ENQUEUE #j CLUSTER
		wait 200ms
		B GETJOB NOHANG FROM q`,
	"the leader counts a new quota exactly": `
		A ADDJOB q j 0
		wait 5s
		A ACKJOB #j
		L QSET q FAIR MAXJOBS 1
		wait 200ms
		B ADDJOB q k 0`,
	"FLUSHDB frees the key of an at-most-once job": `
		A ADDJOB q j 0 RETRY 0 REPLICATE 1 UNIQUE key FOR 100
		B FLUSHDB
		B ADDJOB q k 0 UNIQUE key`,
	"a duplicate in an EXEC needs no room, wherever its key is": `
		A ADDJOB q j 0 REPLICATE 1 DELAY 100 UNIQUE key
		B ADDJOB work w 0
		L PAUSE q IN BCAST
		wait 200ms
		B MULTI; ACKJOB #w; ADDJOB q k 0 UNIQUE other; EXEC
		B MULTI; ACKJOB #j; ADDJOB q l 0 UNIQUE key; EXEC
		B MULTI; ACKJOB #w; ADDJOB q m 0 UNIQUE key; EXEC
		L RPUSH list e
		L MULTI; LPOP list; ADDJOB q n 0 UNIQUE key; EXEC`,
	"a member among the jobs of a command": `
		A ADDJOB q j 0 DELAY 100
		B ADDJOB q k 0 DELAY 100
		L ZADD set 1 m
		L QPEEK set 1
		A ENQUEUE #m #j
		L ENQUEUE #m #k`,
	"ZADD sees the unqueued jobs of a follower": `
		A ADDJOB delayed j 0 REPLICATE 1 DELAY 100
		B ZADD delayed 1 m
		A ADDJOB leased k 0 REPLICATE 1; GETJOB FROM leased
		L ZADD leased 1 m
		A ADDJOB dead l 0 REPLICATE 1; GETJOB FROM dead
		A BURY #l
		A MULTI; DEL dead; ZINCRBY dead 1 m; EXEC
		A ADDJOB dequeued n 0 REPLICATE 1
		A DEQUEUE #n
		B ZADD dequeued 1 m
		A ACKJOB #j #k #l #n
		B ZADD delayed 1 m1; ZADD leased 1 m2; ZADD dead 1 m3; ZADD dequeued 1 m4`,
	"ZADD sees a lease that is older than the limits": `
		A ADDJOB q j 0; GETJOB FROM q
		L QSET q ACTIVE 5
		wait 1s
		B ZADD q 1 m`,
	"ZADD ignores the copies of deleted jobs": `
		A ADDJOB q j 0
		B MULTI; DEL q; ZADD q 1 m; EXEC`,
	"WORKING for a queued job": `
		A ADDJOB q j 0
		B WORKING #j`,
	"WORKING for a delayed job takes no slot": `
		L QSET q ACTIVE 1
		L ADDJOB q j 0 DELAY 100
		L ADDJOB q k 0
		A WORKING #j
		A GETJOB NOHANG FROM q`,
	"the breaker counts BURY at a follower": `
		A ADDJOB q j 0
		A GETJOB FROM q
		wait 1s
		L QSET q BREAKER 1 100
		A BURY #j
		A ADDJOB q k 0
		wait 1s
		B GETJOB NOHANG FROM q`,
	"the breaker counts a failure at a follower": `
		A ADDJOB q j 0
		A GETJOB FROM q
		wait 1s
		L QSET q BREAKER 1 100
		A NACK #j DELAY 0
		wait 1s
		B GETJOB NOHANG FROM q`,
	"the reason of a free NACK before the first delivery": `
		L RPUSH q e
		L ADDJOB q j 0 DELAY 100 KEEP 100
		L NACK #j FREE REASON why
		wait 20ms
		A LPOP q 2
		A SHOW #j FULL
		B SHOW #j FULL`,
	"a push goes before an element that returns": `
		L RPUSH q e f
		L GETJOB FROM q
		L LPUSH q g
		L NACK #e
		L LRANGE q 0 -1`,
	"ACKJOB follows the earlier commands of its EXEC": `
		A ADDJOB q j 0 UNIQUE key
		A GETJOB FROM q
		B MULTI; RPUSH l e; WORKING #j; ACKJOB #j; ADDJOB q k 0 UNIQUE key; LLEN l; EXEC`,
	"QPURGE while a job moves": `
		A GETJOB NOHANG FROM q
		wait 20ms
		L ADDJOB q j 0 ASYNC; QPURGE q STATE QUEUED BCAST`,
	"QPURGE while a job is refused": `
		A GETJOB NOHANG FROM q
		wait 1s
		L ADDJOB q j 0 ASYNC; QPURGE q STATE QUEUED BCAST`,
	"QPURGE spares a job that returns and moves after it": `
		L ADDJOB q j 0
		L GETJOB FROM q
		A GETJOB NOHANG FROM q
		wait 20ms
		L QPURGE q STATE QUEUED BCAST; NACK #j FREE`,
	"FLUSHALL while a job is refused": `
		A GETJOB NOHANG FROM q
		wait 1s
		B ADDJOB q j 0 ASYNC; FLUSHALL`,
	"a job moves after KICK at a holder that has missed announcements": `
		A GETJOB NOHANG FROM q
		L ADDJOB q j 0 MAXTRIES 1
		wait 10ms
		L GETJOB FROM q; NACK #j
		wait 20ms
		B KICK q
		wait 20ms
		L GETJOB TIMEOUT 1000 FROM q`,
	"a node that has refused a job keeps no key": `
		A GETJOB NOHANG FROM q
		wait 1s
		B ADDJOB q j 0 REPLICATE 1 UNIQUE key FOR 100
		wait 20ms
		B DELJOB #j CLUSTER
		wait 20ms
		B ADDJOB q k 0 UNIQUE key`,
	"a late consumer counts after its job has moved": `
		A ADDJOB q j 0 RETRY 5
		A GETJOB FROM q
		wait 7s
		L RPUSH q e
		A WORKING #j
		A WORKING #j
		A NACK #j`,
	"a late consumer does not count after another delivery": `
		A ADDJOB q j 0 RETRY 5
		A GETJOB FROM q
		wait 7s
		B GETJOB FROM q
		A NACK #j
		B NACK #j DELAY 100
		A BURY #j`,
	"a late WORKING for a job that has just ended": `
		A ADDJOB q j 0 RETRY 5
		A GETJOB FROM q
		wait 7s
		A ACKJOB #j; WORKING #j`,
	"WORKING for a job that a follower delays takes no slot": `
		A ADDJOB q j 0 DELAY 10 RETRY 20
		L QSET q ACTIVE 1
		L ADDJOB q k 0
		A WORKING #j
		wait 1s
		A GETJOB NOHANG FROM q
		wait 15s
		A WORKING #j
		wait 17s`,
	"all holders count tries after WITHTRIES": `
		A ADDJOB q j 0
		A GETJOB WITHTRIES FROM q
		A NACK #j FREE
		A DEQUEUE #j
		A NACK #j
		B GETJOB WITHTRIES FROM q`,
	"no holder takes a dequeued job over": `
		A ADDJOB q j 0 RETRY 10
		wait 11s
		A DEQUEUE #j
		wait 8s
		B LLEN q
		wait 3s`,
	"two acknowledgements beside an ADDJOB": `
		A ADDJOB q j 0 REPLICATE 1 KEEP 100; ADDJOB q k 0 REPLICATE 1; ADDJOB q l 0 REPLICATE 1
		A GETJOB WITHTOKEN COUNT 3 FROM q
		A NACK #j #k #l DELAY 0
		A GETJOB WITHTOKEN COUNT 3 FROM q
		B MULTI; ACKJOB #j:0; ACKJOB #j RESULT late; ACKJOB #k:1; ACKJOB #k; ACKJOB #l:1 #l:0; ADDJOB q m 0; EXEC
		wait 20ms`,
	"ACKJOB beside an ADDJOB while its job arrives": `
		B GETJOB NOHANG FROM q
		wait 20ms
		A ADDJOB q i 0 REPLICATE 1; ADDJOB q j 0 REPLICATE 1
		wait 20ms
		B GETJOB FROM q; MULTI; ACKJOB #j; ADDJOB p k 0; EXEC`,
	"a deleted list loses its expiry time": `
		A ADDJOB q j 0 REPLICATE 1
		A GETJOB FROM q
		L RPUSH q e; EXPIRE q 100; FLUSHDB
		wait 20ms
		A NACK #j
		L TTL q`,
	"new limits count the at-most-once jobs of a follower": `
		A ADDJOB q j 0 RETRY 0 REPLICATE 1 KEEP 1000; ADDJOB q k 0 RETRY 0 REPLICATE 1 DELAY 100; ADDJOB q dead 0 RETRY 0 REPLICATE 1
		A GETJOB FROM q; BURY #dead
		L QSET q ORDERED MAXJOBS 3
		B ADDJOB q l 0
		wait 70s
		B ADDJOB q m 0
		A ACKJOB #j
		B ADDJOB q n 0
		B GETJOB NOHANG FROM q
		wait 40s
		B GETJOB NOHANG FROM q`,
	"QPURGE while a job moves twice": `
		A GETJOB NOHANG FROM q
		wait 20ms
		B GETJOB TIMEOUT 20 FROM q
		L ADDJOB q j 0 ASYNC; QPURGE q STATE QUEUED BCAST`,
	"QPURGE while a job with KEEP moves": `
		A GETJOB NOHANG FROM q
		wait 20ms
		L ADDJOB q j 0 KEEP 100
		A QPURGE q BCAST`,
	"new limits count a dequeued at-most-once job": `
		A ADDJOB q j 0 RETRY 0 REPLICATE 1; DEQUEUE #j
		L QSET q ACTIVE 2 MAXJOBS 1
		B ADDJOB q k 0
		wait 70s
		B ADDJOB q l 0
		B SHOW #j CLUSTER
		B ENQUEUE #j
		A GETJOB NOHANG FROM q`,
	"a dequeued job is not held any more": `
		A ADDJOB q j 0
		A GETJOB HELD FROM q
		B GETJOB NOHANG FROM q
		wait 20ms
		A ENQUEUE #j; DEQUEUE #j
		A reconnects`,
	"a watch sees an element that came and went": `
		A ADDJOB q j 0
		B WATCH q
		L LPUSH q e
		L LPOP q
		B MULTI; RPUSH other x; EXEC`,
	"held returns count across nodes": `
		A ADDJOB q j 0` + strings.Repeat(`
		A GETJOB HELD FROM q
		A reconnects
		B GETJOB HELD FROM q
		B reconnects`, 2),
}

// Each case runs with both profiles.
func TestCasesOfTheModel(t *testing.T) {
	t.Parallel()
	for name, script := range modelCases {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(4) {
				s := newSim(Options{Seed: seed, Time: time.Millisecond})
				s.recoverPanics(func() { compareScript(t, s, script) })
				require.Nil(t, s.failure, "seed %d: %v", seed, s.failure)
			}
		})
	}
}

func compareScript(t *testing.T, s *sim, script string) {
	m := &comparison{s: s, rng: rand.New(rand.NewPCG(s.o.Seed, 1))}
	m.one = m.newSide(1)
	m.cluster = m.newSide(3)
	m.one.profile.disque = s.o.Seed%2 == 0
	m.cluster.profile.disque = m.one.profile.disque
	defer m.end()
	m.start()
	m.advance(firstRound)
	leader := slices.IndexFunc(m.cluster.procs, func(p *proc) bool { return p.node.Leader.Leads() })
	connect := func(i int) *twin {
		return &twin{one: m.one.procs[0].connect(), cluster: m.cluster.procs[(leader+i)%3].connect()}
	}
	m.clients = []*twin{connect(0), connect(1), connect(2)}
	for line := range strings.Lines(strings.TrimSpace(script)) {
		who, what, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch i := strings.Index("LAB", who); {
		case who == "wait":
			d, err := time.ParseDuration(what)
			require.NoError(t, err)
			m.advance(m.cluster.now + unit.Millis(d.Milliseconds()))
		case strings.HasPrefix(what, "polls "): // the jobs may be at another node
			m.compareGet(m.clients[i], strings.Fields("GETJOB NOHANG"+what[len("polls"):]))
		case what == "reconnects":
			m.hangUp(m.clients[i])
			m.clients[i] = connect(i)
		default:
			var pipeline []argv
			for cmd := range strings.SplitSeq(what, ";") {
				pipeline = append(pipeline, strings.Fields(cmd))
			}
			m.compare(m.clients[i], pipeline...)
		}
	}
	m.totalsAreLate = true
	m.compareAllJobs()
}

// A follower keeps a job for its polling consumers for half a second. That must not end while a part of their GETJOB is at the leader.
func TestSplitGetJobKeepsItsShare(t *testing.T) {
	t.Parallel()
	requireKeptShare(t, "COUNT 2 FROM plain limited")
	requireKeptShare(t, "FROM limited plain")
}

func requireKeptShare(t *testing.T, options string) {
	for wait := 480; wait < 620; wait += 3 {
		s := newSim(Options{Seed: 1, Time: time.Millisecond})
		s.recoverPanics(func() {
			compareScript(t, s, fmt.Sprintf(`
				L QSET limited ACTIVE 5
				B GETJOB NOHANG FROM plain
				wait 20ms
				A GETJOB NOHANG FROM plain
				A ADDJOB plain j 0
				wait %dms
				A polls %s`, wait, options))
		})
		require.Nil(t, s.failure, "%s after %d ms: %v", options, wait, s.failure)
	}
}
