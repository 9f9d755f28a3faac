package disqotest

import (
	"context"
	"fmt"
	"time"

	"github.com/disqo/disqo/client"
)

// job is what the broker shows of a job.
type job struct {
	queue, body string
	key, group  string
	priority    uint32
	delay       time.Duration // with which it was added
	created     int64         // in nanoseconds since 1970
	queued      bool
	delayed     bool
	dueIn       time.Duration // if it is delayed
}

// unfinished returns the jobs that wait or run.
func unfinished(ctx context.Context, c *client.Client) (jobs []job, err error) {
	for cursor := any("0"); ; {
		reply, err := c.Do(ctx, "JSCAN", cursor, "COUNT", 1000, "STATE", "queued", "STATE", "active", "STATE", "delayed", "REPLY", "full", "CLUSTER")
		if err != nil {
			return nil, err
		}
		parts, _ := reply.([]any)
		if len(parts) < 2 {
			return nil, fmt.Errorf("disqotest: unexpected reply to JSCAN: %v", reply)
		}
		page, _ := parts[1].([]any)
		for _, shown := range page {
			jobs = append(jobs, parseJob(shown))
		}
		cursor = parts[0]
		if cursor == "0" {
			return jobs, nil
		}
	}
}

// fieldsOf reads a reply that has names and values in turn.
func fieldsOf(reply any) map[any]any {
	fields := map[any]any{}
	for list, _ := reply.([]any); len(list) >= 2; list = list[2:] {
		fields[list[0]] = list[1]
	}
	return fields
}

func parseJob(shown any) (j job) {
	fields := fieldsOf(shown)
	j.queue, _ = fields["queue"].(string)
	j.body, _ = fields["body"].(string)
	j.key, _ = fields["unique"].(string)
	j.group, _ = fields["group"].(string)
	priority, _ := fields["priority"].(int64)
	j.priority = uint32(priority)
	seconds, _ := fields["delay"].(int64)
	j.delay = time.Duration(seconds) * time.Second
	j.created, _ = fields["ctime"].(int64)
	j.queued = fields["state"] == "queued"
	j.delayed = fields["state"] == "delayed"
	milliseconds, _ := fields["next-requeue-within"].(int64)
	j.dueIn = time.Duration(milliseconds) * time.Millisecond
	return j
}
