//go:build integration

package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// redis-benchmark asks the server for two settings of Redis. It prints a warning if it does not get them.
func TestRedisBenchmark(t *testing.T) {
	t.Parallel()
	p := broker(t)
	bench := redisTool(t, "redis-benchmark", p)
	const figure = `\d+\.\d+ requests per second, p50=\d+\.\d+ msec`
	out := bench.run("", "-q", "-n", "2000", "ADDJOB", "q", "x", "0")
	require.Regexp(t, `ADDJOB q x 0: `+figure, out)
	require.NotContains(t, out, "WARNING")
	require.Equal(t, ":2000\r\n", p.Dial(t).Do("QLEN", "q"))

	out = bench.run("", "-q", "-n", "2000", "-c", "10", "-P", "16", "-t", "ping")
	require.Regexp(t, `PING_INLINE: `+figure, out)
	require.Regexp(t, `PING_MBULK: `+figure, out)
	out = bench.run("", "-q", "-3", "-n", "2000", "GETJOB", "FROM", "q")
	require.Regexp(t, `GETJOB FROM q: `+figure, out)
	require.Equal(t, ":0\r\n", p.Dial(t).Do("QLEN", "q"))

	out = bench.run("", "-q", "-n", "1000", "-t", "lpush,rpush,lpop,rpop,lrange")
	for _, name := range []string{"LPUSH", "RPUSH", "LPOP", "RPOP", `LRANGE_100 \(first 100 elements\)`, `LRANGE_600 \(first 600 elements\)`} {
		require.Regexp(t, name+`: `+figure, out)
	}
}

// The options of redis-cli that look at all keys see the lists.
func TestRedisCLIKeys(t *testing.T) {
	t.Parallel()
	cli := redisCLI(t, broker(t))
	cli.run("RPUSH mail a b c\nRPUSH sms a\n")
	require.ElementsMatch(t, []string{"mail", "sms"}, strings.Fields(cli.run("", "--scan")))
	require.Equal(t, "mail\n", cli.run("", "--scan", "--pattern", "m*"))
	require.Contains(t, cli.run("", "--bigkeys"), `Biggest   list found '"mail"' has 3 items`)
	stat := cli.lines(3, "--stat")
	require.Regexp(t, `^keys +mem +clients`, stat[1])
	require.Regexp(t, `^2 +\d+\.\d+[KM] +1 `, stat[2])
}
