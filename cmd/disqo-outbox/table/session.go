package table

import (
	"context"
	"database/sql"
	"database/sql/driver"
	"errors"
	"fmt"
	"sync/atomic"
	"time"
)

const (
	statementTime = 10 * time.Second
	lifetime      = 15 * time.Second // of a connection. Nothing else tells that the address has moved away from a server that still works.
	idleTime      = 2 * time.Second  // after which a connection is closed, so that none needs a ping
)

var errSlow = errors.New("the database does not answer in time; if it is up, " + adviceLocked)

// connectTime returns how long a host may take to accept a connection, if the URL has so many.
func connectTime(hosts int) time.Duration { return statementTime / time.Duration(min(hosts, 2)) }

// hosts tries its connectors in turn. It begins with the one that has worked last, so a silent host costs time only once.
type hosts struct {
	all  []driver.Connector
	last atomic.Int64
}

func (h *hosts) Driver() driver.Driver { return h.all[0].Driver() }

func (h *hosts) Connect(ctx context.Context) (_ driver.Conn, errs error) {
	first := int(h.last.Load())
	for i := range h.all {
		n := (first + i) % len(h.all)
		conn, err := h.all[n].Connect(ctx)
		if err == nil {
			h.last.Store(int64(n))
			return conn, nil
		}
		errs = errors.Join(errs, err)
	}
	return nil, errs
}

// session has one connection at a time. In a shared pool, rows could be deleted at a new primary and then read again at the old one.
type session struct {
	Location
	db *sql.DB
}

func newSession(l Location, h *hosts) session {
	db := sql.OpenDB(h)
	db.SetMaxOpenConns(1)
	db.SetConnMaxLifetime(lifetime)
	db.SetConnMaxIdleTime(idleTime)
	return session{l, db}
}

// use runs a statement. After an error it gives up the connection, whose server may have become read-only.
func (s session) use(ctx context.Context, statement func(context.Context, *sql.Conn) error) error {
	conn, err := s.db.Conn(ctx) // each host has its own deadline
	if err != nil {
		return s.explain(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, statementTime)
	defer cancel()
	err = statement(ctx, conn)
	if err != nil && !s.dialect.badValue(err) {
		_ = conn.Raw(func(any) error { return driver.ErrBadConn })
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return errSlow
	}
	return s.explain(err)
}

// query calls each for the rows of the result.
func (s session) query(ctx context.Context, each func(*sql.Rows) error, text string, args ...any) error {
	return s.use(ctx, func(ctx context.Context, conn *sql.Conn) error {
		rows, err := conn.QueryContext(ctx, s.statement(text), args...)
		if err != nil {
			return err
		}
		defer rows.Close()
		for rows.Next() {
			if err := each(rows); err != nil {
				return err
			}
		}
		return rows.Err()
	})
}

func (s session) exec(ctx context.Context, text string, args ...any) (changed int64, err error) {
	err = s.use(ctx, func(ctx context.Context, conn *sql.Conn) error {
		result, err := conn.ExecContext(ctx, s.statement(text), args...)
		if err == nil {
			changed, err = result.RowsAffected()
		}
		return err
	})
	return changed, err
}

// into returns a function for query that stores the columns of a row.
func into(values ...any) func(*sql.Rows) error {
	return func(rows *sql.Rows) error { return rows.Scan(values...) }
}

func (s session) explain(err error) error {
	if advice := s.dialect.advice(err); advice != "" {
		return fmt.Errorf("%w; %s", err, advice)
	}
	return err
}
