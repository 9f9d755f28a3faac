package top

import (
	"context"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// seesAllJobs reports whether the numbers of a queue are those of the whole cluster, which may be one node.
func (s *sample) seesAllJobs() bool { return s.cluster || len(s.nodes) <= 1 }

// statNode adds queues with the numbers of this node to the sample. own has the replies to QSTAT FULL, which lack two things
// that QSTAT CLUSTER has: since when a queue fails, and the queues that were dropped as idle while all their jobs back off.
func (s *sample) statNode(ctx context.Context, c *client.Conn, names []string, own []any) error {
	var asked []queue
	isLive := make(map[string]bool, len(names))
	var commands [][]string
	for i, name := range names {
		list, live := own[i].([]any)
		q := parseQueue(name, list)
		isLive[name] = live
		switch mayFail := q.failed+q.retrying > 0; {
		case mayFail, !live && s.seesAllJobs():
			asked = append(asked, q)
			commands = append(commands, []string{"QSTAT", name, "CLUSTER"})
		case live:
			s.queues = append(s.queues, q)
		}
	}
	if len(asked) == 0 {
		return nil
	}
	replies, err := c.Ask(ctx, commands...)
	if err != nil {
		return err
	}
	for i, q := range asked {
		list, exists := replies[i].([]any)
		total := parseQueue(q.name, list)
		q.failingSince = total.failingSince
		if !isLive[q.name] {
			q = total
		}
		if exists {
			s.queues = append(s.queues, q)
		}
	}
	return nil
}
