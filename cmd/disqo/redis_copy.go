package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
)

// From Redis, import copies, with one key at a time in its memory. This file has the steps, redis_keys.go reads keys at both ends, and
// redis_write.go writes them so that the next run can go on.

// keyProblem is why one key cannot be copied. The import goes on with the others.
type keyProblem string

func (p keyProblem) Error() string { return string(p) }

// concernsOneKey reports whether other keys may still be copied after an error.
func concernsOneKey(err error) bool {
	return errors.As(err, new(keyProblem)) || slices.Contains([]string{"ERR", "FAILED", "NOPERM", "WRONGTYPE", "PAUSED", "MAXLEN"}, errorCode(err))
}

// copier is one run of import from Redis.
type copier struct {
	*moveOptions
	stdout, stderr io.Writer
	meter          *meter

	source redisSource
	target *keyTarget // nil in a dry run

	copied, present, skipped, failed int   // keys
	elements                         int64 // of the copied keys
}

// run copies all keys. began reports whether it may have changed anything.
func (c *copier) run(ctx context.Context) (began bool, err error) {
	if c.source, err = dialRedis(ctx, &c.redis); err != nil {
		return false, err
	}
	defer c.source.conn.Close()
	databases, partial, err := c.source.databases(ctx, c.redis.database)
	if err != nil {
		return false, err
	}
	if partial {
		fmt.Fprintln(c.stderr, "disqo: import: warning: the source is one node of a Redis Cluster; import each of its masters")
	}
	if !c.dryRun {
		b, err := dialBroker(ctx, &c.Options)
		if err != nil {
			return false, err
		}
		defer b.close()
		if c.target, err = newKeyTarget(b); err != nil {
			return false, err
		}
		b.warnWithoutAOF(c.stderr)
	}
	for i := 0; i < len(databases) && err == nil; i++ {
		err = c.copyDatabase(ctx, databases[i])
	}
	c.summarize()
	if err == nil && c.failed > 0 {
		err = errors.New("some keys were not copied")
	}
	return !c.dryRun, err
}

func (c *copier) summarize() {
	c.meter.end()
	if c.dryRun {
		fmt.Fprintf(c.stdout, "%d keys with %d elements to copy, %d skipped\n", c.copied, c.elements, c.skipped)
		return
	}
	fmt.Fprintf(c.stdout, "%d keys with %d elements copied to %s, %d already there, %d skipped, %d not copied\n",
		c.copied, c.elements, c.Addr, c.present, c.skipped, c.failed)
}

// report prints a line about a key.
func (c *copier) report(name, format string, args ...any) {
	c.meter.end()
	fmt.Fprintf(c.stdout, "db%d %.200q: %s\n", c.source.database, name, fmt.Sprintf(format, args...))
}

func (c *copier) copyDatabase(ctx context.Context, n int) error {
	if err := c.source.use(n); err != nil {
		return err
	}
	var unusable error // matters only if the database has something to copy
	if !c.dryRun {
		if unusable = c.target.use(n); unusable != nil {
			unusable = fmt.Errorf("%w; check its directive databases", unusable)
		}
	}
	pattern := cmp.Or(c.redis.pattern, "*")
	err := c.source.scan(ctx, pattern, func(name string) error {
		err := c.visit(ctx, name, unusable)
		if concernsOneKey(err) {
			c.failed++
			c.report(name, "not copied: %v", err)
		} else if err != nil {
			return fmt.Errorf("db%d %.200q: %w", n, name, err)
		}
		return nil
	})
	if err != nil || c.dryRun || unusable != nil {
		return err
	}
	return c.target.scan(ctx, pattern+journalSuffix, func(journal string) error { // Redis may no longer have their keys
		c.report(strings.TrimSuffix(journal, journalSuffix), "warning: its copy is unfinished; to keep it as it is, delete %.200q in the broker", journal)
		return nil
	})
}

func (c *copier) visit(ctx context.Context, name string, unusable error) error {
	kind, err := c.source.ask("TYPE", name)
	if err != nil || kind == "none" {
		return err
	}
	switch t, known := keyTypes[fmt.Sprint(kind)]; {
	case !known:
		c.skipped++
		c.report(name, "skipped: it is a %s", kind)
		return nil
	case c.dryRun:
		n, err := c.source.number(t.length, name)
		if err == nil {
			c.copied, c.elements = c.copied+1, c.elements+n
			c.report(name, "a %s with %d elements", kind, n)
		}
		return err
	case unusable != nil:
		return unusable
	default:
		return c.copyKey(ctx, redisKey{t, name})
	}
}

func (c *copier) copyKey(ctx context.Context, k redisKey) error {
	progress := func(verb string, done, all int) error {
		if ctx.Err() != nil {
			return errInterrupted
		}
		c.meter.show(int64(done), int64(all), fmt.Sprintf("of key %d %s, %.20q", 1+c.copied+c.present+c.failed, verb, k.name))
		return nil
	}
	want, err := c.snapshot(k, progress)
	if err != nil {
		return err
	}
	expiry, err := c.source.expiry(k.name)
	if err != nil {
		return err
	}
	if expiry == noKey || len(want) == 0 {
		c.skipped++
		c.report(k.name, "skipped: it has expired or was deleted meanwhile")
		return nil
	}
	w, err := c.target.openKey(k, progress)
	if err != nil {
		return err
	}
	if !w.unfinished() && slices.Equal(w.have, want) {
		c.present++
	} else if err = w.write(want, expiry); err == nil {
		c.copied, c.elements = c.copied+1, c.elements+int64(len(want))
	}
	return err
}

// snapshot returns what a key of Redis had at one moment. If a client pops between two pages, they miss an element, so a second reading
// must confirm them. WATCH would need more rights than reading.
func (c *copier) snapshot(k redisKey, progress keyProgress) ([]element, error) {
	first, err := c.source.read(k, progress)
	if err != nil || len(first) < firstPage {
		return first, err
	}
	second, err := c.source.read(k, progress)
	if err != nil || slices.Equal(first, second) {
		return second, err
	}
	if sizeOf(second) > snapshotBytes {
		return nil, keyProblem("it changes while it is read; stop the clients of Redis")
	}
	c.report(k.name, "warning: it is in use, and the copy will lack later changes")
	return c.source.page(k, 0, math.MaxInt32)
}
