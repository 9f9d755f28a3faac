package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// deliveryFrom gets a job, and returns id:token.
func deliveryFrom(t *testing.T, c *servertest.Client, queue string) string {
	t.Helper()
	job := servertest.Decode(t, c.Do("GETJOB", "WITHTOKEN", "FROM", queue)).([]any)[0].([]any)
	return fmt.Sprintf("%s:%d", job[1], job[len(job)-1])
}

func TestProgressLastsAsLongAsItsDelivery(t *testing.T) {
	t.Parallel()
	srv := servertest.StartManual(t)
	c := srv.Dial(t)
	id := c.Job("q", "b", "RETRY", "60")
	progress := func() any { return c.Fields("SHOW", id, "FULL")["progress"] }
	first := deliveryFrom(t, c, "q")
	require.Nil(t, progress())

	for _, text := range []string{"42%", "a\r\n\x00 b", strings.Repeat("x", 512), "CLUSTER"} {
		require.Equal(t, ":60\r\n", c.Do("WORKING", first, "progress", text))
		require.Equal(t, text, progress())
	}
	c.Expect("60", "WORKING "+first)
	require.Equal(t, "CLUSTER", progress())
	require.Equal(t, ":60\r\n", c.Do("WORKING", first, "PROGRESS", ""))
	require.Nil(t, progress())

	c.Expect("OK QUEUED [60]", "MULTI", "WORKING "+first+" PROGRESS 50%", "EXEC")
	require.Equal(t, "50%", progress())
	require.Nil(t, c.Fields("SHOW", id, "FULL")["reason"])

	srv.Advance(62 * time.Second) // the lease and the back-off
	require.Equal(t, "queued", showFields(t, c, id)["state"])
	require.Nil(t, progress())
	second := deliveryFrom(t, c, "q")
	c.Expect("0", "WORKING "+first+" PROGRESS late")
	require.Nil(t, progress())
	c.Expect("1", "NACK "+second+" DELAY 30")
	c.Do("WORKING", second, "PROGRESS", "late")
	require.Nil(t, progress())
}

func TestProgressMovesNoOtherField(t *testing.T) {
	t.Parallel()
	c := servertest.StartManual(t).Dial(t)
	for _, retry := range []string{"60", "0"} {
		for _, show := range []string{" FULL", " FULL CLUSTER"} {
			id := c.Job("q", "b", "RETRY", retry)
			delivery := deliveryFrom(t, c, "q")
			before := c.Pipeline("SHOW " + id + show)[0].([]any)
			c.Expect(retry, "WORKING "+delivery+" PROGRESS 42%")
			after := c.Pipeline("SHOW " + id + show)[0].([]any)
			at := len(before) // among the fields that only some jobs have
			if i := slices.Index(before, any("on-expire")); i >= 0 {
				at = i
			}
			require.Equal(t, slices.Insert(before, at, "progress", "42%"), after)
		}
	}
}

func TestBadProgressIsRefused(t *testing.T) {
	t.Parallel()
	c := servertest.Start(t).Dial(t)
	id := c.Job("q", "b")
	delivery := deliveryFrom(t, c, "q")
	for want, args := range map[string][]string{
		`^-ERR PROGRESS needs the token`:                          {id, "PROGRESS", "1"},
		`^-ERR a progress text of 513 bytes exceeds`:              {delivery, "PROGRESS", strings.Repeat("x", 513)},
		`^-ERR wrong number .* a value of PROGRESS is missing`:    {delivery, "PROGRESS"},
		`^-ERR wrong number .* try WORKING id \[PROGRESS text\]`:  {delivery, "PROGRESS", "1", "2"},
		`^-ERR wrong number of arguments for 'working' command\r`: {delivery, "REASON", "1"},
		`^-BADID`: {"nonsense", "PROGRESS", "1"},
	} {
		require.Regexp(t, want, c.Do(append([]string{"WORKING"}, args...)...))
	}
	require.Nil(t, c.Fields("SHOW", id, "FULL")["progress"])
}

func TestProgressIsNotInTheAOF(t *testing.T) {
	t.Parallel()
	srv := servertest.Start(t, "--appendonly", "yes")
	c := srv.Dial(t)
	c.Job("q", "some-body")
	c.Expect("300", "WORKING "+deliveryFrom(t, c, "q")+" PROGRESS some-progress")
	srv.Stop(t)
	var all []byte
	require.NoError(t, filepath.WalkDir(srv.Dir, func(path string, d os.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(path)
		all = append(all, data...)
		return err
	}))
	require.True(t, strings.Contains(string(all), "some-body"))
	require.False(t, strings.Contains(string(all), "some-progress"))
}

func TestProgressHasABudget(t *testing.T) {
	t.Parallel()
	const jobs = 400 // their texts need more than a hundredth of maxmemory
	c := servertest.Start(t, "--maxmemory", "16mb").Dial(t)
	text := strings.Repeat("x", 512)
	report := func() (delivery string, shown bool) {
		id := c.Job("q", "b")
		delivery = deliveryFrom(t, c, "q")
		c.Expect("300", "WORKING "+delivery+" PROGRESS "+text)
		return delivery, c.Fields("SHOW", id, "FULL")["progress"] == text
	}
	first, shown := report()
	require.True(t, shown)
	for range jobs {
		_, shown = report()
	}
	require.False(t, shown)
	c.Expect("1", "ACKJOB "+first)
	_, shown = report()
	require.True(t, shown)
}
