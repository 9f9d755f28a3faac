package top

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
	"github.com/disqo/disqo/server/resp"
)

// silentPrefix begins the last element of a reply if some nodes did not answer. Their ids follow.
const silentPrefix = "incomplete: no answer from "

// clusterPage is page for all nodes. If the broker does not know the option, it makes the sample one of that node only.
func (s *sample) clusterPage(ctx context.Context, c *client.Conn, qscan []string) ([]any, error) {
	replies, err := c.Ask(ctx, append(slices.Clone(qscan), "CLUSTER"))
	if refusal := resp.ErrorReply(""); errors.As(err, &refusal) && strings.HasPrefix(strings.ToLower(string(refusal)), "err syntax") {
		s.cluster, s.tooOld = false, true // the only reply was read, so the connection can still be used
	}
	if err != nil {
		return nil, err
	}
	page, _ := replies[0].([]any)
	if len(page) != 3 {
		return page, nil
	}
	text, _ := page[2].(string)
	s.silent = append(s.silent, strings.Fields(strings.TrimPrefix(text, silentPrefix))...)
	slices.Sort(s.silent)
	s.silent = slices.Compact(s.silent)
	return page[:2], nil
}

// statCluster adds queues with their totals to the sample. own has the replies to QSTAT at this node, which say whether a
// queue is paused. The totals of a new queue are 0 until they arrive.
func (s *sample) statCluster(ctx context.Context, c *client.Conn, names []string, own []any) error {
	commands := make([][]string, len(names))
	for i, name := range names {
		commands[i] = []string{"QSTAT", name, "CLUSTER"}
	}
	replies, err := c.Ask(ctx, commands...)
	if err != nil {
		return err
	}
	for i, name := range names {
		totals, _ := replies[i].([]any)
		here, _ := own[i].([]any)
		q := parseQueue(name, totals)
		q.setPause(parseQueue(name, here).pause)
		s.queues = append(s.queues, q)
	}
	return nil
}
