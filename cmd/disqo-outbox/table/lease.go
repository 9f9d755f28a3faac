package table

import (
	"context"
	"time"
)

// Claim takes or renews the lease, and reports whether the holder has it now. Only the database's clock counts.
func (t *Table) Claim(ctx context.Context, holder string, length time.Duration) (bool, error) {
	changed, err := t.lease.exec(ctx, "UPDATE {table}_lease SET holder = ?, expires_at = "+t.dialect.leaseEnd+
		" WHERE id = 1 AND (holder = ? OR expires_at <= "+t.dialect.now+")", holder, length.Milliseconds(), holder)
	if err == nil && changed == 0 { // the row may have been deleted
		_, err = t.lease.exec(ctx, t.dialect.newLease)
	}
	return changed > 0, err
}

// Release lets another relay take the lease at once.
func (t *Table) Release(ctx context.Context, holder string) error {
	_, err := t.lease.exec(ctx, "UPDATE {table}_lease SET holder = '', expires_at = "+t.dialect.now+" WHERE id = 1 AND holder = ?", holder)
	return err
}
