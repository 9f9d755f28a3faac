//go:build integration

package released

import (
	"slices"
	"strings"
	"testing"

	"github.com/disqo/disqo/server/tests/servertest"
)

// settingsScript has the settings of queues, and groups.
const settingsScript = `
QGET
QSET api:* RATE 50 1 BURST 5 ACTIVE 3 BREAKER 5 30 MAXTRIES 5
QSET defaults TTL 1000 RETRY 7 BACKOFF 1 60 KEEP 60 ONEXPIRE dead
QSET shared FAIR GROUPRATE 10 1 GROUPACTIVE 2 GROUPMAXJOBS 1 MAXBYTES 1mb
QSET small MAXJOBS 1
QSET accounts ORDERED
QGET
QGET api:stripe
QGET none
ADDJOB defaults job 0
SHOW $id FULL
ADDJOB small first 0
ADDJOB small second 0
ADDJOB shared first 0 GROUP ann
ADDJOB shared second 0 GROUP ann
ADDJOB accounts charge 0 GROUP bob DELAY 5
ADDJOB accounts open 0 GROUP ann
GETJOB WITHTRIES COUNT 2 FROM accounts
NACK $id FREE DELAY 100 GROUP
ADDJOB accounts charge 0 GROUP ann
GETJOB NOHANG FROM accounts
SHOW $id FULL
QGROUPS accounts
QGROUPS none
QSTAT accounts FULL
QUNSET api:*
QUNSET api:*
QSET q BOGUS
QSET q RATE 1
QSET q ONEXPIRE bogus
`

// searchScript has kept jobs, results, the filters of JSCAN, and the commands for the whole cluster.
const searchScript = `
ADDJOB report May 0 KEEP 3600 UNIQUE may
GETJOB WITHTRIES FROM report
ACKJOB $id RESULT "12 pages"
WAITJOB $id 0 WITHRESULT
SHOW $id FULL
JSCAN BUSYLOOP STATE finished
DELJOB $id CLUSTER
WAITJOB $id 0 WITHRESULT
ADDJOB mail "to ann" 0 UNIQUE ann
QPEEK mail 1 CLUSTER
SHOW $id CLUSTER
SHOW $id FULL CLUSTER
JSCAN BUSYLOOP MATCH *ann* REPLY full
JSCAN BUSYLOOP MATCH *bob*
JSCAN BUSYLOOP UNIQUE ann CLUSTER
QSCAN BUSYLOOP MINLEN 1 CLUSTER
BURY $id REASON broken CLUSTER
WAITJOB $id 0 WITHRESULT
JSCAN BUSYLOOP REASON broken REPLY reasons
KICK mail REASON other
KICK mail REASON broken CLUSTER
BURY $id
KICKJOB $id CLUSTER
PROMOTE $id PRIORITY 3 CLUSTER
ADDJOB late job 0 DELAY 100
JSCAN BUSYLOOP STATE delayed
ENQUEUE $id CLUSTER
WORKERS QUEUE none
WORKERS
WORKERS CLUSTER
SCHEDULE a "0 9, 17 1 * MONDAY" reports run 0 KEEP 60 GROUP ann
SCHEDULE b "@every 1d" reports run 0
SCHEDULES NAME a
RUNSCHEDULE a
RUNSCHEDULE none
PUBLISH disqo:dead:mail forged
ROLE
`

// editScript has the commands that edit, rename, watch and expire lists.
const editScript = `
RPUSH l a c x
LINSERT l BEFORE c b
LINSERT l AFTER none b
LSET l -1 d
LSET l 9 d
LSET none 0 d
LRANGE l 0 -1
RPUSH other a
RENAMENX l other
RENAME l m
RENAME l m
TTL m
PTTL none
EXPIRE m 1000 NX
EXPIRE m 10 GT
PEXPIRE m 1000000
PEXPIREAT m 4102444800000
EXPIREAT m 4102444800
PERSIST m
EXPIRETIME m
PEXPIRETIME none
WATCH m
RPUSH m e
MULTI
LPOP m
EXEC
WATCH m
UNWATCH
CLIENT UNBLOCK 123456
EXPIRE m 0
EXISTS m
FLUSHDB
DBSIZE
FLUSHALL
`

// settings records the replies to what 0.3 and 0.4 added. Of errors only the code is recorded.
func settings(t *testing.T, _ *servertest.Process, seen *facts) {
	for _, protocol := range []string{"2", "3"} {
		for _, s := range []struct{ name, script string }{
			{"settings:", settingsScript}, {"search:", searchScript}, {"edits:", editScript},
			{"failures:", failureScript}, {"sets:", sortedSetScript},
		} {
			c := servertest.Exec(t, "--appendonly", "no").Dial(t)
			c.Do("HELLO", protocol)
			converse(t, c, s.script, func(line, reply string) {
				seen.note(strings.TrimSpace(errorText.ReplaceAllString(reply, "$1")), "RESP"+protocol, s.name, line)
			})
		}
	}
}

// sentinel records what the port for clients of Redis Sentinel answers.
func sentinel(t *testing.T, _ *servertest.Process, seen *facts) {
	port := servertest.Exec(t, "--appendonly", "no", "--sentinel-port", "any").Dial(t).Info("server", "sentinel_port")
	c := servertest.Dial(t, "127.0.0.1:"+port)
	for pair := range slices.Chunk(servertest.Decode(t, c.Do("SENTINEL", "MASTER", "mymaster")).([]any), 2) {
		seen.note("yes", "sentinel: field of SENTINEL MASTER", pair[0].(string))
	}
	converse(t, c, `
SENTINEL GET-MASTER-ADDR-BY-NAME mymaster
SENTINEL GET-MASTER-ADDR-BY-NAME other
SENTINEL MASTER other
SENTINEL SENTINELS mymaster
SENTINEL REPLICAS mymaster
SENTINEL CKQUORUM mymaster
SENTINEL MYID
ROLE
LPUSH l a
SUBSCRIBE +switch-master
`, func(line, reply string) {
		seen.note(strings.TrimSpace(errorText.ReplaceAllString(reply, "$1")), "sentinel:", line)
	})
}
