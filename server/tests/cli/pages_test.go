//go:build integration

package cli_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// TestPages executes the sh blocks of all pages, with other ports. One shell runs all blocks of a section for the same
// server, from the first to the last. The port in a block tells its server. A command with the comment `# -> reply`
// must print this reply, see type reply.
func TestPages(t *testing.T) {
	t.Parallel()
	tested := 0
	for _, page := range documents(t) {
		text, err := os.ReadFile("../../../" + page)
		require.NoError(t, err)
		for section := range strings.SplitSeq(string(text), "\n## ") {
			title, _, _ := strings.Cut(section, "\n")
			blocks, err := pageBlocks(section)
			require.NoError(t, err, page)
			tested += len(blocks)
			for server, commands := range blocks {
				t.Run(page+"/"+title+"/"+server, func(t *testing.T) {
					t.Parallel()
					runPage(t, commands, pageServers[server](t))
				})
			}
		}
	}
	require.GreaterOrEqual(t, tested, 25, "scripts")
}

// pageServers start the servers that pages use, and return their ports.
var pageServers = map[string]func(t *testing.T) (port string){
	"disqo": func(t *testing.T) string {
		_, port, err := net.SplitHostPort(broker(t).Addr)
		require.NoError(t, err)
		return port
	},
	"redis": func(t *testing.T) string {
		return startOther(t, "redis-server", "--bind", "127.0.0.1", "--save", "", "--dir", t.TempDir(), "--port")
	},
	"beanstalkd": func(t *testing.T) string {
		servertest.Need(t, "nc")
		return startOther(t, servertest.Binary(t), "--bind", "127.0.0.1", "--port", "any", "--dir", t.TempDir(), "--beanstalk-port")
	},
}

// startOther starts another server on a free port. The port is its last argument.
func startOther(t *testing.T, name string, args ...string) (port string) {
	t.Helper()
	servertest.Need(t, name)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	addr := l.Addr().String()
	require.NoError(t, l.Close())
	_, port, err = net.SplitHostPort(addr)
	require.NoError(t, err)
	servertest.ExecOther(t, addr, name, append(args, port)...)
	return port
}

var (
	pagePort  = regexp.MustCompile(`\b(7711|6379|11300)\b|\bbeanstalk '`)
	pageNames = map[string]string{"7711": "disqo", "6379": "redis", "11300": "beanstalkd", "beanstalk '": "beanstalkd"}
)

// pageBlocks returns the sh blocks of a page, by server.
func pageBlocks(text string) (map[string]string, error) {
	blocks := make(map[string]string)
	for _, block := range shBlock.FindAllStringSubmatch(text, -1) {
		about := ""
		for _, port := range pagePort.FindAllString(block[1], -1) {
			if name := pageNames[port]; about != "" && about != name {
				return nil, fmt.Errorf("a block uses both %s and %s: %s", about, name, block[1])
			}
			about = pageNames[port]
		}
		if about == "" {
			return nil, fmt.Errorf("a block uses no server: %s", block[1])
		}
		blocks[about] += block[1]
	}
	return blocks, nil
}

// runPage runs the commands in one shell.
func runPage(t *testing.T, commands string, port string) {
	t.Helper()
	servertest.Need(t, "redis-cli")
	dir := t.TempDir()
	atPort := func(text string) string {
		return pagePort.ReplaceAllStringFunc(text, func(p string) string { return replacePort(p, port) })
	}
	script, replies := pageScript(atPort(commands))
	require.NotEmpty(t, replies)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "sh", "-ec", script)
	cmd.Dir = dir
	cmd.WaitDelay = time.Second // do not wait for processes that still run in the background
	out, err := cmd.CombinedOutput()
	parts := strings.Split(strings.ReplaceAll(string(out), "\r", ""), pageAnswer)
	require.NoError(t, err, "%s", parts[len(parts)-1])
	require.Len(t, parts, len(replies)+1)
	for i, r := range replies {
		require.Regexp(t, r.pattern(), strings.Join(strings.Fields(parts[i]), " "), r.command)
	}
}

// replacePort returns the port of the test in place of the port of the page.
func replacePort(text, port string) string {
	if _, err := strconv.Atoi(text); err == nil {
		return port
	}
	return text
}

// pageAnswer is printed after the output of each command.
const pageAnswer = "@@\n"

// reply is what a command must print, with single spaces between the words. In it, <id> stands for the ID of a job,
// "..." for anything, and "nothing" for no output. A command without a reply may print anything, except an error of
// redis-cli.
type reply struct {
	command string
	want    string
	given   bool
}

var replyComment = regexp.MustCompile(`^(.*?)\s+# -> (.*)$`)

// pageScript returns a script with the commands. It prints pageAnswer after each command.
func pageScript(commands string) (script string, replies []reply) {
	var b strings.Builder
	b.WriteString("exec 2>&1\n")
	for line := range strings.Lines(commands) {
		r := reply{command: strings.TrimSuffix(line, "\n")}
		if m := replyComment.FindStringSubmatch(r.command); m != nil {
			r = reply{m[1], m[2], true}
		} else {
			r.command = strings.ReplaceAll(r.command, "redis-cli ", "redis-cli -e ")
		}
		replies = append(replies, r)
		_, _ = fmt.Fprintf(&b, "%s\necho '%s'\n", r.command, strings.TrimSpace(pageAnswer))
	}
	return b.String(), replies
}

func (r reply) pattern() string {
	switch {
	case !r.given:
		return ""
	case r.want == "nothing":
		return "^$"
	}
	return "^" + strings.NewReplacer("<id>", jobID, `\.\.\.`, ".*").Replace(regexp.QuoteMeta(r.want)) + "$"
}

func TestPageScript(t *testing.T) {
	t.Parallel()
	script, replies := pageScript("x=$(redis-cli -p 7711 A)\nredis-cli -p 7711 B $x   # -> mail <id> ... (2)\n")
	require.Equal(t, "exec 2>&1\nx=$(redis-cli -e -p 7711 A)\necho '@@'\nredis-cli -p 7711 B $x\necho '@@'\n", script)
	require.Len(t, replies, 2)
	require.Empty(t, replies[0].pattern())
	const id = "D-00000000-abcdefghijklmnopqrstuvwx-05a1"
	require.Regexp(t, replies[1].pattern(), "mail "+id+" any (2)")
	require.NotRegexp(t, replies[1].pattern(), "mail x any (2)")
	require.NotRegexp(t, replies[1].pattern(), "mail "+id+" any (2) more")
	require.NotRegexp(t, reply{want: "nothing", given: true}.pattern(), "1")
}

func TestPageBlocks(t *testing.T) {
	t.Parallel()
	blocks, err := pageBlocks("```sh\nredis-cli -p 7711 A\n```\n```console\nno\n```\n```sh\nbeanstalk 'b'\n```\n```sh\nredis-cli -p 7711 C\n```\n")
	require.NoError(t, err)
	require.Equal(t, map[string]string{"disqo": "redis-cli -p 7711 A\nredis-cli -p 7711 C\n", "beanstalkd": "beanstalk 'b'\n"}, blocks)
	for _, wrong := range []string{"ls", "redis-cli -p 7711 A\nredis-cli -p 6379 B"} {
		_, err := pageBlocks("```sh\n" + wrong + "\n```\n")
		require.Error(t, err)
	}
}
