package task

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/client/internal/link"
)

// FailedTask is a task of a batch that has failed for good. If the broker no longer has it, only its ID is known.
type FailedTask struct {
	ID     string
	Number int             // its position in the batch, counted from 0; -1 if that is not known
	Task   string          // its name
	Args   json.RawMessage // an object
	Reason string
}

// FailedTasks returns the first 1,000 dead tasks of the batch, if this is its final task. Otherwise the list is empty. Each call asks
// the broker, and the user needs +show.
func (r *Run) FailedTasks(ctx context.Context) ([]FailedTask, error) {
	if r.Counts == nil || r.Job == nil || link.WorkerOf(r.Job) == nil {
		return nil, nil
	}
	c := link.WorkerOf(r.Job).Client.(*client.Client)
	var body struct{ Failed []string }
	if err := json.Unmarshal(bytes.TrimPrefix(r.Body, byteOrderMark), &body); err != nil {
		return nil, fmt.Errorf("disqo: cannot read the list of failed tasks: %w", err)
	}
	var failed []FailedTask
	for ids := range slices.Chunk(body.Failed, showMax) {
		for i, reply := range showAll(ctx, c, ids, "CLUSTER") {
			shown, err := reply.Result()
			if err != nil && !errors.Is(err, redis.Nil) {
				return nil, fmt.Errorf("disqo: cannot read the failed task %s: %w", ids[i], err)
			}
			failed = append(failed, parseFailed(ids[i], shown))
		}
	}
	return failed, nil
}

// parseFailed reads a reply to SHOW FULL, which may be nil.
func parseFailed(id string, shown any) FailedTask {
	t := FailedTask{ID: id, Number: -1}
	key, _ := field(shown, "unique").(string)
	_, position, _ := strings.CutLast(key, ":")
	if number, err := strconv.Atoi(position); err == nil {
		t.Number = number
	}
	body, _ := field(shown, "body").(string)
	if m, _, err := parseMessage([]byte(body)); err == nil {
		t.Task = m.Task
		t.Args = m.Args
	}
	t.Reason, _ = field(shown, "reason").(string)
	return t
}
