//go:build integration

package durable

import (
	"archive/tar"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server"
	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/unit"
)

// unpack returns a directory with the files that a released broker left.
func unpack(t *testing.T, archive string) string {
	t.Helper()
	file, err := os.Open(archive)
	require.NoError(t, err)
	defer file.Close()
	unzipped, err := gzip.NewReader(file)
	require.NoError(t, err)
	dir := t.TempDir()
	for files := tar.NewReader(unzipped); ; {
		h, err := files.Next()
		if errors.Is(err, io.EOF) {
			return dir
		}
		require.NoError(t, err)
		path := filepath.Join(dir, h.Name)
		if h.Typeflag == tar.TypeDir {
			require.NoError(t, os.MkdirAll(path, 0o700))
			continue
		}
		data, err := io.ReadAll(files)
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(path, data, 0o600))
	}
}

// releases are the commits that wrote the archives in testdata.
var releases = []string{"1a4eecd", "1de8fb5", "6fb5e40", "4ec6773", "33ec685", "12fd3036", "bbf1e88d"}

// addresses are where a broker serves RESP and the protocol of beanstalkd.
type addresses struct{ resp, tubes string }

// opener starts a broker on a directory of an archive, and returns its addresses.
type opener func(t *testing.T, dir string) addresses

// eachArchive runs a test on the archive with this name of each release: today, and with a clock that is twenty years
// ahead. The second run shows that nothing which the test expects will expire.
func eachArchive(t *testing.T, releases []string, name string, test func(t *testing.T, data string, open opener)) {
	for _, release := range releases {
		for when, open := range map[string]opener{"today": openToday, "in 20 years": openLater} {
			t.Run(release+" "+when, func(t *testing.T) {
				t.Parallel()
				test(t, unpack(t, filepath.Join("testdata", release, name+".tar.gz")), open)
			})
		}
	}
}

func openToday(t *testing.T, dir string) addresses {
	t.Helper()
	p := startWithLog(t, dir, "always", "--aof-segment-size", "1mb", "--beanstalk-port", "any")
	require.NotContains(t, p.Log(), "torn")
	tubes := regexp.MustCompile(`beanstalk=(\S+)`).FindStringSubmatch(p.Log())
	require.NotNil(t, tubes, p.Log())
	return addresses{p.Addr, tubes[1]}
}

func openLater(t *testing.T, dir string) addresses {
	t.Helper()
	const ahead = 20 * 365 * 24 * time.Hour
	later := func(o *server.Options) {
		o.Clock.Now = func() unit.Millis { return unit.Millis(time.Now().Add(ahead).UnixMilli()) }
	}
	s := servertest.StartWith(t, later, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--aof-segment-size", "1mb", "--beanstalk-port", "any")
	return addresses{s.Addr, s.Broker.BeanstalkAddr().String()}
}

// A broker opens the logs that the released commits wrote, after a normal end and after a kill. All jobs are there and
// work as before.
func TestReleasedData(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases, "one-node", func(t *testing.T, data string, open opener) {
		for _, kind := range []string{"clean", "killed"} {
			t.Run(kind, func(t *testing.T) {
				checkReleasedJobs(t, servertest.Dial(t, open(t, filepath.Join(data, kind)).resp))
			})
		}
	})
}

func checkReleasedJobs(t *testing.T, c *servertest.Client) {
	require.Equal(t, ":5\r\n", c.Do("QLEN", "plain"))
	for _, body := range []string{"first", "second", "late"} {
		require.Equal(t, body, get(c, "urgent"), "order of priority")
	}
	require.Equal(t, "at most once", get(c, "once"))
	require.Empty(t, get(c, "once"), "the other job was delivered before")
	dead := scanJobs(t, c, "STATE", "dead")
	require.Len(t, dead, 1)
	require.Contains(t, c.Do("SHOW", dead[0], "FULL"), "550 again")
	require.Equal(t, ":0\r\n", c.Do("QLEN", "later"))
	require.Len(t, scanJobs(t, c, "QUEUE", "later", "STATE", "active"), 1)
	require.Empty(t, get(c, "done"), "the job was acknowledged")
	require.Contains(t, c.Do("GETJOB", "TIMEOUT", "20000", "FROM", "held"), "waits for its worker")
	require.Equal(t, strings.Repeat("x", 300_000), get(c, "big"))
	require.Contains(t, c.Do("GETJOB", "NOHANG", "FROM", "q\x00\xff\n"), "$5\r\n\x00\r\n\xfe\x01\r\n")
	require.Equal(t, ":10\r\n", c.Do("QLEN", "churn"))
	require.Equal(t, "+out\r\n", c.Do("PAUSE", "stopped", "state"))
}

