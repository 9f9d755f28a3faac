package node

import (
	"time"

	"github.com/disqo/disqo/aof"
)

// LogInfo is what INFO shows about the log.
type LogInfo struct {
	State        string // "off", "on", or "wait-rewrite" until all live records are in the log
	Rewriting    bool
	RewriteBegun time.Time
	LastRewrite  time.Duration // duration of the last rewrite, -1 if there was none
	LastFailed   bool          // the last rewrite failed
	Live         int64         // bytes of live records after the last rewrite, or when the log was opened
	Sizes        aof.Sizes
	Full         *aof.FullError // nil if the disk has space
	Err          error          // why the log failed
}

// LogInfo returns the state and the statistics of the log.
func (n *Node) LogInfo() LogInfo {
	j := n.journal.Load()
	if j == nil {
		if last := n.lastLog.Load(); last != nil {
			return LogInfo{State: "off", LastRewrite: last.LastRewrite, LastFailed: last.LastFailed}
		}
		return LogInfo{State: "off", LastRewrite: -1}
	}
	info := j.compactor.info()
	info.Sizes, info.Full, info.Err = j.sizes(), j.log.Full(), j.log.Err()
	return info
}
