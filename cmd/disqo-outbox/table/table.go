package table

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
)

// Table is an outbox. It is safe for concurrent use.
type Table struct {
	Location
	rows, lease, status session
}

// Open connects to the database, and makes sure that the relay can do all its work there.
func Open(ctx context.Context, l Location, log *slog.Logger) (*Table, error) {
	connectors, err := l.dialect.connect(l.address, log)
	if err != nil {
		return nil, l.hidePassword(err)
	}
	h := &hosts{all: connectors}
	t := &Table{l, newSession(l, h), newSession(l, h), newSession(l, h)}
	if err := t.check(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

// Close ends the connections.
func (t *Table) Close() error {
	return errors.Join(t.rows.db.Close(), t.lease.db.Close(), t.status.db.Close())
}

func (t *Table) check(ctx context.Context) error {
	conn, err := t.rows.db.Conn(ctx)
	if err != nil {
		advice := cmp.Or(t.dialect.advice(err), "check its host, port and TLS settings in the URL")
		return fmt.Errorf("cannot connect to the database: %w; %s", t.hidePassword(err), advice)
	}
	_ = conn.Close() // it goes back to the session
	absent := []Row{{ID: -1}}
	if _, err := t.Read(ctx, []Entry{{ID: -1}}); err != nil {
		return err
	}
	if err := t.Delete(ctx, absent); err != nil {
		return err
	}
	if err := t.NoteError(ctx, absent, "", false); err != nil {
		return err
	}
	if _, err := t.lease.exec(ctx, t.dialect.newLease); err != nil {
		return err
	}
	return t.Release(ctx, "nobody")
}

// epoch returns SQL for a time in seconds since 1970.
func (t *Table) epoch(time string) string { return fmt.Sprintf(t.dialect.epoch, time) }

// stored returns SQL for a text that can be read whatever its bytes are.
func (t *Table) stored(text string) string { return fmt.Sprintf(t.dialect.stored, text) }

// idList returns SQL for a list of numbers, which must not be empty.
func idList(ids []int64) string {
	texts := make([]string, len(ids))
	for i, id := range ids {
		texts[i] = strconv.FormatInt(id, 10)
	}
	return "(" + strings.Join(texts, ",") + ")"
}
