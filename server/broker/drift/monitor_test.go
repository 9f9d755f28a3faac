package drift

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/acl"
	"github.com/disqo/disqo/server/config"
)

// load reads a configuration whose lines are separated by semicolons.
func load(t *testing.T, lines string) *config.Config {
	t.Helper()
	file := filepath.Join(t.TempDir(), "disqo.conf")
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(lines, ";", "\n")), 0o600))
	set, err := config.Load([]string{file})
	require.NoError(t, err)
	return set.Get()
}

// pair is the monitor of node A, which has the peer B.
type pair struct {
	*Monitor
	a, b    *config.Config
	cluster Cluster
	now     time.Time
	logged  bytes.Buffer
	silent  bool
	reports int
}

func newPair(t *testing.T, a, b string) *pair {
	p := &pair{a: load(t, a), b: load(t, b)}
	log := slog.New(slog.NewTextHandler(&p.logged, nil))
	p.Monitor = NewMonitor(func() *config.Config { return p.a }, log)
	other := NewMonitor(func() *config.Config { return p.b }, log)
	p.cluster = Cluster{Self: "A", Peers: map[string]string{"B": "b:7711"}, Ask: func(ids []string, question []byte) map[string][]byte {
		if p.silent || len(ids) == 0 {
			return nil
		}
		p.reports += min(len(question), 1)
		answer, err := other.Answer(question)
		require.NoError(t, err)
		return map[string][]byte{"B": answer}
	}}
	return p
}

// run lets time pass, and returns what was logged.
func (p *pair) run(d time.Duration) string {
	p.logged.Reset()
	for range d / Interval {
		p.now = p.now.Add(Interval)
		p.Check(p.now, p.cluster)
	}
	return p.logged.String()
}

func TestWhatDiffers(t *testing.T) {
	found := map[string]bool{}
	for _, c := range []struct{ a, b, want string }{
		{"maxmemory 2gb;appendonly yes;zone a", "", ""},
		{"max-job-size 1mb", "max-job-size 1024kb", ""},
		{"default-sync 3", "default-sync 4", ""},
		{"user a on >x >y ~p ~q &c &d +addjob +getjob;user b off", "user b off;user a +GETJOB +addjob +qget &d &c ~q ~p >y >x on", ""},
		{"user a on >x allkeys allcommands", "user a on #" + acl.HashOf([]byte("x")).String() + " ~* &* +@all", ""},
		{"requirepass x", "user default on >x ~* +@all", ""},
		{"queue a TTL 60 MAXBYTES 1kb;queue b ACTIVE 1", "queue b active 1;queue a maxbytes 1024 ttl 60", ""},
		{"queue a TTL 60", "", ""},
		{"rename-command DEBUG x;rename-command keys y", "rename-command keys y;rename-command debug X", ""},
		{"sentinel-port 1;sentinel-name x;sentinel-pass y", "", ""},

		{"cluster-require-majority yes;cluster-node-timeout 1", "", "cluster-node-timeout cluster-require-majority"},
		{"databases 2;default-replicate 1;replace-lost-after 0", "", "databases default-replicate default-sync replace-lost-after"},
		{"profile disque", "", "cluster-require-majority command-scope default-backoff default-onexpire"},
		{"profile disque", "cluster-require-majority no;command-scope node;default-backoff no;default-onexpire drop", ""},
		{"max-job-size 1mb;max-queue-name 9", "", "max-job-size max-queue-name"},
		{"requirepass x", "", "requirepass"},
		{"requirepass x", "requirepass y", "requirepass"},
		{"user default on >x", "user default on >y", "user"},
		{"user default on nopass ~* +@all -keys", "", "user"},
		{"user a on >x", "", "user"},
		{"user a on >x", "user a on >y", "user"},
		{"user a on >x", "user a off >x", "user"},
		{"user a on nopass", "user a on", "user"},
		{"user a ~p", "user a ~q", "user"},
		{"user a &p", "user a &q", "user"},
		{"user a +@all -keys", "user a -keys +@all", "user"},
		{"queue a TTL 60", "queue a TTL 61", "queue"},
		{`rename-command debug ""`, "", "rename-command"},
		{"sentinel-port 1;sentinel-name x;sentinel-pass y", "sentinel-port 2", "sentinel-name sentinel-pass"},
		{"beanstalk-port 1;beanstalk-user a", "beanstalk-port 2", "beanstalk-user"},
	} {
		for _, p := range []*pair{newPair(t, c.a, c.b), newPair(t, c.b, c.a)} {
			p.run(time.Minute)
			require.Equal(t, c.want, strings.Join(p.Differing(), " "), "%s | %s", c.a, c.b)
			for _, d := range p.Differing() {
				found[d] = true
			}
		}
	}
	require.Len(t, found, len(directives))
}

