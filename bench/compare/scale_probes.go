package compare

// probe is something that Scale times. Its scripts are commands, separated by "; ". In them, $n is the number of the repetition,
// and $id the job that an earlier script has added. $mid is half the number of members. Together they leave the fixture at its size.
type probe struct {
	before, timed, after string
	tenant               bool        // the user has only the queues own:*
	examines             []Dimension // its work grows with these
}

func (p probe) name() string {
	switch {
	case p.timed == "":
		return "an idle second"
	case p.tenant:
		return p.timed + " (tenant)"
	}
	return p.timed
}

const (
	queuedJob  = "ADDJOB backlog x 0 PRIORITY 0"
	leasedJob  = queuedJob + "; GETJOB FROM backlog"
	delayedJob = "ADDJOB backlog x 0 DELAY 3600"
	deleteJob  = "ACKJOB $id"

	lowMember    = "ZADD zset -1 new$n"
	middleMember = "ZADD zset $mid.5 new$n"
	highMember   = "ZADD zset inf new$n"
	deleteMember = "ZREM zset new$n"
)

var probes = []probe{
	{}, // the idle node

	// Jobs.
	{timed: "ADDJOB backlog x 0", after: deleteJob},
	{timed: "ADDJOB q:0:mail x 0 UNIQUE $n", after: deleteJob},
	{timed: "ADDJOB fair x 0 GROUP new$n", after: deleteJob},
	{before: "ADDJOB fair x 0 GROUP g$n", timed: "GETJOB FROM fair"},
	{before: queuedJob, timed: "GETJOB FROM backlog", after: deleteJob},
	{before: queuedJob, timed: "SHOW $id", after: deleteJob},
	{before: queuedJob, timed: "SHOW $id CLUSTER", after: deleteJob},
	{before: queuedJob, timed: "DELJOB $id", after: deleteJob},
	{before: queuedJob, timed: "DEQUEUE $id; ENQUEUE $id", after: deleteJob},
	{before: leasedJob, timed: "ACKJOB $id", after: deleteJob},
	{before: leasedJob, timed: "FASTACK $id", after: deleteJob},
	{before: leasedJob, timed: "NACK $id", after: deleteJob},
	{before: leasedJob, timed: "WORKING $id", after: deleteJob},
	{before: leasedJob, timed: "BURY $id; KICKJOB $id", after: deleteJob},
	{before: leasedJob, timed: "BURY $id; KICK backlog", after: deleteJob},
	{before: delayedJob, timed: "PROMOTE $id", after: deleteJob},
	{before: queuedJob + " KEEP 60", timed: "ACKJOB $id; WAITJOB $id 1000"},
	{timed: "JSCAN 0 COUNT 10"},
	{timed: "JSCAN 0 COUNT 10 CLUSTER"},
	{timed: "JSCAN 0 QUEUE backlog STATE dead CLUSTER"},

	// Queues, settings and schedules.
	{timed: "QLEN backlog"},
	{timed: "QLEN backlog CLUSTER"},
	{timed: "QSTAT fair FULL"},
	{timed: "QSTAT backlog CLUSTER"},
	{timed: "MEMORY USAGE backlog"},
	{timed: "QTIMES backlog"},
	{timed: "QTIMES backlog CLUSTER"},
	{timed: "QPEEK backlog 10"},
	{timed: "QPEEK backlog 10 CLUSTER"},
	{timed: "QSCAN 0 COUNT 10"},
	{timed: "QSCAN 0 COUNT 10 CLUSTER"},
	{timed: "QGROUPS fair COUNT 10"},
	{timed: "PAUSE backlog ALL BCAST; PAUSE backlog NONE BCAST"},
	{timed: "ADDJOB purged x 0; QPURGE purged"},
	{timed: "QSET own:1 MAXTRIES 3; QUNSET own:1"},
	{timed: "QSET own:1* MAXTRIES 3; QUNSET own:1*"},
	{timed: "QSET unused RATE 9 1; QUNSET unused"},
	{timed: "QGET q:0:mail"},
	{timed: "SCHEDULE extra @yearly scheduled x 0; UNSCHEDULE extra"},
	{timed: "RUNSCHEDULE s:0", after: deleteJob},
	{timed: "QGET", examines: []Dimension{Patterns}},
	{timed: "SCHEDULES", examines: []Dimension{Patterns}},

	// Lists.
	{timed: "LPUSH list x; RPOP list"},
	{timed: "RPUSH list x; LPOP list"},
	{timed: "LPUSHX list x; BRPOP list 1"},
	{timed: "RPUSHX list x; BLPOP list 1"},
	{timed: "RPUSH list x x; LMPOP 1 list LEFT; BLMPOP 1 1 list LEFT"},
	{timed: "LMOVE list list LEFT RIGHT; BLMOVE list list LEFT RIGHT 1"},
	{timed: "RPOPLPUSH list list; BRPOPLPUSH list list 1"},
	{timed: "LLEN list; EXISTS list; TYPE list"},
	{timed: "LRANGE list 0 9; LINDEX list -1; LPOS list x"},
	{timed: "LINSERT list BEFORE x y; LREM list 1 y"},
	{timed: "LSET list 0 x"},
	{timed: "LPUSH list x; LTRIM list 1 -1"},
	{timed: "RPUSH a x; RENAME a b; RENAMENX b a; DEL a; UNLINK b"},
	{timed: "EXPIRE list 9000; PEXPIRE list 9000000; PERSIST list"},
	{timed: "EXPIREAT list 4000000000; PEXPIREAT list 4000000000000; PERSIST list"},
	{timed: "TTL list; PTTL list; EXPIRETIME list; PEXPIRETIME list"},
	{timed: "WATCH list; MULTI; LLEN list; EXEC"},
	{timed: "MULTI; DISCARD; UNWATCH"},
	{timed: "DBSIZE"},
	{timed: "SCAN 0"},
	{timed: "KEYS own:*"},
	{timed: "SELECT 1; RPUSH a x; FLUSHDB; SELECT 0"},

	// Sorted sets.
	{timed: middleMember, after: deleteMember},
	{before: lowMember, timed: "ZINCRBY zset $mid new$n", after: deleteMember},
	{before: middleMember, timed: deleteMember},
	{before: "ZADD zset $mid.$n1 new$n", timed: "ZREMRANGEBYSCORE zset $mid.$n1 $mid.$n1"},
	{before: "ZADD zset $mid a$n", timed: "ZREMRANGEBYRANK zset $mid $mid"},
	{before: lowMember, timed: "ZPOPMIN zset"},
	{before: highMember, timed: "ZPOPMAX zset"},
	{before: lowMember, timed: "ZMPOP 1 zset MIN"},
	{before: lowMember, timed: "BZPOPMIN zset 1"},
	{before: highMember, timed: "BZPOPMAX zset 1"},
	{before: highMember, timed: "BZMPOP 1 1 zset MAX"},
	{timed: "ZCARD zset"},
	{timed: "ZCOUNT zset 1 $mid"},
	{timed: "ZSCORE zset m$mid"},
	{timed: "ZMSCORE zset m$mid m$n"},
	{timed: "ZRANK zset m$mid"},
	{timed: "ZREVRANK zset m$mid"},
	{timed: "ZRANGE zset $mid $mid"},
	{timed: "ZREVRANGE zset $mid $mid"},
	{timed: "ZRANGEBYSCORE zset -inf inf LIMIT $mid 10"},
	{timed: "ZREVRANGEBYSCORE zset $mid -inf LIMIT 0 10"},
	{timed: "ZSCAN zset 2000000000"},
	{timed: "QPEEK zset 10 CLUSTER"},

	// Channels.
	{timed: "PUBLISH other x"},
	{timed: "SUBSCRIBE other; UNSUBSCRIBE other"},
	{timed: "PSUBSCRIBE other:*; PUNSUBSCRIBE other:*"},
	{timed: "PUBSUB NUMPAT; PUBSUB NUMSUB news:0"},
	{timed: "PUBSUB CHANNELS", examines: []Dimension{Patterns}},

	// Connections and administration.
	{timed: "PING; ECHO x; TIME; RESET"},
	{timed: "HELLO; ROLE"},
	{timed: "INFO"},
	{timed: "CLUSTER INFO; CLUSTER NODES"},
	{timed: "CONFIG GET maxmemory"},
	{timed: "CONFIG SET slowlog-max-len 128"},
	{timed: "COMMAND COUNT; SLOWLOG LEN; LATENCY LATEST; DEBUG STRUCTSIZE"},
	{timed: "ACL LIST"},
	{timed: "CLIENT INFO; CLIENT KILL ID 999999999; CLIENT UNBLOCK 999999999"},
	{timed: "ACL SETUSER other on", examines: []Dimension{Clients}},
	{timed: "CLIENT LIST", examines: []Dimension{Clients}},
	{timed: "WORKERS", examines: []Dimension{Clients}},

	// A tenant does not pay for the others.
	{timed: "AUTH tenant secret", tenant: true},
	{timed: "INFO", tenant: true},
	{timed: "DBSIZE", tenant: true},
	{timed: "KEYS *", tenant: true},
	{timed: "QGET", tenant: true},
}
