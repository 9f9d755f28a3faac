package catalog

import "strings"

// redisWrites has the commands of Redis 8 that change data, publish a message or belong to scripts, whether Disqo has them
// or not.
var redisWrites = func() map[string]bool {
	set := map[string]bool{}
	for name := range strings.FieldsSeq(`
		blmove blmpop blpop brpop brpoplpush linsert lmove lmpop lpop lpush lpushx lrem lset ltrim rpop rpoplpush rpush rpushx
		copy del delex expire expireat flushall flushdb migrate move persist pexpire pexpireat rename renamenx restore restore-asking
		sort swapdb unlink
		append decr decrby getdel getex getset incr incrby incrbyfloat mset msetex msetnx psetex set setex setnx setrange
		bitfield bitop setbit pfadd pfdebug pfmerge geoadd georadius georadiusbymember geosearchstore
		hdel hexpire hexpireat hgetdel hgetex hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat hset hsetex hsetnx
		sadd sdiffstore sinterstore smove spop srem sunionstore
		bzmpop bzpopmax bzpopmin zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem zremrangebylex
		zremrangebyrank zremrangebyscore zunionstore
		xack xackdel xadd xautoclaim xclaim xdel xdelex xgroup xreadgroup xsetid xtrim
		vadd vrem vsetattr
		json.arrappend json.arrinsert json.arrpop json.arrtrim json.clear json.del json.forget json.merge json.mset json.numincrby
		json.nummultby json.set json.strappend json.toggle
		ts.add ts.alter ts.create ts.createrule ts.decrby ts.del ts.deleterule ts.incrby ts.madd
		bf.add bf.insert bf.loadchunk bf.madd bf.reserve cf.add cf.addnx cf.del cf.insert cf.insertnx cf.loadchunk cf.reserve
		cms.incrby cms.initbydim cms.initbyprob cms.merge topk.add topk.incrby topk.reserve
		tdigest.add tdigest.create tdigest.merge tdigest.reset
		publish spublish
		eval eval_ro evalsha evalsha_ro fcall fcall_ro function script`) {
		set[name] = true
	}
	return set
}()

// IsRedisWrite reports whether a name is that of a write or script command of Redis. The name may be in any case.
func IsRedisWrite(name string) bool { return redisWrites[strings.ToLower(name)] }