func TestOnlyALastingDifferenceIsReported(t *testing.T) {
	p := newPair(t, "databases 2", "")
	require.Empty(t, p.run(gracePeriod))
	require.Empty(t, p.Differing())
	p.b = load(t, "databases 2")
	require.Empty(t, p.run(time.Hour))
	require.Equal(t, 2, p.reports, "only a change needs a report")

	p.b = load(t, "databases 3")
	require.Empty(t, p.run(gracePeriod))
	p.b = load(t, "databases 3;maxclients 9")
	require.Regexp(t, "WARN.* directive=databases value=2 peer_value=3 node=A peer=B address=b:7711", p.run(Interval))
	require.Empty(t, p.run(time.Hour))
	require.Equal(t, []string{"B"}, p.Differences()["databases"])

	p.a = p.b
	require.Regexp(t, "INFO.* equal .* directive=databases node=A peer=B", p.run(Interval))
	require.Empty(t, p.Differing())
}

func TestPeersThatDoNotAnswer(t *testing.T) {
	p := newPair(t, "databases 2", "")
	p.run(Interval)
	p.silent = true
	require.Empty(t, p.run(time.Hour), "it may be restarting with the new value")

	p.silent = false
	require.Contains(t, p.run(time.Minute), "differs")
	p.silent = true
	require.Empty(t, p.run(expireAfter-Interval))
	require.NotEmpty(t, p.Differing())
	require.Contains(t, p.run(Interval), "no longer compared")

	p.silent = false
	require.Contains(t, p.run(time.Minute), "differs")
	p.cluster.Peers = nil
	require.Contains(t, p.run(Interval), "no longer compared")
	require.Empty(t, p.Differing())
}

// Everything that is sent about a secret is blinded anew, also in the answer to a repeated question.
func TestNoFingerprintOfASecretIsSent(t *testing.T) {
	s := newSnapshot(load(t, "requirepass hunter2;user a on >hunter2;rename-command debug hunter2;sentinel-port 1;sentinel-pass hunter2"))
	seen := map[string]bool{}
	requireNew := func(point []byte) {
		require.False(t, seen[string(point)])
		seen[string(point)] = true
	}
	for _, own := range s.settings {
		seen[string(own.secret)] = true
	}
	for range 2 {
		question, _, err := s.question()
		require.NoError(t, err)
		var challenges map[string][]byte
		require.NoError(t, json.Unmarshal(question, &challenges))
		require.Len(t, challenges, 4)
		for _, challenge := range challenges {
			requireNew(challenge)
		}
		for range 2 {
			answer, err := s.answer(question)
			require.NoError(t, err)
			require.NotRegexp(t, "hunter2|"+acl.HashOf([]byte("hunter2")).String(), string(answer))
			var r report
			require.NoError(t, json.Unmarshal(answer, &r))
			for key := range challenges {
				requireNew(r.Proofs[key][:pointSize])
				requireNew(r.Proofs[key][pointSize:])
			}
		}
	}
}

func TestInvalidMessages(t *testing.T) {
	s := newSnapshot(config.Default())
	noPoint := base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{0xff}, pointSize))
	for _, question := range []string{"x", `{"user":""}`, `{"user":"` + noPoint + `"}`} {
		_, err := s.answer([]byte(question))
		require.Error(t, err, question)
	}
	_, keys, err := s.question()
	require.NoError(t, err)
	_, err = s.compare([]byte("x"), keys)
	require.Error(t, err)
	result, err := s.compare([]byte(`{"values":{"of-a-later-version":"1"},"proofs":{"user":"","other":""}}`), keys)
	require.NoError(t, err)
	require.Equal(t, map[string][]any{"user": nil}, result.unequal)
}
