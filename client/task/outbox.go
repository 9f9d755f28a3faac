package task

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/client/internal/link"
)

// Tx is a transaction of the application's database. [Postgres] and [MySQL] make one.
type Tx struct {
	exec        func(ctx context.Context, query string, args ...any) error
	placeholder func(n int) string
}

// Postgres takes the method ExecContext of a transaction of database/sql, or Exec of one of pgx.
func Postgres[R any](exec func(ctx context.Context, query string, args ...any) (R, error)) Tx {
	return Tx{withoutResult(exec), func(n int) string { return "$" + strconv.Itoa(n) }}
}

// MySQL takes the method ExecContext of a transaction of database/sql, for MySQL or MariaDB.
func MySQL[R any](exec func(ctx context.Context, query string, args ...any) (R, error)) Tx {
	return Tx{withoutResult(exec), func(int) string { return "?" }}
}

func withoutResult[R any](exec func(context.Context, string, ...any) (R, error)) func(context.Context, string, ...any) error {
	return func(ctx context.Context, query string, args ...any) error {
		_, err := exec(ctx, query, args...)
		return err
	}
}

const usualOutbox = "disqo_outbox"

var tableName = regexp.MustCompile(`^([A-Za-z_]\w*\.)?[A-Za-z_]\w*$`)

// EnqueueTx inserts the task into the outbox, so that it becomes a job if the transaction commits. That needs a running disqo-outbox, but
// no Client in app. There is no handle, because the job has no ID yet: give the task a key to find it later.
//
// If the Client of app comes from package disqotest, the task also becomes a job at once, even if the transaction is rolled back.
func (t *Task[A]) EnqueueTx(ctx context.Context, app *App, tx Tx, args A, options ...Option) error {
	table := cmp.Or(app.Outbox, usualOutbox)
	if !tableName.MatchString(table) {
		return fmt.Errorf("disqo: the Outbox %q is not the name of a table", table)
	}
	call := t.Call(args, options...)
	if err := cmp.Or(call.err, call.options.check()); err != nil {
		return err
	}
	return app.send(ctx, call, func(ctx context.Context, body []byte) error {
		columns, values := call.options.row(body)
		places := make([]string, len(values))
		for i := range places {
			places[i] = tx.placeholder(i + 1)
		}
		err := tx.exec(ctx, fmt.Sprintf("INSERT INTO %s (%s) VALUES (%s)", table, strings.Join(columns, ", "), strings.Join(places, ", ")), values...)
		if _, inTest := link.TestClients.Load(app.Client); inTest && err == nil {
			_, err = app.Client.Add(ctx, call.options.queue, body, call.options.forAdd()...)
		}
		return err
	})
}

// row returns the columns that are set, and their values.
func (o options) row(body []byte) (columns []string, values []any) {
	set := func(column string, value any) {
		columns = append(columns, column)
		values = append(values, value)
	}
	set("queue", o.queue)
	set("body", string(body))
	for _, span := range []struct {
		column string
		length time.Duration
	}{
		{"delay", o.wait()}, {"retry", duration(o.Retry)}, {"ttl", duration(o.TTL)}, {"keep", duration(o.Keep)},
		{"unique_for", o.stays}, {"max_delay", o.maxDelay},
	} {
		if span.length > 0 {
			set(span.column, seconds(span.length))
		}
	}
	if o.Priority != nil {
		set("priority", int64(*o.Priority))
	}
	if o.MaxTries > 0 {
		set("maxtries", o.MaxTries)
	}
	if o.Backoff != nil {
		set("backoff_base", o.Backoff[0])
		set("backoff_max", o.Backoff[1])
	}
	if o.Group != "" {
		set("group_key", o.Group)
	}
	if o.key != "" {
		set("unique_key", o.key)
		set("replaces", o.replace)
	}
	return columns, values
}
