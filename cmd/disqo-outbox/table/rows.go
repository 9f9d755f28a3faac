package table

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"
)

// Position is a place in the order of queues and IDs.
type Position struct {
	Queue string
	ID    int64
}

// Entry is a row without its content. Its texts may be escaped, and serve only to compare rows.
type Entry struct {
	Position
	Group, Key string // their first 1000 characters
	Size       int64  // in bytes
}

// Row is a job that waits to be added. A nil option is not set.
type Row struct {
	Entry Entry
	ID    int64
	Token string // random, unlike the ID, which starts again after a TRUNCATE
	Queue string
	Body  []byte
	Error string // of an earlier attempt

	DueIn *float64 // seconds until run_at
	Age   float64  // seconds

	Delay, Priority, MaxTries, BackoffBase, BackoffMax, Retry, TTL, Keep, Replicate, UniqueFor, MaxDelay *int64

	Group, Key string
	Replaces   bool
}

// LastID returns the highest ID of the committed rows, and false if there is none.
func (t *Table) LastID(ctx context.Context) (id int64, found bool, err error) {
	var last sql.NullInt64
	err = t.rows.query(ctx, into(&last), "SELECT max(id) FROM {table}")
	return last.Int64, last.Valid, err
}

// List returns the first rows after a position that have not failed, by queue and then by ID.
func (t *Table) List(ctx context.Context, after Position, most int) ([]Entry, error) {
	entries := make([]Entry, 0, most)
	var e Entry
	err := t.rows.query(ctx, func(rows *sql.Rows) error {
		err := rows.Scan(&e.Queue, &e.ID, &e.Group, &e.Key, &e.Size)
		entries = append(entries, e)
		return err
	}, "SELECT "+t.stored("queue")+", id, "+t.stored("left(group_key, 1000)")+", "+t.stored("left(unique_key, 1000)")+
		", coalesce(octet_length(body), octet_length(binary_body), 0) FROM "+t.dialect.after+
		" ORDER BY queue, id LIMIT "+strconv.Itoa(most), after.Queue, after.Queue, after.ID)
	return entries, err
}

// ErrUnreadable means that the content of some row is the reason for an error.
var ErrUnreadable = errors.New("the relay cannot read this row")

const (
	slowBytes = 1 << 20   // from which a read that takes too long is blamed on the size
	bodyMax   = 512 << 20 // no broker takes more
)

// Read returns the rows that still exist, by ID.
func (t *Table) Read(ctx context.Context, entries []Entry) ([]Row, error) {
	var size int64
	for _, e := range entries {
		size += e.Size
	}
	if size > bodyMax {
		return nil, fmt.Errorf("%w: its %d bytes exceed every max-job-size", ErrUnreadable, size)
	}
	rows, err := t.read(ctx, entries)
	if len(entries) == 1 && size > slowBytes && errors.Is(err, errSlow) { // a new connection tells whether the server has fallen silent
		rows, err = t.read(ctx, entries)
	}
	switch {
	case t.dialect.badValue(err):
		err = fmt.Errorf("%w: %w", ErrUnreadable, err)
	case size > slowBytes && errors.Is(err, errSlow):
		err = fmt.Errorf("%w: its %d bytes take longer than %v", ErrUnreadable, size, statementTime)
	}
	return rows, err
}

func (t *Table) read(ctx context.Context, entries []Entry) ([]Row, error) {
	ids := make([]int64, len(entries))
	places := make(map[int64]int, len(entries))
	for i, e := range entries {
		ids[i] = e.ID
		places[e.ID] = i
	}
	all := make([]Row, 0, len(entries))
	now := t.epoch(t.dialect.now)
	var binary sql.RawBytes
	err := t.rows.query(ctx, func(rows *sql.Rows) error {
		all = append(all, Row{})
		r := &all[len(all)-1]
		err := rows.Scan(&r.ID, &r.Token, &r.Queue, &r.Body, &binary, &r.Error, &r.DueIn, &r.Age, &r.Delay, &r.Priority, &r.MaxTries,
			&r.BackoffBase, &r.BackoffMax, &r.Retry, &r.TTL, &r.Keep, &r.Replicate, &r.UniqueFor, &r.MaxDelay, &r.Group, &r.Key, &r.Replaces)
		if err == nil {
			r.Body, err = t.dialect.decode(r.Body, binary)
		}
		r.Entry = entries[places[r.ID]]
		return err
	}, "SELECT id, token, queue, body, "+t.dialect.binary+", coalesce(error, ''), "+t.epoch("run_at")+" - "+now+", "+now+" - "+
		t.epoch("created_at")+", delay, priority, maxtries, backoff_base, backoff_max, retry, ttl, keep, replicate, unique_for, max_delay, "+
		"coalesce(group_key, ''), coalesce(unique_key, ''), replaces <> false FROM "+t.dialect.byID+" WHERE id IN "+idList(ids)+" ORDER BY id")
	return all, err
}

// Delete removes rows.
func (t *Table) Delete(ctx context.Context, rows []Row) error {
	condition, tokens := these(rows)
	changed, err := t.rows.exec(ctx, t.dialect.delete+condition, tokens...)
	if err != nil || changed == int64(len(rows)) {
		return err
	}
	return t.checkGone(ctx, condition, tokens...)
}

// NoteError records why rows are not sent. If they have failed, they are not listed again.
func (t *Table) NoteError(ctx context.Context, rows []Row, text string, failed bool) error {
	condition, tokens := these(rows)
	_, err := t.rows.exec(ctx, "UPDATE "+t.dialect.byID+" SET error = ?, failed = ?"+condition, append([]any{text, failed}, tokens...)...)
	if err != nil || !failed {
		return err
	}
	return t.checkGone(ctx, condition, tokens...)
}

// checkGone finds rows that a statement has skipped without an error. They would be sent again and again.
func (t *Table) checkGone(ctx context.Context, condition string, tokens ...any) error {
	var left int
	err := t.rows.query(ctx, into(&left), "SELECT count(*) FROM "+t.dialect.byID+condition+" AND failed = false", tokens...)
	if left > 0 {
		return errors.New("row-level security or a trigger keeps the relay from changing rows; " + advicePolicy)
	}
	return err
}

// these returns a condition that selects at least one row, and its parameters. The tokens spare newer rows that have the same IDs.
func these(rows []Row) (condition string, tokens []any) {
	ids := make([]int64, len(rows))
	for i, r := range rows {
		ids[i] = r.ID
		tokens = append(tokens, r.Token)
	}
	if len(rows) == 1 && rows[0].Token == "" { // it is unreadable
		return " WHERE id IN " + idList(ids), nil
	}
	return " WHERE id IN " + idList(ids) + " AND token IN (?" + strings.Repeat(",?", len(rows)-1) + ")", tokens
}
