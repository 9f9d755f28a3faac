package sortedsets

import (
	"bytes"

	"github.com/disqo/disqo/server/internal/fault"
)

// checkFramework refuses the task of a framework whose workers would fail at a command that Disqo lacks, and lose the task or
// never run it. So the producer gets the error, while it still has the task.
func checkFramework(set, member []byte) error {
	name := set[bytes.LastIndexByte(set, ':')+1:] // without a database or namespace
	has := func(field string) bool { return bytes.Contains(member, []byte(field)) }
	var framework string
	switch {
	case bytes.HasPrefix(name, []byte("huey.redis.")):
		framework = "huey, which also needs hashes"
	case string(name) == "schedule" && has(`"jid":`) && has(`"class":`):
		framework = "Sidekiq, which also needs sets"
	case bytes.HasSuffix(name, []byte("__queue")) && has(`"uniqid":`) && has(`"headers":`):
		framework = "Symfony Messenger, which also needs streams"
	case string(name) == "delayed" && has(`"displayName":`) && has(`"attempts":`):
		framework = "Laravel's Redis queue, which also needs Lua"
	default:
		return nil
	}
	return fault.Reply("ERR this looks like a task of " + framework + ", and would never run it; see docs/migrate/redis.md. If it is not, use another key")
}