// A broker opens a log with what 0.2 added: lists, databases, keys, tokens, schedules and a pause of all nodes. The
// broker that wrote it was killed.
func TestReleasedFeatures(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases[1:], "features", func(t *testing.T, data string, open opener) {
		dir := filepath.Join(data, "features")
		c := servertest.Dial(t, open(t, dir).resp)
		do := func(words ...string) any { return servertest.Decode(t, c.Do(words...)) }
		require.Equal(t, []any{"a", "b", "c"}, do("LRANGE", "list", "0", "-1"))
		require.Equal(t, []any{"d"}, do("LRANGE", "moved", "0", "-1"))
		require.Equal(t, "+out\r\n", c.Do("PAUSE", "everywhere", "state"))

		c.Job("unique", "again", "UNIQUE", "open")   // the key of a queued job
		c.Job("unique", "again", "UNIQUE", "closed") // the key of a finished job, kept by FOR
		require.Equal(t, []any{"waiting"}, do("LRANGE", "unique", "0", "-1"))

		delivery, err := os.ReadFile(filepath.Join(dir, "delivery"))
		require.NoError(t, err)
		reply := strings.Fields(string(delivery)) // of GETJOB WITHTOKEN: queue, id, body, "token", token
		id := reply[1]
		token, err := strconv.Atoi(reply[4])
		require.NoError(t, err)
		require.Equal(t, ":0\r\n", c.Do("ACKJOB", fmt.Sprint(id, ":", token-1)), "an outdated token")
		require.Equal(t, "work", show(t, c, id, "body"))
		require.Equal(t, ":1\r\n", c.Do("ACKJOB", fmt.Sprint(id, ":", token)), "the token of the last delivery")

		schedules := do("SCHEDULES").([]any)
		require.Len(t, schedules, 1)
		checkYearly(t, schedules[0].([]any))

		require.Equal(t, "+OK\r\n", c.Do("SELECT", "3"))
		require.Equal(t, "in database 3", do("RPOP", "list"))
	})
}

// checkYearly checks the fields of the schedule in the archive. Its next run is at 3:30 on a New Year's Day in Berlin.
func checkYearly(t *testing.T, row []any) {
	t.Helper()
	fields := map[any]any{}
	for pair := range slices.Chunk(row, 2) {
		fields[pair[0]] = pair[1]
	}
	require.Equal(t, "yearly", fields["name"])
	require.Equal(t, "CRON_TZ=Europe/Berlin 30 3 1 1 *", fields["when"])
	require.Equal(t, []any{"reports", "run", "0", "PRIORITY", "7"}, fields["job"])
	require.Equal(t, "Jan 1 02:30:00", time.Unix(fields["next"].(int64), 0).UTC().Format("Jan 2 15:04:05"))
}

// A broker opens a log with what 0.3 added: settings of queues, groups, results, and edited lists that expire. The broker that
// wrote it was killed.
func TestReleasedSettings(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases[2:], "settings", func(t *testing.T, data string, open opener) {
		dir := filepath.Join(data, "settings")
		c := servertest.Dial(t, open(t, dir).resp)
		do := func(words ...string) any { return servertest.Decode(t, c.Do(words...)) }
		require.Equal(t, "[pattern api:* maxtries 5 rate [50 1]]", fmt.Sprint(do("QGET", "api:x")))
		require.ElementsMatch(t, []string{"open a", "open b"}, []string{get(c, "accounts"), get(c, "accounts")})
		require.Empty(t, get(c, "accounts"), "one job of each group at a time")

		kept, err := os.ReadFile(filepath.Join(dir, "kept"))
		require.NoError(t, err)
		require.Equal(t, []any{"done", "12 pages"}, do("WAITJOB", strings.TrimSpace(string(kept)), "1000", "WITHRESULT"))

		require.Equal(t, []any{"a", "b", "c", "d"}, do("LRANGE", "edited", "0", "-1"))
		require.InDelta(t, time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).Unix(), do("EXPIRETIME", "edited"), 30)
	})
}

