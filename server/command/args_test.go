package command

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/tidwall/redcon"

	"github.com/disqo/disqo/server/command/jobs"
	"github.com/disqo/disqo/server/command/newjob"
	"github.com/disqo/disqo/server/command/scan"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/store/jobid"
	"github.com/disqo/disqo/store/wire"
)

// FuzzArgs parses arbitrary arguments. The result must be a valid request, or an error of one line.
func FuzzArgs(f *testing.F) {
	for _, line := range []string{
		"addjob q b 0 REPLICATE 3 TTL 5 RETRY 1 DELAY 1 MAXLEN 1 ASYNC", "getjob NOHANG TIMEOUT 5 COUNT 2 WITHCOUNTERS FROM a b",
		"ackjob D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1", "jscan 0 COUNT 5 BUSYLOOP", "addjob q b ",
	} {
		var b []byte
		w := bytes.Split([]byte(line), []byte(" "))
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
				require.NotContains(t, fault.Text(err), "\n")
			}
		}
		var add newjob.Request
		err := add.Parse(args, new(wire.Attributes), cfg, nil, 1)
		oneLine(err)
		if err == nil {
			require.Positive(t, add.Spec.TTL)
			require.Less(t, add.Spec.Delay, add.Spec.TTL)
			require.LessOrEqual(t, add.Spec.Sync, max(1, add.Spec.Repl), "REPLICATE 0 means the default, which is 1 here")
			require.True(t, add.Timeout >= 0 && add.Spec.MaxLen >= 0)
		}
		get, err := jobs.ParseGetJob(args, cfg)
		oneLine(err)
		if err == nil {
			require.NotEmpty(t, get.Queues)
			require.True(t, get.Count > 0 && get.Timeout >= 0)
		}
		for _, a := range args[1:] {
			_, _, err = jobid.Parse(a)
			oneLine(err)
		}
		var options scan.Options
		oneLine(options.Parse("QSCAN", args, func([]byte, [][]byte) (int, error) { return 0, nil }))
	})
}

// split splits arbitrary bytes into words at line feeds.
func split(raw []byte) (args [][]byte) {
	for w := range strings.SplitSeq(strings.ReplaceAll(string(raw), "\r", ""), "\n") {
		args = append(args, []byte(w))
	}
	return args
}
