package arg

import (
	"bytes"
	"fmt"
	"strings"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/store/jobid"
)

// Is reports whether an argument is the given upper-case word. The argument may have any case.
func Is(arg []byte, word string) bool {
	return len(arg) == len(word) && (string(arg) == word || bytes.EqualFold(arg, []byte(word)))
}

// Lower returns an argument in lower case.
func Lower(b []byte) string { return strings.ToLower(string(b)) }

// ParseDelivery parses ID or ID:token. The results for the ID are those of jobid.Parse. The token is 0 if there is none.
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