// A broker opens a log with what 0.4 added: sorted sets, tubes, replaced bodies and long reasons. The broker that wrote it was killed.
func TestReleasedTubes(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases[3:], "tubes", func(t *testing.T, data string, open opener) {
		dir := filepath.Join(data, "tubes")
		noted := func(name string) string {
			text, err := os.ReadFile(filepath.Join(dir, name))
			require.NoError(t, err)
			return strings.TrimSpace(string(text))
		}
		broker := open(t, dir)
		c := servertest.Dial(t, broker.resp)
		do := func(words ...string) string { return fmt.Sprint(servertest.Decode(t, c.Do(words...))) }
		require.Equal(t, "[first -inf b 2.5 c 3 a 11]", do("ZRANGE", "ranked", "0", "-1", "WITHSCORES"))
		require.Equal(t, "[pattern fragile maxcrashes 2]", do("QGET", "fragile"))
		require.Equal(t, "new", show(t, c, noted("revised"), "body"))
		require.Contains(t, c.Do("SHOW", noted("revised"), "FULL"), fmt.Sprintf("failed\n%04000d\r\n", 7))

		tube := servertest.Dial(t, broker.tubes)
		tube.Send("use tube\r\npeek-ready\r\npeek-delayed\r\npeek-buried\r\nstats-job " + noted("number") + "\r\nquit\r\n")
		require.NoError(t, tube.Conn.SetReadDeadline(time.Now().Add(time.Minute)))
		replies, err := io.ReadAll(tube.Conn)
		require.NoError(t, err)
		require.Regexp(t, `(?s)\nready\r.*\nlater\r.*\nburied\r`, string(replies))
		require.Subset(t, strings.Split(string(replies), "\n"), []string{"state: buried", "pri: 7", "reserves: 2", "releases: 1", "buries: 1"})
	})
}

// scanJobs returns the jobs that JSCAN finds.
func scanJobs(t *testing.T, c *servertest.Client, filter ...string) (ids []string) {
	t.Helper()
	reply, ok := servertest.Decode(t, c.Do(append([]string{"JSCAN", "BUSYLOOP"}, filter...)...)).([]any)
	require.True(t, ok)
	for _, id := range reply[1].([]any) {
		ids = append(ids, id.(string))
	}
	return ids
}

// Three nodes open the logs of a released commit and find each other. They deliver each job that was not acknowledged.
// One of the nodes did not know of one acknowledgement.
func TestReleasedCluster(t *testing.T) {
	t.Parallel()
	eachArchive(t, releases, "three-nodes", checkReleasedCluster)
}

func checkReleasedCluster(t *testing.T, data string, open opener) {
	var addrs []string
	var nodes []*servertest.Client
	for _, name := range []string{"n1", "n2", "n3"} {
		addr := open(t, filepath.Join(data, name)).resp
		addrs = append(addrs, addr)
		nodes = append(nodes, servertest.Dial(t, addr))
	}
	servertest.JoinAt(t, addrs...)
	bodies := map[string]int{}
	eventually(t, "nine jobs are delivered", func() bool {
		for _, c := range nodes {
			reply, _ := servertest.Decode(t, c.Do("GETJOB", "NOHANG", "COUNT", "20", "FROM", "shared")).([]any)
			for _, job := range reply {
				bodies[job.([]any)[2].(string)]++
				c.Do("ACKJOB", job.([]any)[1].(string))
			}
		}
		return len(bodies) >= 9
	})
	require.Len(t, bodies, 9)
	require.NotContains(t, bodies, "job 1", "the job was acknowledged while a node was down")
}
