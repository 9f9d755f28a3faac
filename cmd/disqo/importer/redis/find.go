package redis

import (
	"context"
	"fmt"
	"slices"
	"strings"
)

// skippedLines is how many skipped keys get a line of their own. The summary counts all.
const skippedLines = 10

// findKeys returns the lists and sorted sets to copy from the selected database, and reports the other keys. They are sorted by name, so a
// queue of Celery comes before its priority lists.
func (c *Copier) findKeys(ctx context.Context) (keys []redisKey, err error) {
	if len(c.From.patterns) > 1 {
		c.report.Warn("for Redis, only the last --pattern counts; run the import once for each pattern")
	}
	c.celery = celerySigns{queues: map[string]bool{}}
	seen := map[string]bool{} // without skipped keys: a cache may have too many
	for _, pattern := range withPriorityLists(c.From.glob()) {
		err := c.source.scan(ctx, pattern, func(names []string) error {
			kinds, err := c.source.types(names)
			for i, kind := range kinds {
				if name := names[i]; !seen[name] && c.classify(name, kind) {
					keys = append(keys, redisKey{keyType: keyTypes[fmt.Sprint(kind)], name: name})
					seen[name] = true
				}
			}
			c.report.Progress(int64(len(keys)+c.skipped), 0, "keys found")
			return err
		})
		if err != nil {
			return nil, fmt.Errorf("db%d: %w", c.source.database, err)
		}
	}
	slices.SortFunc(keys, func(a, b redisKey) int { return strings.Compare(a.name, b.name) })
	return keys, nil
}

// types returns the reply to TYPE for each key, in one round trip. That is an error for a key that the user may not read.
func (s redisSource) types(names []string) ([]any, error) {
	commands := make([][]string, len(names))
	for i, name := range names {
		commands[i] = []string{"TYPE", name}
	}
	kinds, err := s.pipeline(commands...)
	usable := err == nil || concernsOneKey(err) && s.broken == nil
	if !usable {
		return nil, err
	}
	return kinds, nil
}

// classify reports whether a key is to be copied. If not, it tells the user why. reply is the key's element of types.
func (c *Copier) classify(name string, reply any) bool {
	if refused, ok := reply.(error); ok {
		c.fail(name, refused)
		return false
	}
	kind := fmt.Sprint(reply)
	c.celery.note(name, kind)
	_, wanted := keyTypes[kind]
	if !wanted && kind != "none" {
		c.skip(name, "it is a "+kind)
	}
	return wanted
}

func (c *Copier) skip(name, reason string) {
	c.skipped++
	if c.skipped <= skippedLines {
		c.line(name, "skipped: %s", reason)
	}
	c.report.Skip("key", reason, c.label(name), 1)
}
