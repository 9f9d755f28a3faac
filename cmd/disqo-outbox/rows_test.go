//go:build integration

package main

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// outbox is a database with its own broker.
type outbox struct {
	*database
	broker *servertest.Process
	c      *servertest.Client
}

func (o *outbox) relay(options ...string) *servertest.Log {
	return startRelay(o.t, append([]string{o.address(), "--to", o.broker.Addr}, options...)...)
}

// The cases share a server, because that takes seconds to start.
func TestOutbox(t *testing.T) {
	t.Parallel()
	onEachServer(t, func(t *testing.T, s *server) {
		for name, test := range map[string]func(*testing.T, *outbox){
			"bodies": testBodies, "options": testOptions, "bad rows": testBadRows, "blocked queues": testBlockedQueues,
			"late commit": testLateCommit, "order under a quota": testOrderUnderQuota, "truncate": testTruncate,
			"lost deletion": testLostDeletion, "mistakes": testMistakes, "rights": testRights, "packages": testPackages,
			"full groups": testFullGroups, "order behind a full group": testOrderBehindFullGroup, "locked row": testLockedRow,
			"busy group behind a full group": testBusyGroupBehindFullGroup, "slow row": testSlowRow, "silence within a large row": testSilenceWithinRow,
		} {
			t.Run(name, func(t *testing.T) {
				broker := servertest.Exec(t)
				test(t, &outbox{s.newDatabase(t), broker, broker.Dial(t)})
			})
		}
		testReleasedTables(t, s)
	})
}

func testBodies(t *testing.T, o *outbox) {
	const queue = "q \r\nFLUSHALL\r\n'é"
	want := []string{`a\b \x41 \\ "q" 'q' %s $1 ?`, "Grüße 世界 🎉 \u2028\r\n\t ", "", "*1\r\n$8\r\nFLUSHALL\r\n", strings.Repeat("x", 3<<20)}
	for _, body := range want {
		o.do(insertRow, queue, body)
	}
	o.do("INSERT INTO disqo_outbox (queue, binary_body) VALUES (?, ?)", queue, []byte("\x00\xff\\"))
	o.do(insertRow, "q", "lower")
	o.do(insertRow, "Q", "upper")
	_, err := o.Exec("INSERT INTO disqo_outbox (queue) VALUES ('q')")
	require.ErrorContains(t, err, "body")
	o.relay()
	o.awaitCount(0, "true")
	require.Equal(t, append(want, "\x00\xff\\"), take(t, o.c, queue))
	require.Equal(t, []string{"upper"}, take(t, o.c, "Q"))
}

func testOptions(t *testing.T, o *outbox) {
	o.do(`INSERT INTO disqo_outbox (queue, body, priority, maxtries, backoff_base, backoff_max, retry, ttl, keep, replicate, group_key, unique_key, unique_for)
		VALUES ('all', '', 0, 5, 2, 60, 9, 1000, 30, 1, 'ann', 'k', 60), ('all', 'same key', 0, 5, 2, 60, 9, 1000, 30, 1, 'ann', 'k', 60)`)
	o.do("INSERT INTO disqo_outbox (queue, body, run_at) VALUES ('later', '', now() + INTERVAL '72' HOUR), ('past', '', now() - INTERVAL '1' HOUR)")
	for n := range 3 {
		o.do("INSERT INTO disqo_outbox (queue, body, delay, unique_key, replaces, max_delay) VALUES ('index', ?, 600, 'page', true, 6000)", strconv.Itoa(n))
	}
	o.relay()
	o.awaitCount(0, "true")
	all := shown(t, o.c, "all")
	for field, want := range map[string]any{
		"body": "", "priority": 0, "max-tries": 5, "backoff-base": 2, "backoff-max": 60, "retry": 9, "keep": 30, "group": "ann", "unique": "k",
	} {
		require.EqualValues(t, want, all[field], field)
	}
	require.InDelta(t, 1000, all["ttl"], 120)
	require.InDelta(t, 72*3600, shown(t, o.c, "later")["delay"], 120)
	require.Equal(t, "queued", shown(t, o.c, "past")["state"])
	require.Equal(t, "2", shown(t, o.c, "index")["body"])
	require.InDelta(t, 600, shown(t, o.c, "index")["delay"], 120)
}

