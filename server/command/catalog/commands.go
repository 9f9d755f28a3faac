package catalog

// everyone is for commands that need no right.
var everyone = ACL{Category: Open}

// Commands has all commands in the order in which COMMAND shows them: first those of Disque, in its order.
var Commands = []Command{
	{Name: "auth", Arity: -2, Flags: ReadOnly | Loading | Fast | BeforeAuth | Immediate | Secret, ACL: everyone, Usage: []string{
		"AUTH [user] password",
	}},
	{Name: "ping", Arity: -1, Flags: ReadOnly | Fast | Subscribed, ACL: everyone},
	{Name: "info", Arity: -1, Flags: ReadOnly | Loading, ACL: ACL{"inspect", 10}, Usage: []string{
		"INFO [section]",
	}},
	{Name: "shutdown", Arity: -1, Flags: ReadOnly | Admin | Loading | NotInMulti, ACL: ACL{"admin", 39}, Usage: []string{
		"SHUTDOWN [REWRITE-AOF]",
	}},
	{Name: "monitor", Arity: 1, Flags: ReadOnly | Admin | NotInMulti | AllQueues, ACL: ACL{"admin", 38}},
	{Name: "debug", Arity: -2, Flags: Admin | NotInMulti, ACL: ACL{"admin", 36}, Usage: []string{
		"DEBUG FLUSHALL",
		"DEBUG SLEEP seconds",
		"DEBUG ERROR text",
		"DEBUG STRUCTSIZE",
	}},
	{Name: "config", Arity: -2, Flags: ReadOnly | Admin | Secret, ACL: ACL{"admin", 35}, Usage: []string{
		"CONFIG GET pattern",
		"CONFIG SET name value [name value ...]",
		"CONFIG RESETSTAT",
		"CONFIG REWRITE",
	}},
	{Name: "cluster", Arity: -2, Flags: ReadOnly | Admin, ACL: ACL{"admin", 34}, Sub: []Sub{{"info", ACL{"inspect", 17}}, {"nodes", ACL{"inspect", 18}}, {"myid", ACL{"inspect", 19}}}, Usage: []string{
		"CLUSTER MEET host port [bus-port]",
		"CLUSTER NODES",
		"CLUSTER MYID",
		"CLUSTER INFO",
		"CLUSTER CANSTOP",
		"CLUSTER FORGET id",
		"CLUSTER RESET [SOFT|HARD]",
		"CLUSTER LEAVING [YES|NO]",
		"CLUSTER RECOVER",
		"CLUSTER SAVECONFIG",
	}},
	{Name: "client", Arity: -2, Flags: ReadOnly | Admin, ACL: everyone, Sub: []Sub{{"list", ACL{"admin", 31}}, {"kill", ACL{"admin", 32}}, {"pause", ACL{"admin", 33}}, {"unblock", ACL{Category: "admin"}}}, Usage: []string{
		"CLIENT LIST [TYPE NORMAL]",
		"CLIENT INFO",
		"CLIENT ID",
		"CLIENT GETNAME",
		"CLIENT SETNAME name",
		"CLIENT SETINFO LIB-NAME|LIB-VER text",
		"CLIENT CAPA LEAVING",
		"CLIENT KILL ip:port | [ID n] [ADDR ip:port] [TYPE NORMAL] [SKIPME YES|NO]",
		"CLIENT PAUSE ms",
		"CLIENT UNBLOCK id [TIMEOUT|ERROR]",
		"CLIENT REPLY ON|OFF|SKIP",
		"CLIENT TRACKING ON|OFF [option ...]",
		"CLIENT CACHING YES|NO",
		"CLIENT NO-EVICT ON|OFF",
		"CLIENT NO-TOUCH ON|OFF",
	}},
	{Name: "slowlog", Arity: -2, Flags: ReadOnly, ACL: ACL{"admin", 40}, Wide: []string{"get"}, Usage: []string{
		"SLOWLOG GET [n]",
		"SLOWLOG LEN",
		"SLOWLOG RESET",
	}},
	{Name: "time", Arity: 1, Flags: ReadOnly | Fast, ACL: everyone},
	{Name: "command", Arity: 0, Flags: ReadOnly | Loading, ACL: everyone, Usage: []string{
		"COMMAND COUNT",
		"COMMAND DOCS [name ...]",
		"COMMAND INFO [name ...]",
		"COMMAND LIST",
	}},
	{Name: "latency", Arity: -2, Flags: ReadOnly | Admin | Loading, ACL: ACL{"admin", 37}, Usage: []string{
		"LATENCY LATEST",
		"LATENCY HISTORY event",
		"LATENCY GRAPH event",
		"LATENCY DOCTOR",
		"LATENCY RESET [event ...]",
	}},
	{Name: "hello", Arity: -1, Flags: ReadOnly | Fast | BeforeAuth | Secret | NotInMulti, ACL: everyone, Usage: []string{
		"HELLO [2|3 [AUTH user password] [SETNAME name]]",
	}},
	{Name: "addjob", Arity: -4, Flags: Write | DenyOOM | Fast | Overtakes | NamesQueue, ACL: ACL{"produce", 1}, Usage: []string{
		"ADDJOB queue body ms-timeout [REPLICATE n] [SYNC n] [DELAY s] [RETRY s] [TTL s] [MAXLEN n] [PRIORITY n] [MAXTRIES n] [BACKOFF base max] [UNIQUE key] [FOR s] [REPLACE] [MAXDELAY s] [KEEP s] [GROUP key] [FOLLOWUP] [ASYNC]",
	}},
	{Name: "ackjob", Arity: -1, Flags: Write | Fast | Overtakes | NamesJobs, ACL: ACL{"consume", 3}},
	{Name: "deljob", Arity: -1, Flags: Write | Fast | NamesJobs, ACL: ACL{"admin", 20}, Usage: []string{
		"DELJOB id [id ...] [UNFINISHED] [CLUSTER]",
	}},
	{Name: "show", Arity: 2, Flags: ReadOnly | Fast | TakesFull | TakesCluster | TakesBoth | NamesJobs, ACL: ACL{"inspect", 11}, Usage: []string{
		"SHOW id [FULL] [CLUSTER]",
	}},
	{Name: "loadjob", Arity: 2, Flags: Write, ACL: ACL{"admin", 26}},
	{Name: "bgrewriteaof", Arity: 1, Flags: ReadOnly | Admin, ACL: ACL{"admin", 30}},
	{Name: "qlen", Arity: 2, Flags: ReadOnly | Fast | TakesCluster | NamesQueue, ACL: ACL{"inspect", 12}, Usage: []string{
		"QLEN queue [CLUSTER]",
	}},
	{Name: "qpeek", Arity: 3, Flags: ReadOnly | TakesCluster | NamesQueue, ACL: ACL{"inspect", 13}, Usage: []string{
		"QPEEK queue count [CLUSTER]",
	}},
	{Name: "qstat", Arity: 2, Flags: ReadOnly | Fast | TakesFull | TakesCluster | NamesQueue, ACL: ACL{"inspect", 14}, Usage: []string{
		"QSTAT queue [FULL|CLUSTER]",
	}},
	{Name: "qscan", Arity: -1, Flags: ReadOnly, ACL: ACL{"inspect", 15}, Usage: []string{
		"QSCAN [cursor] [COUNT n] [BUSYLOOP] [MINLEN n] [MAXLEN n] [IMPORTRATE n] [URGENT] [CLUSTER]",
	}},
	{Name: "jscan", Arity: -1, Flags: ReadOnly, ACL: ACL{"inspect", 16}, Usage: []string{
		"JSCAN [cursor] [COUNT n] [BUSYLOOP] [QUEUE q] [STATE QUEUED|ACTIVE|DELAYED|RETRYING|SCHEDULED|DEAD|FINISHED|ACKED|WAIT-REPL]... " +
			"[MATCH pattern] [SEARCH text] [UNIQUE key] [REASON text] [SIMILAR text] [SAMECAUSE text] [LATEST|SOONEST] [REPLY ID|ALL|FULL|REASONS] [CLUSTER]",
	}},
	{Name: "enqueue", Arity: -1, Flags: Write | DenyOOM | Fast | NamesJobs, ACL: ACL{"consume", 8}, Usage: []string{
		"ENQUEUE id [id ...] [CLUSTER]",
	}},
	{Name: "nack", Arity: -1, Flags: Write | DenyOOM | Fast | Overtakes | NamesJobs, ACL: ACL{"consume", 5}, Usage: []string{
		"NACK id [id ...] [DELAY s] [FREE] [YIELD] [GROUP] [REASON text] [TTL s] [BODY text]",
	}},
	{Name: "dequeue", Arity: -1, Flags: Write | Fast | NamesJobs, ACL: ACL{"consume", 9}},
	{Name: "working", Arity: 2, Flags: Write | Fast | TakesTexts | NamesJobs, ACL: ACL{"consume", 6}, Usage: []string{
		"WORKING id [PROGRESS text] [BODY text]",
	}},
	{Name: "pause", Arity: -3, Flags: ReadOnly | Fast | NamesQueue, ACL: ACL{"admin", 24}, Usage: []string{
		"PAUSE queue NONE|IN|OUT|ALL|STATE [BCAST]",
	}},
	{Name: "getjob", Arity: -2, Flags: Write | Fast, ACL: ACL{"consume", 2}, Usage: []string{
		"GETJOB [NOHANG] [TIMEOUT ms] [COUNT n] [WITHCOUNTERS] [WITHTOKEN] [WITHTRIES] [WITHKICKS] [WITHCRASHES] [HELD] FROM queue [queue ...]",
	}},
	{Name: "fastack", Arity: -1, Flags: Write | Fast | Overtakes | NamesJobs, ACL: ACL{"consume", 4}},
	{Name: "bury", Arity: -2, Flags: Write | Fast | NamesJobs, ACL: ACL{"consume", 7}, Usage: []string{
		"BURY id [id ...] [REASON text] [CLUSTER]",
	}},
	{Name: "kick", Arity: -2, Flags: Write | DenyOOM | NamesQueue, ACL: ACL{"admin", 21}, Usage: []string{
		"KICK queue [COUNT n] [REASON text] [SIMILAR text] [SAMECAUSE text] [CLUSTER]",
	}},
	{Name: "kickjob", Arity: -2, Flags: Write | DenyOOM | Fast | NamesJobs, ACL: ACL{"admin", 22}, Usage: []string{
		"KICKJOB id [id ...] [CLUSTER]",
	}},
	{Name: "promote", Arity: -2, Flags: Write | Fast | NamesJobs, ACL: ACL{"admin", 23}, Usage: []string{
		"PROMOTE id [PRIORITY n] [CLUSTER]",
	}},
	{Name: "qpurge", Arity: -2, Flags: Write | NamesQueue, ACL: ACL{"admin", 25}, Usage: []string{
		"QPURGE queue [STATE QUEUED|ACTIVE|DELAYED|WAIT-REPL|DEAD]... [BCAST]",
	}},
	{Name: "backup", Arity: 2, Flags: ReadOnly | Admin | NotInMulti, ACL: ACL{"admin", 29}},
	{Name: "acl", Arity: -2, Flags: Admin | Secret, ACL: ACL{"admin", 27}, Wide: []string{"setuser", "log"}, Sub: []Sub{{"whoami", everyone}}, Usage: []string{
		"ACL SETUSER name [rule ...]",
		"ACL GETUSER name",
		"ACL DELUSER name [name ...]",
		"ACL LIST",
		"ACL USERS",
		"ACL WHOAMI",
		"ACL CAT [category]",
		"ACL LOG [count | RESET]",
	}},

	{Name: "waitjob", Arity: 3, Flags: ReadOnly | TakesResult | NamesJobs, ACL: ACL{Category: "inspect"}, Usage: []string{
		"WAITJOB id ms-timeout [WITHRESULT]",
	}},
	{Name: "schedule", Arity: -6, Flags: Write | DenyOOM, ACL: ACL{Category: "admin"}, Usage: []string{
		"SCHEDULE name when queue body ms-timeout [option of ADDJOB]... [CATCHUP|NOCATCHUP]",
	}},
	{Name: "unschedule", Arity: 2, Flags: Write, ACL: ACL{Category: "admin"}},
	{Name: "runschedule", Arity: 2, Flags: Write | DenyOOM, ACL: ACL{Category: "admin"}},
	{Name: "workers", Arity: -1, Flags: ReadOnly, ACL: ACL{Category: "inspect"}, Usage: []string{
		"WORKERS [QUEUE q] [CLUSTER]",
	}},
	{Name: "schedules", Arity: -1, Flags: ReadOnly, ACL: ACL{Category: "inspect"}},
	{Name: "qset", Arity: -2, Flags: Write, ACL: ACL{Category: "settings"}, Usage: []string{
		"QSET pattern [TTL s] [RETRY s] [MAXTRIES n] [MAXCRASHES n] [BACKOFF base max] [KEEP s] [MAXJOBS n] [MAXBYTES size] [GROUPMAXJOBS n] [ONEXPIRE DROP|DEAD] " +
			"[RATE n s] [BURST n] [ACTIVE n] [GROUPRATE n s] [GROUPACTIVE n] [ORDERED] [FAIR] [BREAKER n s]",
	}},
	{Name: "qunset", Arity: 2, Flags: Write, ACL: ACL{Category: "settings"}},
	{Name: "qget", Arity: -1, Flags: ReadOnly, ACL: ACL{Category: "inspect"}, Usage: []string{
		"QGET [queue]",
	}},
	{Name: "qgroups", Arity: -2, Flags: ReadOnly | NamesQueue, ACL: ACL{Category: "inspect"}, Usage: []string{
		"QGROUPS queue [AFTER key] [COUNT n]",
	}},
	{Name: "import", Arity: -3, Flags: Write | NotInMulti, ACL: ACL{Category: "produce"}, Usage: []string{
		"IMPORT [DRYRUN] [ATMOSTONCE] [FORCE] RECORDS chunk [chunk ...]",
	}},
	{Name: "export", Arity: -2, Flags: ReadOnly | NotInMulti, ACL: ACL{Category: "inspect"}, Usage: []string{
		"EXPORT JOBS|OTHER|LIMITS|DOWN [cursor] [MATCH pattern]... [STATE QUEUED|DELAYED|LEASED|DEAD|FINISHED]...",
	}},
	{Name: "qtimes", Arity: 2, Flags: ReadOnly | TakesCluster | NamesQueue, ACL: ACL{Category: "inspect"}, Usage: []string{
		"QTIMES queue [CLUSTER]",
	}},
	{Name: "memory", Arity: -2, Flags: ReadOnly, ACL: ACL{Category: "inspect"}, Usage: []string{
		"MEMORY USAGE key [SAMPLES count]",
		"MEMORY HELP",
	}},

	// The commands of Redis for lists.
	{Name: "lpush", Arity: -3, Flags: Write | DenyOOM | Fast | Overtakes, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "rpush", Arity: -3, Flags: Write | DenyOOM | Fast | Overtakes, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "lpushx", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "rpushx", Arity: -3, Flags: Write | DenyOOM | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "lpop", Arity: -2, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "rpop", Arity: -2, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "blpop", Arity: -3, Flags: Write, Keys: Keys{1, -2}, ACL: ACL{Category: "consume"}},
	{Name: "brpop", Arity: -3, Flags: Write, Keys: Keys{1, -2}, ACL: ACL{Category: "consume"}},
	{Name: "lmpop", Arity: -4, Flags: Write, ACL: ACL{Category: "consume"}},
	{Name: "blmpop", Arity: -5, Flags: Write, ACL: ACL{Category: "consume"}},
	{Name: "lmove", Arity: 5, Flags: Write | DenyOOM, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "blmove", Arity: 6, Flags: Write | DenyOOM, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "rpoplpush", Arity: 3, Flags: Write | DenyOOM, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "brpoplpush", Arity: 4, Flags: Write | DenyOOM, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "llen", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "lrange", Arity: 4, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "lindex", Arity: 3, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "lpos", Arity: -3, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "lrem", Arity: 4, Flags: Write, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "ltrim", Arity: 4, Flags: Write, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "del", Arity: -2, Flags: Write, Keys: Keys{1, -1}, ACL: ACL{Category: "consume"}},
	{Name: "unlink", Arity: -2, Flags: Write, Keys: Keys{1, -1}, ACL: ACL{Category: "consume"}},
	{Name: "exists", Arity: -2, Flags: ReadOnly | Fast, Keys: Keys{1, -1}, ACL: ACL{Category: "inspect"}},
	{Name: "type", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "keys", Arity: 2, Flags: ReadOnly, ACL: ACL{Category: "inspect"}},
	{Name: "scan", Arity: -2, Flags: ReadOnly, ACL: ACL{Category: "inspect"}},
	{Name: "dbsize", Arity: 1, Flags: ReadOnly | Fast, ACL: ACL{Category: "inspect"}},
	{Name: "qfilledby", Arity: 3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "linsert", Arity: 5, Flags: Write | DenyOOM, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "lset", Arity: 4, Flags: Write | DenyOOM, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "rename", Arity: 3, Flags: Write, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "renamenx", Arity: 3, Flags: Write, Keys: Keys{1, 2}, ACL: ACL{Category: "consume"}},
	{Name: "expire", Arity: -3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "pexpire", Arity: -3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "expireat", Arity: -3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "pexpireat", Arity: -3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "persist", Arity: 2, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "ttl", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "pttl", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "expiretime", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "pexpiretime", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "flushdb", Arity: -1, Flags: Write | AllQueues, ACL: ACL{Category: "admin"}},
	{Name: "flushall", Arity: -1, Flags: Write | AllQueues, ACL: ACL{Category: "admin"}},
	{Name: "watch", Arity: -2, Flags: ReadOnly | Fast | Immediate, Keys: Keys{1, -1}, ACL: ACL{Category: "inspect"}},
	{Name: "unwatch", Arity: 1, Flags: ReadOnly | Fast, ACL: everyone},

	// The commands of Redis for sorted sets.
	{Name: "zadd", Arity: -4, Flags: Write | DenyOOM | Fast | Overtakes, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "zincrby", Arity: 4, Flags: Write | DenyOOM | Fast | Overtakes, Keys: Keys{1, 1}, ACL: ACL{Category: "produce"}},
	{Name: "zscore", Arity: 3, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zmscore", Arity: -3, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrank", Arity: 3, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrevrank", Arity: 3, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zcard", Arity: 2, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zcount", Arity: 4, Flags: ReadOnly | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrange", Arity: -4, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrevrange", Arity: -4, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrangebyscore", Arity: -4, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrevrangebyscore", Arity: -4, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zscan", Arity: -3, Flags: ReadOnly, Keys: Keys{1, 1}, ACL: ACL{Category: "inspect"}},
	{Name: "zrem", Arity: -3, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "zremrangebyrank", Arity: 4, Flags: Write, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "zremrangebyscore", Arity: 4, Flags: Write, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "zpopmin", Arity: -2, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "zpopmax", Arity: -2, Flags: Write | Fast, Keys: Keys{1, 1}, ACL: ACL{Category: "consume"}},
	{Name: "bzpopmin", Arity: -3, Flags: Write, Keys: Keys{1, -2}, ACL: ACL{Category: "consume"}},
	{Name: "bzpopmax", Arity: -3, Flags: Write, Keys: Keys{1, -2}, ACL: ACL{Category: "consume"}},
	{Name: "zmpop", Arity: -4, Flags: Write, ACL: ACL{Category: "consume"}},
	{Name: "bzmpop", Arity: -5, Flags: Write, ACL: ACL{Category: "consume"}},

	{Name: "multi", Arity: 1, Flags: ReadOnly | Fast | Immediate, ACL: everyone},
	{Name: "exec", Arity: 1, Flags: Write | Immediate, ACL: everyone},
	{Name: "discard", Arity: 1, Flags: ReadOnly | Fast | Immediate, ACL: everyone},
	{Name: "echo", Arity: 2, Flags: ReadOnly | Fast, ACL: everyone},
	{Name: "select", Arity: 2, Flags: ReadOnly | Fast, ACL: everyone},
	{Name: "readonly", Arity: 1, Flags: ReadOnly | Fast, ACL: everyone},
	{Name: "reset", Arity: 1, Flags: ReadOnly | Fast | BeforeAuth | Immediate | Subscribed, ACL: everyone},
	{Name: "quit", Arity: 0, Flags: ReadOnly | Fast | BeforeAuth | Immediate | Subscribed, ACL: everyone},
	{Name: "publish", Arity: 3, Flags: PubSub | Loading | Fast | NamesChannel, ACL: ACL{Category: "produce"}},
	{Name: "subscribe", Arity: -2, Flags: PubSub | Loading | NamesChannels | Subscribed, ACL: ACL{Category: "consume"}},
	{Name: "unsubscribe", Arity: -1, Flags: PubSub | Loading | Subscribed, ACL: ACL{Category: "consume"}},
	{Name: "psubscribe", Arity: -2, Flags: PubSub | Loading | NamesPatterns | Subscribed, ACL: ACL{Category: "consume"}},
	{Name: "punsubscribe", Arity: -1, Flags: PubSub | Loading | Subscribed, ACL: ACL{Category: "consume"}},
	{Name: "pubsub", Arity: -2, Flags: PubSub | Loading, ACL: ACL{Category: "inspect"}, Usage: []string{
		"PUBSUB CHANNELS [pattern]",
		"PUBSUB NUMSUB [channel ...]",
		"PUBSUB NUMPAT",
	}},

	{Name: "role", Arity: 1, Flags: ReadOnly | Loading | Fast, ACL: everyone},
	{Name: "sentinel", Arity: -2, Flags: ReadOnly | Loading, ACL: everyone, Usage: sentinelUsage},
}
