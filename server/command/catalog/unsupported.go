package catalog

import (
	"slices"
	"strings"
)

// noValues is also the advice for the writes that unsupported does not name.
const noValues = "Disqo keeps jobs and no other values; put them into the jobs, or keep a Redis for them"

// unsupported has the commands of Redis that Disqo does not have, and what to use instead. Programs that need them fail
// at their first such command, and learn why.
var unsupported = []struct{ names, instead string }{
	{"zdiff zdiffstore zinter zintercard zinterstore zunion zunionstore zlexcount zrangebylex zrevrangebylex zremrangebylex " +
		"zrandmember zrangestore",
		"Disqo has sorted sets for queues, so use one set at a time, and select its members by score or rank"},
	{"sadd scard sdiff sinter sismember smembers smismember smove spop srandmember srem sscan sunion sdiffstore sinterstore sunionstore " +
		"hdel hexists hget hgetall hincrby hincrbyfloat hkeys hlen hmget hmset hrandfield hscan hset hsetnx hstrlen hvals " +
		"eval evalsha eval_ro evalsha_ro script function fcall fcall_ro",
		"Disqo has lists, sorted sets and jobs only, so a framework that needs this command cannot use it as its Redis"},
	{"xadd xack xautoclaim xclaim xdel xgroup xinfo xlen xpending xrange xread xreadgroup xrevrange xtrim xsetid",
		"use ADDJOB, GETJOB and ACKJOB: each job goes to one consumer, and comes again if it is not acknowledged"},
	{"get set setnx setex psetex getset getdel getex mget mset msetnx append incr incrby incrbyfloat decr decrby strlen getrange setrange " +
		"substr getbit setbit bitcount bitop bitpos bitfield bitfield_ro pfadd pfcount pfmerge lcs geoadd geodist geohash geopos geosearch",
		noValues},
	{"copy move swapdb sort sort_ro restore dump migrate", "use RENAME or LMOVE to move elements to another list"},
	{"object randomkey touch", "use QSTAT"},
	{"ssubscribe sunsubscribe spublish", "use SUBSCRIBE and PUBLISH, which reach all nodes"},
	{"wait waitaof", "the reply to a push comes when other nodes have their copies; see default-sync"},
	{"save bgsave lastsave", "use BACKUP"},
	{"replicaof slaveof psync sync failover", "use CLUSTER MEET to add a node"},
	{"asking readwrite module", "Disqo has no command like it"},
}

// insteadOf has the same by name.
var insteadOf = map[string]string{}

func init() {
	for _, u := range unsupported {
		for name := range strings.FieldsSeq(u.names) {
			insteadOf[name] = u.instead
		}
	}
}

// InsteadOf returns what to use instead of a command of Redis that Disqo does not have. It returns "" for other names.
func InsteadOf(name string) string {
	name = strings.ToLower(name)
	if instead := insteadOf[name]; instead != "" || !redisWrites[name] {
		return instead
	}
	if slices.ContainsFunc(Commands, func(c Command) bool { return c.Name == name }) {
		return ""
	}
	return noValues
}
