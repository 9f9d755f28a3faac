package server_test

import (
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// limitsTable returns the rows of a section of docs/reference/limits.md by their first cell.
func limitsTable(t *testing.T, heading string) map[string][]string {
	t.Helper()
	page, err := os.ReadFile("../docs/reference/limits.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, body, _ := strings.Cut(section, "\n|---")
	rows := make(map[string][]string)
	for line := range strings.Lines(body) {
		if !strings.HasPrefix(line, "| ") {
			continue
		}
		cells := strings.Split(line, "|")[1:]
		for i, cell := range cells {
			cells[i] = strings.Trim(cell, " `\n")
		}
		rows[cells[0]] = cells[1:]
	}
	require.NotEmpty(t, rows, heading)
	return rows
}

// figure reads a cell such as "1,024 bytes" or "4 MiB".
func figure(t *testing.T, cell string) int {
	t.Helper()
	digits, unit, _ := strings.Cut(strings.ReplaceAll(cell, ",", ""), " ")
	n, err := strconv.Atoi(digits)
	require.NoError(t, err)
	return n * map[string]int{"": 1, "bytes": 1, "seconds": 1, "KiB": 1 << 10, "MiB": 1 << 20}[unit]
}

// A limitCheck fails unless the broker has this limit.
type limitCheck func(t *testing.T, c *servertest.Client, limit int)

// refusedAbove checks a command that is accepted with the limit, and refused with one more.
func refusedAbove(command func(c *servertest.Client, n int) string) limitCheck {
	return func(t *testing.T, c *servertest.Client, limit int) {
		require.NotRegexp(t, "^-", command(c, limit))
		require.Regexp(t, "^-(ERR|FAILED) ", command(c, limit+1))
	}
}

func letters(n int) string { return strings.Repeat("x", n) }

// optionLimit checks the value of an option of ADDJOB.
func optionLimit(option string, value func(n int) string) limitCheck {
	return refusedAbove(func(c *servertest.Client, n int) string { return c.Do("ADDJOB", "q", "body", "0", option, value(n)) })
}

// patternLimit checks how many patterns that end with suffix can have settings.
func patternLimit(suffix string) limitCheck {
	return func(t *testing.T, c *servertest.Client, limit int) {
		patterns := make([]string, limit+1)
		for i := range patterns {
			patterns[i] = "q" + strconv.Itoa(i) + suffix
		}
		replies := servertest.Each(c, patterns, func(pattern string) []string { return []string{"QSET", pattern, "MAXTRIES", "3"} })
		require.Equal(t, limit, slices.IndexFunc(replies, func(reply string) bool { return reply[0] == '-' }))
	}
}

// leaseJob returns a new job as id:token.
func leaseJob(c *servertest.Client) string {
	id := c.Job("q", "body", "KEEP", "60")
	job := c.Pipeline("GETJOB WITHTOKEN FROM q")[0].([]any)[0].([]any)
	return id + ":" + strconv.FormatInt(job[len(job)-1].(int64), 10)
}

// fixedLimits has a check for each row that names no directive.
var fixedLimits = map[string]limitCheck{
	"UNIQUE key":                           optionLimit("UNIQUE", letters),
	"GROUP key":                            optionLimit("GROUP", letters),
	"MAXTRIES":                             optionLimit("MAXTRIES", strconv.Itoa),
	"TTL":                                  optionLimit("TTL", strconv.Itoa),
	"patterns with queue settings":         patternLimit(""),
	"patterns with wildcards, among those": patternLimit("*"),
	"result of a job": refusedAbove(func(c *servertest.Client, n int) string {
		return c.Do("ACKJOB", leaseJob(c), "RESULT", letters(n))
	}),
	"progress text": refusedAbove(func(c *servertest.Client, n int) string {
		return c.Do("WORKING", leaseJob(c), "PROGRESS", letters(n))
	}),
	"name of a schedule": refusedAbove(func(c *servertest.Client, n int) string {
		return c.Do("SCHEDULE", letters(n), "@daily", "q", "body", "0")
	}),
	"times of a schedule": refusedAbove(func(c *servertest.Client, n int) string {
		return c.Do("SCHEDULE", "s", "0"+strings.Repeat(" ", n-len("0* * * *"))+"* * * *", "q", "body", "0")
	}),
	"message of PUBLISH": refusedAbove(func(c *servertest.Client, n int) string { return c.Do("PUBLISH", "news", letters(n)) }),
	"passwords of a user": refusedAbove(func(c *servertest.Client, n int) string {
		command := []string{"ACL", "SETUSER", "ann", "reset"}
		for i := range n {
			command = append(command, ">secret"+strconv.Itoa(i))
		}
		return c.Do(command...)
	}),
	"reason for a failure": func(t *testing.T, c *servertest.Client, limit int) {
		id := c.Job("q", "body")
		c.GetOne("q")
		require.Equal(t, ":1\r\n", c.Do("BURY", id, "REASON", letters(limit+1)))
		shown := c.Do("SHOW", id, "FULL")
		require.Contains(t, shown, letters(limit))
		require.NotContains(t, shown, letters(limit+1))
	},
	// The body shares its room with the schedule's other words, so the exact bound varies.
	"body of a scheduled job": func(t *testing.T, c *servertest.Client, limit int) {
		require.Equal(t, "+OK\r\n", c.Do("SCHEDULE", "s", "@daily", "q", letters(limit), "0"))
		require.Regexp(t, "^-ERR", c.Do("SCHEDULE", "s", "@daily", "q", letters(limit+limit/20), "0"))
	},
}

func TestDocsLimits(t *testing.T) {
	t.Parallel()
	rows := limitsTable(t, "Sizes and counts")
	require.Subset(t, slices.Collect(maps.Keys(rows)), slices.Collect(maps.Keys(fixedLimits)))
	for name, cells := range rows {
		servertest.RunVirtual(t, name, func(t *testing.T) {
			c := servertest.Start(t).Dial(t)
			limit := figure(t, cells[0])
			if directive := cells[1]; directive != "" {
				require.Equal(t, bulks(directive, strconv.Itoa(limit)), c.Do("CONFIG", "GET", directive))
				return
			}
			require.Contains(t, fixedLimits, name)
			fixedLimits[name](t, c, limit)
		})
	}
}

// A memoryCost makes one item, and returns what it costs besides its texts. The queue q already has a job with a key.
type memoryCost func(c *servertest.Client) int

// grows returns how much a part of INFO memory grows while act runs.
func grows(c *servertest.Client, part string, act func()) int {
	before := c.InfoNumber("used_memory_" + part)
	act()
	return c.InfoNumber("used_memory_"+part) - before
}

// evenSize is a length that is not rounded up.
const evenSize = 128

var memoryCosts = map[string][]memoryCost{
	"job, or element of a list": {
		func(c *servertest.Client) int {
			return grows(c, "jobs", func() { c.Job("q", letters(evenSize)) }) - evenSize
		},
		func(c *servertest.Client) int {
			return grows(c, "jobs", func() { c.Do("RPUSH", "list", letters(evenSize)) }) - evenSize
		},
	},
	"member of a sorted set": {func(c *servertest.Client) int {
		return grows(c, "jobs", func() { c.Do("ZADD", "set", "1", letters(evenSize)) }) - evenSize
	}},
	"finished job with KEEP": {func(c *servertest.Client) int {
		id := c.Job("kept", letters(evenSize), "KEEP", "60")
		c.GetOne("kept")
		return grows(c, "finished", func() { c.Do("ACKJOB", id, "RESULT", letters(evenSize)) }) - 2*evenSize
	}},
	"UNIQUE key": {func(c *servertest.Client) int {
		return grows(c, "keys", func() { c.Job("q", "body", "UNIQUE", letters(evenSize)) }) - evenSize
	}},
	"queue": {func(c *servertest.Client) int {
		return grows(c, "queues", func() { c.Job(letters(evenSize), "body") }) - evenSize
	}},
	"queue that has delivered a job": {func(c *servertest.Client) int {
		return grows(c, "queues", func() {
			c.Job(letters(evenSize), "body")
			c.GetOne(letters(evenSize))
		}) - evenSize
	}},
}

func TestDocsMemoryCosts(t *testing.T) {
	t.Parallel()
	rows := limitsTable(t, "Memory costs")
	require.ElementsMatch(t, slices.Collect(maps.Keys(rows)), slices.Collect(maps.Keys(memoryCosts)))
	for name, cells := range rows {
		for column, size := range []int{1, 3} {
			servertest.RunVirtual(t, name+" on "+strconv.Itoa(size), func(t *testing.T) {
				c := servertest.Cluster(t, size)[0].Dial(t)
				c.Job("q", "body", "UNIQUE", "first")
				for _, cost := range memoryCosts[name] {
					require.Equal(t, figure(t, cells[column]), cost(c))
				}
			})
		}
	}
}
