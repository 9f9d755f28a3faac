//go:build integration

package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client/task"
	"github.com/disqo/disqo/server/tests/servertest"
)

// Each language enqueues the same task into the queue of its name: once in a transaction that rolls back, and once in one that commits.
func testPackages(t *testing.T, o *outbox) {
	const text = `é "\" %s ? $1`
	languages := []string{"go", "python", "node"}
	type args struct {
		Text string `json:"text"`
	}
	note := task.New[args]("note", task.Queue("go"), task.MaxTries(5), task.Backoff(2*time.Second, time.Minute), task.Priority(0), task.Group("ann"),
		task.Replace("k"), task.MaxDelay(2*time.Hour), task.At(time.Now().Add(time.Hour)), task.Keep(time.Minute), task.Retry(9*time.Second))
	app := &task.App{}

	dir := t.TempDir()
	node := exec.CommandContext(t.Context(), servertest.BuildNodePackage(t, dir), "testdata/statement.js", o.address(), text)
	node.Env = append(os.Environ(), "NODE_PATH="+filepath.Join(dir, "node_modules"))
	node.Stderr = os.Stderr
	out, err := node.Output()
	require.NoError(t, err)
	var statement []any
	require.NoError(t, json.Unmarshal(out, &statement))

	for _, commits := range []bool{false, true} {
		tx, err := o.Begin()
		require.NoError(t, err)
		in := map[bool]task.Tx{true: task.Postgres(tx.ExecContext), false: task.MySQL(tx.ExecContext)}[o.postgres]
		require.NoError(t, note.EnqueueTx(t.Context(), app, in, args{text}))
		_, err = tx.Exec(statement[0].(string), statement[1:]...)
		require.NoError(t, err)
		require.NoError(t, map[bool]func() error{true: tx.Commit, false: tx.Rollback}[commits]())
	}
	out, err = exec.CommandContext(t.Context(), servertest.Interpreter(t, "python"), "testdata/enqueue.py", o.address(), text).CombinedOutput()
	require.NoError(t, err, "%s", out)
	if o.postgres {
		conn, err := pgx.Connect(t.Context(), o.address())
		require.NoError(t, err)
		require.NoError(t, pgx.BeginFunc(t.Context(), conn, func(tx pgx.Tx) error {
			return note.EnqueueTx(t.Context(), app, task.Postgres(tx.Exec), args{text}, task.Queue("pgx"))
		}))
		require.NoError(t, conn.Close(t.Context()))
		languages = append(languages, "pgx")
	}
	require.Equal(t, len(languages), o.count("true"))

	o.relay()
	o.awaitCount(0, "true")
	for _, queue := range languages {
		job := shown(t, o.c, queue)
		for field, want := range map[string]any{
			"body": `{"task":"note","args":{"text":"é \"\\\" %s ? $1"}}`, "max-tries": 5, "backoff-base": 2, "backoff-max": 60, "priority": 0,
			"group": "ann", "unique": "k", "keep": 60, "retry": 9,
		} {
			require.EqualValues(t, want, job[field], "%s of %s", field, queue)
		}
		require.InDelta(t, 3600, job["delay"], 120, queue)
	}
	t.Run("drivers of Python", func(t *testing.T) { testPythonDrivers(t, &outbox{o.emptyDatabase(t), o.broker, o.c}) })
}

// notSchema matches the lines that Django's sqlmigrate adds.
var notSchema = regexp.MustCompile(`(?m)^(--.*|BEGIN;|COMMIT;)$`)

// Django's migration creates the tables. Each kind of transaction then commits one row, with emoji in each column that has text.
func testPythonDrivers(t *testing.T, o *outbox) {
	const text = `é 🐍 \' %s :name $1`
	table := map[bool]string{true: "public", false: o.name}[o.postgres] + ".jobs"
	python := exec.CommandContext(t.Context(), servertest.Interpreter(t, "python"), "testdata/drivers.py", o.address(), table, text)
	python.Stderr = os.Stderr
	out, err := python.Output()
	require.NoError(t, err)
	var made struct {
		Schema string
		Queues []string
	}
	require.NoError(t, json.Unmarshal(out, &made))
	require.NotEmpty(t, made.Queues)

	var schema strings.Builder
	require.Zero(t, run(t.Context(), []string{o.address(), "--schema", "--table", table}, &schema, os.Stderr))
	require.Equal(t, strings.Fields(schema.String()), strings.Fields(notSchema.ReplaceAllString(made.Schema, "")))

	rows := func() (n int) {
		require.NoError(t, o.QueryRow("SELECT count(*) FROM "+table).Scan(&n))
		return n
	}
	require.Equal(t, len(made.Queues), rows())
	o.relay("--table", table)
	servertest.Until(t, "all rows are sent", testTimeout, func() bool { return rows() == 0 })
	for _, queue := range made.Queues {
		job := shown(t, o.c, queue)
		for field, want := range map[string]any{
			"body": `{"task":"note","args":{"text":"é 🐍 \\' %s :name $1"}}`, "max-tries": 5, "backoff-base": 2, "backoff-max": 60,
			"priority": 4294967295, "group": text, "unique": text, "keep": 60, "retry": 9,
		} {
			require.EqualValues(t, want, job[field], "%s of %s", field, queue)
		}
		require.InDelta(t, 3600, job["delay"], 120, queue)
		require.InDelta(t, 86400, job["ttl"], 120, queue)
	}
}