func testBadRows(t *testing.T, o *outbox) {
	o.c.Do("ZADD", "scores", "1", "ann")
	bad := map[string]string{
		"(queue, body, priority) VALUES ('q', '', -1)":                               "priority must be between",
		"(queue, body, maxtries) VALUES ('q', '', 70000)":                            "ERR",
		"(queue, body, ttl, delay) VALUES ('q', '', 5, 6000)":                        "TTL",
		"(queue, body, replaces) VALUES ('q', '', true)":                             "need a unique_key",
		"(queue, body, backoff_base) VALUES ('q', '', 1)":                            "set both",
		"(queue, body, group_key) VALUES ('q', '', repeat('g', 600))":                "ERR",
		"(queue, body) VALUES ('q', repeat('x', 5000000))":                           "max-job-size",
		"(queue, body) VALUES ('scores', '')":                                        "WRONGTYPE",
		"(queue, body, run_at, delay) VALUES ('q', '', '2030-01-01 00:00:00', 1000)": "either run_at or delay",
	}
	if o.postgres {
		bad["(queue, body, run_at) VALUES ('q', '', 'infinity')"] = "too far"
		bad["(queue, body) VALUES ('q', repeat('y', 70000000))"] = "70000000 bytes exceeds max-job-size"
	}
	var errors []string
	for values, text := range bad {
		o.do("INSERT INTO disqo_outbox " + values)
		o.do(insertRow, "q", "good")
		errors = append(errors, text)
	}
	log := o.relay("--http", "127.0.0.1:0")
	o.awaitCount(0, "NOT failed")
	rows, err := o.Query("SELECT error FROM disqo_outbox ORDER BY id")
	require.NoError(t, err)
	for _, want := range errors {
		var text string
		require.True(t, rows.Next())
		require.NoError(t, rows.Scan(&text))
		require.Contains(t, text, want)
	}
	require.NoError(t, rows.Close())
	require.Len(t, take(t, o.c, "q"), len(bad))
	require.JSONEq(t, fmt.Sprintf(`{"active": true, "oldest_seconds": 0, "failed_rows": %d}`, len(bad)), get(t, log, "/healthz"))
	checkMetrics(t, get(t, log, "/metrics"), len(bad))

	o.do("UPDATE disqo_outbox SET priority = 1, failed = false WHERE priority = -1")
	o.awaitCount(len(bad)-1, "true")
	require.Len(t, take(t, o.c, "q"), 1)
}

func testBlockedQueues(t *testing.T, o *outbox) {
	const many = 20_000
	o.c.Do("PAUSE", "a paused", "in")
	o.c.Do("QSET", "b full", "MAXJOBS", "10")
	o.fill("c failed", many)
	o.do("UPDATE disqo_outbox SET priority = -1")
	o.fill("a paused", many)
	o.fill("b full", 2000)
	o.do("UPDATE disqo_outbox SET created_at = now() - INTERVAL '1' HOUR WHERE queue = 'a paused'")
	o.do("INSERT INTO disqo_outbox (queue, body, replicate) VALUES ('d copies', '', 2)")
	o.do(insertRow, "z", "first")
	log := o.relay("--http", "127.0.0.1:0")
	o.awaitCount(0, "queue = 'z'")
	o.awaitCount(many, "failed")
	o.awaitCount(1, "error LIKE '%PAUSED%'")
	o.do(insertRow, "z", "second")
	o.awaitCount(0, "queue = 'z'")
	require.Regexp(t, `disqo_outbox_oldest_row_age_seconds 3[67]\d\d`, get(t, log, "/metrics"))
	require.Equal(t, 1, strings.Count(log.String(), "PAUSED"), "the log does not repeat itself")

	o.awaitCount(1, "error LIKE '%NOREPL%' AND NOT failed")
	o.do("DELETE FROM disqo_outbox WHERE queue = 'd copies'")
	o.c.Do("PAUSE", "a paused", "none")
	o.c.Do("QUNSET", "b full")
	o.awaitCount(0, "NOT failed")
	require.Len(t, take(t, o.c, "a paused"), many)
	require.Len(t, take(t, o.c, "b full"), 2000)
}

