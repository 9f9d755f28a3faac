//go:build integration

package main

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/client"
	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// patience only ends a test that hangs. The shop repeats all that the tests wait for, so a slow machine misses nothing.
const patience = 5 * time.Minute

var greeting = regexp.MustCompile(`Dashboard: (http://127\.0\.0\.1:\d+)/\nBroker: +(127\.0\.0\.1:\d+)\nPress Ctrl-C to stop\.\n`)

// running is the program in its own process.
type running struct {
	*servertest.Process
	dashboard, broker string
	temp              string // its directory for temporary files, which is also its working directory
}

func start(t *testing.T, program string) running {
	t.Helper()
	temp := t.TempDir()
	p := servertest.Spawn(t, process.Program{Path: program, Dir: temp, Start: func(cmd *exec.Cmd) error {
		cmd.Env = append(os.Environ(), "TMPDIR="+temp)
		return cmd.Start()
	}})
	servertest.Until(t, "the shop prints its addresses", patience, func() bool { return strings.Contains(p.Log(), "Ctrl-C") })
	addrs := greeting.FindStringSubmatch(p.Log())
	require.NotNil(t, addrs)
	require.Len(t, filesIn(t, temp), 1)
	return running{Process: p, dashboard: addrs[1], broker: addrs[2], temp: temp}
}

func filesIn(t *testing.T, dir string) []os.DirEntry {
	t.Helper()
	files, err := os.ReadDir(dir)
	require.NoError(t, err)
	return files
}

// get decodes an answer of the HTTP API.
func (r running) get(t *testing.T, path string, answer any) {
	t.Helper()
	response, err := http.Get(r.dashboard + path)
	require.NoError(t, err)
	defer func() { _ = response.Body.Close() }()
	require.Equal(t, http.StatusOK, response.StatusCode, path)
	require.NoError(t, json.NewDecoder(response.Body).Decode(answer))
}

// await waits until the jobs that a query finds include one of this task, with the text somewhere in its fields.
func (r running) await(t *testing.T, query, task, text string) {
	t.Helper()
	cursor := "0"
	servertest.Until(t, query+" finds "+task+" with "+text, patience, func() bool {
		var page struct {
			Cursor json.Number
			Jobs   []json.RawMessage
		}
		r.get(t, "/v1/jobs?"+query+"&cursor="+cursor, &page)
		cursor = page.Cursor.String()
		return slices.ContainsFunc(page.Jobs, func(job json.RawMessage) bool {
			return strings.Contains(string(job), `"task":"`+task+`"`) && strings.Contains(string(job), text)
		})
	})
}

// endsCleanly waits for the end of the program, which must leave no files.
func (r running) endsCleanly(t *testing.T) {
	t.Helper()
	require.Zero(t, r.ExitCode(t))
	require.Empty(t, filesIn(t, r.temp))
}

func TestShop(t *testing.T) {
	t.Parallel()
	program := filepath.Join(t.TempDir(), "shop")
	servertest.Build(t, "", program, ".")
	shop := start(t, program)

	t.Run("fills the dashboard", func(t *testing.T) {
		for _, want := range []struct{ query, task, text string }{
			{"queue=payments&state=delayed", "fulfil_order", "cool-off"},
			{"queue=reports&state=active", "sales_report", "cursor"},
			{"queue=payments&state=finished", "fulfil_order", "paid-order-"},
			{"queue=payments&state=retrying", "fulfil_order", "HTTP "},
			{"queue=payments&state=dead", "fulfil_order", "HTTP 402"},
			{"queue=mail&state=dead", "send_receipt", "SMTP 552"},
			{"queue=photos&state=dead", "resize_photo", "goroutine"},
			{"queue=reminders&state=delayed", "send_reminder", "cart:"},
			{"queue=search&state=delayed", "reindex", "product:"},
			{"queue=reports&state=active", "sales_report", "%)"},
			{"queue=catalogue&state=finished", "publish_product", "19 of 20 photos"},
		} {
			shop.await(t, want.query, want.task, want.text)
		}
		c := servertest.Dial(t, shop.broker)
		servertest.Until(t, "a reminder is cancelled", patience, func() bool { return strings.Contains(c.Do("INFO", "commandstats"), "cmdstat_deljob") })
		var answer json.RawMessage
		shop.get(t, "/v1/schedules", &answer)
		require.Contains(t, string(answer), `"recent-sales"`)
		servertest.Until(t, "the worker is listed", patience, func() bool {
			shop.get(t, "/v1/workers", &answer)
			return strings.Contains(string(answer), `"name":"shop"`)
		})
	})

	t.Run("has a small broker with an AOF on loopback", func(t *testing.T) {
		c := servertest.Dial(t, shop.broker)
		for directive, value := range map[string]string{"appendonly": "yes", "bind": "127.0.0.1", "maxmemory": "67108864"} {
			require.Equal(t, value, c.Fields("CONFIG", "GET", directive)[directive])
		}
	})

	t.Run("deletes dead jobs", func(t *testing.T) {
		c := client.New(&redis.UniversalOptions{Addrs: []string{shop.broker}})
		defer func() { _ = c.Close() }()
		ctx, stop := context.WithCancel(t.Context())
		var operator sync.WaitGroup
		defer operator.Wait()
		defer stop()
		operator.Go(func() { pretendOperator(ctx, c, NewShop(c).Worker().Queues, 100*time.Millisecond) })
		servertest.Until(t, "dead jobs are purged", patience, func() bool {
			var photos struct{ Dead, Purged int }
			shop.get(t, "/v1/queues/photos", &photos)
			return photos.Dead == 0 && photos.Purged > 0
		})
	})

	// These shops run beside the first one, so none of them can have a fixed port.
	for _, signal := range []os.Signal{syscall.SIGTERM, syscall.SIGHUP} {
		t.Run("ends on "+signal.String(), func(t *testing.T) {
			other := start(t, program)
			require.NoError(t, other.Cmd.Process.Signal(signal))
			other.endsCleanly(t)
		})
	}
	t.Run("ends with its broker", func(t *testing.T) {
		other := start(t, program)
		other.await(t, "queue=reports", "sales_report", "")
		servertest.Dial(t, other.broker).Send("SHUTDOWN\r\n")
		other.endsCleanly(t)
	})

	require.NoError(t, shop.Cmd.Process.Signal(os.Interrupt))
	shop.endsCleanly(t)
}
