package arg

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/fault"
	"github.com/disqo/disqo/store/jobid"
)

// Is reports whether an argument is the given upper-case word. The argument may have any case.
func Is(arg []byte, word string) bool {
	return len(arg) == len(word) && (string(arg) == word || bytes.EqualFold(arg, []byte(word)))
}

// Lower returns an argument in lower case.
func Lower(b []byte) string { return strings.ToLower(string(b)) }

// CutCluster returns the arguments of a command without the option CLUSTER, and whether they had it. The command begins with a
// queue or a job.
func CutCluster(args [][]byte) (rest [][]byte, found bool) {
	for i := 2; i < len(args); i++ {
		switch {
		case Is(args[i], "CLUSTER"):
			return slices.Concat(args[:i], args[i+1:]), true
		case Is(args[i], "REASON"):
			i++
		}
	}
	return args, false
}

func HasCluster(args [][]byte) bool {
	_, found := CutCluster(args)
	return found
}

// ParseDelivery parses ID or ID:token. The results for the ID are those of node.ParseID. The token is 0 if there is none.
func ParseDelivery(arg []byte) (id jobid.ID, token int64, ok bool, err error) {
	if len(arg) > jobid.TextLen && arg[jobid.TextLen] == ':' {
		if token, ok = ParseInt(arg[jobid.TextLen+1:]); !ok || token <= 0 {
			return id, 0, false, jobid.ErrBadID
		}
		arg = arg[:jobid.TextLen]
	}
	id, ok, err = jobid.Parse(arg)
	return id, token, ok, err
}

// CheckQueueName returns an error if the full name of a queue is too long.
func CheckQueueName(name []byte, cfg *config.Config) error {
	if len(name) > cfg.MaxQueueName {
		return fault.Reply(fmt.Sprintf("ERR queue name of %d bytes exceeds max-queue-name %d", len(name), cfg.MaxQueueName))
	}
	return nil
}
