//go:build integration

package released

import (
	"maps"
	"regexp"
	"sync"

	"github.com/gomodule/redigo/redis"
)

// outOfService matches the errors with which a node sends its clients to the other nodes while it restarts. If the release has the
// majority rule, it also does so until it has a majority.
var outOfService = regexp.MustCompile(`^LOADING |^LEAVING This node is stopping|^LEAVING .*, and cluster-require-majority is on$`)

// refusal is an error with which a node has answered a command.
type refusal struct{ node, command, text string }

// refusals counts the errors that clients have got. It is safe for concurrent use.
type refusals struct {
	mu     sync.Mutex
	counts map[refusal]int
}

// note counts the errors in a reply. That of EXEC may have several.
func (r *refusals) note(node, command string, reply any) {
	switch reply := reply.(type) {
	case []any:
		for _, item := range reply {
			r.note(node, command, item)
		}
	case redis.Error:
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.counts == nil {
			r.counts = map[refusal]int{}
		}
		r.counts[refusal{node, command, string(reply)}]++
	}
}

// take returns the refusals since the last call, except those with which a restarted node was out of service.
func (r *refusals) take(restarted string) map[refusal]int {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.counts
	r.counts = nil
	maps.DeleteFunc(counts, func(e refusal, _ int) bool { return e.node == restarted && outOfService.MatchString(e.text) })
	return counts
}
