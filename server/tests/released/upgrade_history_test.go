//go:build integration

package released

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/disqo/disqo/bench/torture"
)

// history has the replies that clients have got about each job. A Checker forgets the ID of a finished job, so only the
// history shows whether that job has returned, or a repeated ADDJOB has added a second one.
type history struct {
	mu    sync.Mutex
	byJob map[uint64][]string
}

// note adds the reply of a node to the history of job n.
func (h *history) note(n uint64, node, command string, reply any, err error) {
	if err != nil {
		reply = err
	}
	line := fmt.Sprintf("%s job %d: %s at %s: %v", time.Now().Format("15:04:05.000"), n, command, node, reply)
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byJob == nil {
		h.byJob = map[uint64][]string{}
	}
	h.byJob[n] = append(h.byJob[n], line)
}

// ofFaults returns the histories of the jobs that a verdict names.
func (h *history) ofFaults(v torture.Verdict) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	var lines []string
	for _, fault := range slices.Concat(v.Lost.Sample, v.Unexpected.Sample, v.Undone.Sample, v.Twice.Sample) {
		lines = append(lines, h.byJob[fault.Number]...)
	}
	return strings.Join(lines, "\n")
}
