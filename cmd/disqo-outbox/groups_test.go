//go:build integration

package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// exports has a name that is escaped in listings.
const exports = `é\x`

const insertInGroup = "INSERT INTO disqo_outbox (queue, body, group_key, unique_key) VALUES (?, ?, ?, ?)"

// fillGroup inserts many rows, whose bodies are the group and their numbers.
func (d *database) fillGroup(group string, rows int) {
	d.do("INSERT INTO disqo_outbox (queue, body, group_key) SELECT ?, concat('"+group+" ', seq), '"+group+"' FROM "+d.numbers(rows), exports)
}

func testFullGroups(t *testing.T, o *outbox) {
	const many = 20_000
	o.c.Do("QSET", exports, "GROUPMAXJOBS", "10")
	o.fillGroup("ann", many)
	o.do(insertInGroup, exports, "first of the key", "ann", "shared")
	o.fillGroup("", 1000)
	o.fillGroup("bob", 1000)
	o.do(insertInGroup, exports, "second of the key", "cy", "shared")
	o.do(insertInGroup, exports, "behind the key", "cy", nil)
	o.fillGroup("dan", 3)
	log := o.relay("--http", "127.0.0.1:0")
	o.awaitCount(0, "group_key = 'dan'")
	o.do(insertInGroup, exports, "later", "eve", nil)
	o.awaitCount(0, "group_key = 'eve'")
	require.Equal(t, 990, o.count("group_key = ''"))
	require.Equal(t, 990, o.count("group_key = 'bob'"))
	require.Equal(t, 2, o.count("group_key = 'cy'"), "the order of a key holds across groups")
	require.Equal(t, 3, o.count("error LIKE '%GROUPMAXJOBS%' AND NOT failed"))
	awaitPage(t, log, "/readyz", `^200 .*"problem":.*GROUPMAXJOBS`)
	awaitLog(t, log, "group=bob")

	got := take(t, o.c, exports)
	o.awaitCount(980, "group_key = 'bob'")
	o.do("DELETE FROM disqo_outbox WHERE group_key = 'ann' AND unique_key IS NULL AND id > 1000")
	o.c.Do("QSET", exports, "GROUPMAXJOBS", "400")
	servertest.Until(t, "all rows are sent", testTimeout, func() bool {
		left := o.count("true")
		got = append(got, take(t, o.c, exports)...)
		return left == 0
	})
	require.Contains(t, got, "first of the key")
	require.Contains(t, got, "behind the key")
	next := map[string]int{"ann": 1, "bob": 1, "dan": 1}
	for _, body := range got {
		if group, _, _ := strings.Cut(body, " "); next[group] > 0 {
			require.Equal(t, fmt.Sprint(group, " ", next[group]), body)
			next[group]++
		}
	}
	require.Equal(t, map[string]int{"ann": 1001, "bob": 1001, "dan": 4}, next)
}

// Each transaction has a row near the start of the waiting rows, and one at their end. A search that is under way has passed the first.
func testOrderBehindFullGroup(t *testing.T, o *outbox) {
	const transactions = 40
	o.c.Do("QSET", exports, "GROUPMAXJOBS", "2")
	o.fillGroup("ann", 1000)
	var commits []func() error
	var last []func()
	for n := range transactions {
		tx, err := o.Begin()
		require.NoError(t, err)
		insert := func(body string) {
			_, err := tx.Exec(o.sql(insertInGroup), exports, fmt.Sprint(body, n), fmt.Sprint(n), nil)
			require.NoError(t, err)
		}
		insert("first ")
		last = append(last, func() { insert("second ") })
		commits = append(commits, tx.Commit)
	}
	o.fillGroup("ann", 50_000)
	for _, insert := range last {
		insert()
	}
	o.fillGroup("bob", 1)
	o.relay()
	o.awaitCount(0, "group_key = 'bob'")
	for _, commit := range commits {
		require.NoError(t, commit())
		o.do(insertRow, "sweeps", "")
		o.awaitCount(0, "queue = 'sweeps'")
	}
	o.awaitCount(0, "group_key <> 'ann'")
	got := take(t, o.c, exports)
	for n := range transactions {
		require.Less(t, slices.Index(got, fmt.Sprint("first ", n)), slices.Index(got, fmt.Sprint("second ", n)), n)
	}
}

// Each pass of the search meets new rows of bob. They must wait for the next pass, but his earlier rows must not.
func testBusyGroupBehindFullGroup(t *testing.T, o *outbox) {
	o.c.Do("QSET", exports, "GROUPMAXJOBS", "200")
	o.fillGroup("ann", 1000)
	o.relay()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for inserted := 0; inserted-o.count("group_key = 'bob'") < 40; inserted++ {
		require.Less(t, inserted, 180, "bob's rows pile up")
		o.do(insertInGroup, exports, "", "bob", nil)
		<-tick.C
	}
}