func testLateCommit(t *testing.T, o *outbox) {
	o.relay()
	late, err := o.Begin()
	require.NoError(t, err)
	undone, err := o.Begin()
	require.NoError(t, err)
	_, err = late.Exec(o.sql(insertRow), "q", "late")
	require.NoError(t, err)
	o.do(insertRow, "q", "early")
	_, err = undone.Exec(o.sql(insertRow), "q", "undone")
	require.NoError(t, err)
	o.do(insertRow, "q", "early")
	o.awaitCount(0, "body = 'early'")
	require.Equal(t, []string{"early", "early"}, take(t, o.c, "q"))
	require.NoError(t, undone.Rollback())
	require.NoError(t, late.Commit())
	o.awaitCount(0, "true")
	require.Equal(t, []string{"late"}, take(t, o.c, "q"))
}

// A quota of bytes refuses a large row, but would take the small one behind it.
func testOrderUnderQuota(t *testing.T, o *outbox) {
	o.c.Expect("OK", "QSET q MAXBYTES 5000")
	var want []string
	for n := range 12 {
		want = append(want, strconv.Itoa(n)+strings.Repeat(" ", n%2*2000))
		o.do("INSERT INTO disqo_outbox (queue, body, group_key) VALUES ('q', ?, 'ann')", want[n])
	}
	o.relay()
	o.awaitCount(1, "error LIKE '%MAXLEN%'")
	var got []string
	servertest.Until(t, "all jobs have arrived", testTimeout, func() bool {
		got = append(got, take(t, o.c, "q")...)
		return len(got) >= len(want)
	})
	require.Equal(t, want, got)
}

func testTruncate(t *testing.T, o *outbox) {
	o.relay()
	for _, body := range []string{"before", "after"} {
		o.do(insertRow, "q", body)
		o.awaitCount(0, "true")
		for _, table := range []string{"disqo_outbox_lease", "disqo_outbox"} {
			o.do("TRUNCATE " + table + map[bool]string{true: " RESTART IDENTITY"}[o.postgres])
		}
	}
	require.Equal(t, []string{"before", "after"}, take(t, o.c, "q"))
}

// This is what the next relay finds if one is killed between ADDJOB and DELETE.
func testLostDeletion(t *testing.T, o *outbox) {
	o.fill("q", 3)
	o.do("CREATE TABLE saved AS SELECT id, token, queue, body FROM disqo_outbox")
	o.relay()
	o.awaitCount(0, "true")
	require.Len(t, take(t, o.c, "q"), 3)
	o.do("INSERT INTO disqo_outbox (id, token, queue, body) " + map[bool]string{true: "OVERRIDING SYSTEM VALUE"}[o.postgres] + " SELECT * FROM saved")
	o.awaitCount(0, "true")
	require.Empty(t, take(t, o.c, "q"))
}

func testLockedRow(t *testing.T, o *outbox) {
	o.do(insertRow, "q", "locked")
	tx, err := o.Begin()
	require.NoError(t, err)
	_, err = tx.Exec("UPDATE disqo_outbox SET error = ''")
	require.NoError(t, err)
	log := o.relay("--http", "127.0.0.1:0")
	awaitPage(t, log, "/healthz", "^503 .*end the transaction")
	require.NoError(t, tx.Rollback())
	awaitPage(t, log, "/healthz", `^200 .*"oldest_seconds":0,`)
	require.Equal(t, []string{"locked"}, take(t, o.c, "q"))
}

func testSlowRow(t *testing.T, o *outbox) {
	link := forward(t, o.addr())
	link.cuts.Store(100)
	for _, body := range []string{"before", strings.Repeat("x", 2<<20), "after"} {
		o.do(insertRow, "q", body)
	}
	startRelay(t, o.at(link.addr), "--to", o.broker.Addr)
	o.awaitCount(0, "NOT failed")
	require.Equal(t, 1, o.count("error LIKE '%2097152 bytes take longer%'"))
	require.Equal(t, []string{"before", "after"}, take(t, o.c, "q"))
}

func testSilenceWithinRow(t *testing.T, o *outbox) {
	link := forward(t, o.addr())
	link.cuts.Store(1)
	o.do(insertRow, "q", strings.Repeat("x", 2<<20))
	startRelay(t, o.at(link.addr), "--to", o.broker.Addr)
	o.awaitCount(0, "NOT failed")
	require.Equal(t, 0, o.count("failed"))
	require.Len(t, take(t, o.c, "q"), 1)
}
