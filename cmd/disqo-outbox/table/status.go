package table

import (
	"context"
	"errors"
)

// Status is what monitoring wants to know.
type Status struct {
	OldestSeconds float64 `json:"oldest_seconds"` // the age of the oldest row that is to be sent; 0 if there is none
	Failed        int64   `json:"failed_rows"`
	Problem       string  `json:"problem,omitempty"` // why that row waits
}

// ageMax replaces PostgreSQL's infinity, which JSON does not have.
const ageMax = 1e10

// Status takes longer the more failed rows there are.
func (t *Table) Status(ctx context.Context) (s Status, err error) {
	ctx, cancel := context.WithTimeout(ctx, statementTime)
	defer cancel()
	if err := t.status.checkVisible(ctx); err != nil {
		return s, err
	}
	ofOldest := func(value string) string {
		return "(SELECT " + value + " FROM {table} WHERE failed = false ORDER BY id LIMIT 1)"
	}
	err = t.status.query(ctx, into(&s.OldestSeconds, &s.Problem, &s.Failed),
		"SELECT coalesce("+ofOldest(t.epoch(t.dialect.now)+" - "+t.epoch("created_at"))+", 0), "+t.stored(ofOldest("error"))+
			", (SELECT count(*) FROM {table} WHERE failed = true)")
	s.OldestSeconds = min(max(0, s.OldestSeconds), ageMax)
	return s, err
}

// ErrHidden means that the relay may see only some of the rows, or none.
var ErrHidden = errors.New("row-level security can hide rows of the outbox from the relay; " + advicePolicy)

// CheckVisible returns ErrHidden, unless the relay is sure to see all rows.
func (t *Table) CheckVisible(ctx context.Context) error { return t.lease.checkVisible(ctx) }

func (s session) checkVisible(ctx context.Context) error {
	var hidden bool
	err := s.query(ctx, into(&hidden), s.dialect.hidden)
	if hidden {
		return ErrHidden
	}
	return err
}
