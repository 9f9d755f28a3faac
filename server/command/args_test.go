package command

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/redcon"

	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/node"
	"github.com/disqo/disqo/server/session"
)

func words(line string) (args [][]byte) {
	for _, w := range strings.Fields(line) {
		if w == `""` {
			w = ""
		}
		args = append(args, []byte(w))
	}
	return args
}

func TestParseAddJob(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	for line, want := range map[string]addJobArgs{
		"addjob q b 0":                              {spec: node.Spec{TTL: 86400, Retry: 300}},
		"addjob q b 5 async":                        {spec: node.Spec{TTL: 86400, Retry: 300}, timeout: 5, async: true},
		`addjob q b "" ttl 1`:                       {spec: node.Spec{TTL: 1, Retry: 1}},
		"addjob q b 0 TTL 20 MAXLEN 7":              {spec: node.Spec{TTL: 20, Retry: 2, MaxLen: 7}},
		"addjob q b 0 ttl 2999":                     {spec: node.Spec{TTL: 2999, Retry: 299}},
		"addjob q b 0 ttl 1 ttl 4294967295 retry 0": {spec: node.Spec{TTL: math.MaxUint32}},
		"addjob q b 0 Delay +5 replicate 3 retry 7": {spec: node.Spec{Repl: 3, TTL: 86400, Retry: 7, Delay: 5}},
	} {
		want.spec.Queue, want.spec.Body = []byte("q"), []byte("b")
		var got addJobArgs
		require.NoError(t, got.parse(words(line), new(node.Attributes), cfg, nil, 1), line)
		require.Equal(t, want, got, line)
	}
}

// Disque cuts these numbers to 32 bits. Disqo refuses them and names the option.
func TestParseAddJobRefuses(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.MaxQueueName, cfg.MaxJobSize = 4, 4
	for line, text := range map[string]string{
		"addjob q b 0 retry 4294967296":         "ERR RETRY must be at most 4294967295 seconds",
		"addjob q b 0 ttl 4294967296":           "ERR TTL must be at most 4294967295 seconds",
		"addjob q b 0 delay 4294967296":         "ERR DELAY must be at most 4294967295 seconds",
		"addjob q b 0 ttl 99999999999999999999": "ERR TTL must be a number > 0",
		"addjob q b 0 delay 5 ttl 5":            "ERR The specified DELAY is greater than TTL. Job refused since would never be delivered",
		"addjob q b 0 retry 0 replicate 2":      "ERR With RETRY set to 0 please explicitly set  REPLICATE to 1 (at-most-once delivery)",
		"addjob longer b 0":                     "ERR queue name of 6 bytes exceeds max-queue-name 4",
		"addjob q bbbbb 0":                      "ERR job of 5 bytes exceeds max-job-size 4",
	} {
		err := new(addJobArgs).parse(words(line), new(node.Attributes), cfg, nil, 1)
		require.EqualError(t, err, text, line)
	}
}

// FuzzArgs parses arbitrary arguments. The result must be a valid request, or an error of one line.
func FuzzArgs(f *testing.F) {
	for _, line := range []string{
		"addjob q b 0 REPLICATE 3 TTL 5 RETRY 1 DELAY 1 MAXLEN 1 ASYNC", "getjob NOHANG TIMEOUT 5 COUNT 2 WITHCOUNTERS FROM a b",
		"ackjob D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1", "jscan 0 COUNT 5 BUSYLOOP", `addjob q b ""`,
	} {
		var b []byte
		w := words(line)
		b = redcon.AppendArray(b, len(w))
		for _, a := range w {
			b = redcon.AppendBulk(b, a)
		}
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		args := split(raw)
		if len(args) < 4 {
			return
		}
		cfg := config.Default()
		oneLine := func(err error) {
			if err != nil {
				require.NotContains(t, session.ErrorText(err), "\n")
			}
		}
		var add addJobArgs
		err := add.parse(args, new(node.Attributes), cfg, nil, 1)
		oneLine(err)
		if err == nil {
			require.Positive(t, add.spec.TTL)
			require.Less(t, add.spec.Delay, add.spec.TTL)
			require.LessOrEqual(t, add.spec.Sync, max(1, add.spec.Repl), "REPLICATE 0 means the default, which is 1 here")
			require.True(t, add.timeout >= 0 && add.spec.MaxLen >= 0)
		}
		get, err := parseGetJob(args, cfg)
		oneLine(err)
		if err == nil {
			require.NotEmpty(t, get.Queues)
			require.True(t, get.Count > 0 && get.Timeout >= 0)
		}
		for _, a := range args[1:] {
			_, _, err = node.ParseID(a)
			oneLine(err)
		}
		var scan scanArgs
		oneLine(scan.parse("QSCAN", args, func([]byte, [][]byte) (int, error) { return 0, nil }))
	})
}

// split splits arbitrary bytes into words at line feeds.
func split(raw []byte) (args [][]byte) {
	for _, w := range strings.Split(strings.ReplaceAll(string(raw), "\r", ""), "\n") {
		args = append(args, []byte(w))
	}
	return args
}
