package relay

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

// read halves a page until it has found the rows that cannot be read, and marks those as failed.
func (r *Relay) read(ctx context.Context, entries []table.Entry) (rows []table.Row, err error) {
	if err = r.checkSize(ctx, entries[0]); err == nil {
		rows, err = r.Table.Read(ctx, entries)
	}
	if !errors.Is(err, table.ErrUnreadable) {
		return rows, err
	}
	if len(entries) == 1 {
		return nil, r.record(ctx, problem{errorText(err), true}, []table.Row{{ID: entries[0].ID, Queue: entries[0].Queue}})
	}
	if rows, err = r.read(ctx, entries[:len(entries)/2]); err != nil {
		return nil, err
	}
	others, err := r.read(ctx, entries[len(entries)/2:])
	return append(rows, others...), err
}

// checkSize keeps a huge row out of the relay's memory if the broker would refuse a smaller one. The relay's user may not read
// max-job-size, so it asks with an ADDJOB that adds nothing, because its timeout is invalid.
func (r *Relay) checkSize(ctx context.Context, e table.Entry) error {
	if e.Size <= pageBytes {
		return nil
	}
	_, err := r.Broker.Do(ctx, "ADDJOB", e.Queue, make([]byte, pageBytes), "invalid")
	if err == nil || !strings.Contains(err.Error(), "exceeds max-job-size") {
		return nil
	}
	return fmt.Errorf("%w: %s", table.ErrUnreadable, strings.Replace(err.Error(), strconv.Itoa(pageBytes), fmt.Sprint(e.Size), 1))
}
