package catalog

import (
	"slices"
	"strings"
)

// recent has the commands that version 0.2 does not have.
var recent = strings.Fields("runschedule workers qset qunset qget qgroups qtimes linsert lset rename renamenx expire pexpire expireat pexpireat " +
	"persist ttl pttl expiretime pexpiretime flushdb flushall watch unwatch qfilledby role sentinel memory export import " +
	"zadd zincrby zscore zmscore zrank zrevrank zcard zcount zrange zrevrange zrangebyscore zrevrangebyscore " +
	"zscan zrem zremrangebyrank zremrangebyscore zpopmin zpopmax bzpopmin bzpopmax zmpop bzmpop")

// IsRecent reports whether a command is younger than configuration files whose rename-command may use its name. There the
// name keeps its meaning. name is in lower case.
func IsRecent(name string) bool { return slices.Contains(recent, name) }
