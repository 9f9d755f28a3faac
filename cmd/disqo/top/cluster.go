package top

import (
	"context"
	"slices"
	"strings"

	"github.com/disqo/disqo/cmd/disqo/client"
)

// silentPrefix begins the last element of a reply if some nodes did not answer. Their ids follow.
const silentPrefix = "incomplete: no answer from "

// askNode runs commands for this node only, whatever command-scope says.
func (s *sample) askNode(ctx context.Context, c *client.Conn, commands ...[]string) ([]any, error) {
	if len(s.nodes) <= 1 {
		return c.Ask(ctx, commands...)
	}
	local := make([][]string, len(commands))
	for i, words := range commands {
		local[i] = append(slices.Clone(words), "LOCAL")
	}
	return c.Ask(ctx, local...)
}

// clusterPage returns a page of QSCAN for all nodes, and notes which nodes were silent.
func (s *sample) clusterPage(ctx context.Context, c *client.Conn, qscan []string) ([]any, error) {
	replies, err := c.Ask(ctx, append(slices.Clone(qscan), "CLUSTER"))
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
