//go:build integration

package released

import (
	"bytes"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

// run runs a program, and returns its output and exit code.
func run(t *testing.T, program string, args ...string) (out string, code int) {
	var both bytes.Buffer
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir = t.TempDir()
	cmd.Stdout = &both
	cmd.Stderr = &both
	cmd.Stdin = strings.NewReader("port 1 2\n")
	err := cmd.Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return both.String(), exit.ExitCode()
	}
	require.NoError(t, err)
	return both.String(), 0
}

var (
	directive = regexp.MustCompile(`(?m)^  ([a-z-]+) (.*)\n      .*$`)
	versions  = regexp.MustCompile(`^disqo \S+ commit \S+ go\S+`)
	option    = regexp.MustCompile(`(?m)^ +(--?[a-z][a-z-]*)\b`)
)

// directives records the directives in --help with their defaults, and whether CONFIG SET can change them.
func directives(t *testing.T, p *servertest.Process, seen *facts) {
	c := p.Dial(t)
	help, code := run(t, servertest.Binary(t), "--help")
	require.Zero(t, code)
	for _, m := range directive.FindAllStringSubmatch(help, -1) {
		name := m[1]
		value := strings.Trim(m[2], `"`)
		seen.note(m[2], "directive", name, "default")
		if got := servertest.Decode(t, c.Do("CONFIG", "GET", name)).([]any); len(got) == 2 {
			value = got[1].(string)
			seen.note("yes", "directive", name, "CONFIG GET")
		}
		reply := c.Do("CONFIG", "SET", name, value)
		if !strings.Contains(reply, "Unsupported CONFIG parameter") {
			seen.note("yes", "directive", name, "CONFIG SET")
		}
	}
}

// programs records subcommands, options and exit codes.
func programs(t *testing.T, broker *servertest.Process, seen *facts) {
	bin := t.TempDir()
	servertest.Build(t, checkout, bin, "./cmd/disqo-check-aof", "./cmd/disqo-outbox")
	disqo := servertest.Binary(t)
	port := broker.Addr[strings.LastIndexByte(broker.Addr, ':')+1:]
	web := broker.Dial(t).Info("server", "http_port")
	closed := strconv.Itoa(process.FreePort())
	unused := filepath.Join(t.TempDir(), "none")
	for _, line := range []string{
		"disqo --version", "disqo -v", "disqo --help", "disqo -h",
		"disqo --nosuch 1", "disqo --port x", "disqo --port 0", "disqo nosuch.conf", "disqo -",
		"disqo --healthcheck --port PORT", "disqo --healthcheck --http-port WEB", "disqo --readycheck --http-port WEB",
		"disqo --healthcheck --port CLOSED", "disqo --readycheck --port PORT",
		"disqo help", "disqo help top", "disqo help maxmemory", "disqo help nosuch", "disqo version", "disqo nosuch",
		"disqo --configcheck", "disqo --configcheck --port x", "disqo --port PORT --healthcheck",
		"disqo --configcheck --cluster-announce-ip 127.0.0.1 --cluster-announce-port 7711 --cluster-announce-bus-port 17711",
		"disqo completion bash", "disqo completion zsh", "disqo completion fish", "disqo completion nosuch",
		"disqo top --help", "disqo top --once --interval 100ms 127.0.0.1:PORT", "disqo top --once 127.0.0.1:CLOSED", "disqo top --nosuch",
		"disqo import-disque --help", "disqo import-disque", "disqo import-disque --dry-run nosuch.aof",
		"disqo import --help", "disqo import", "disqo import nosuch:// --to 127.0.0.1:PORT", "disqo --configcheck --maxmemory=1gb",
		"disqo export --help", "disqo export - --from 127.0.0.1:PORT", "disqo export - --from 127.0.0.1:CLOSED", "disqo export --nosuch",
		"disqo --stopcheck --http-port WEB", "disqo --stopcheck --port PORT", "disqo --stopcheck --port CLOSED",
		"disqo --configcheck --profile production", "disqo --configcheck --profile nosuch",
		"disqo --configcheck --profile none", "disqo --configcheck --compatibility 0.4",
		"disqo --configcheck --port 60000 --cluster-port 7712",
		"disqo-outbox --help", "disqo-outbox --version", "disqo-outbox --nosuch", "disqo-outbox nosuch://",
		"disqo-outbox postgres://127.0.0.1:CLOSED/shop --schema", "disqo-outbox mysql://127.0.0.1:CLOSED/shop --schema --table jobs",
		"disqo-check-aof --help", "disqo-check-aof", "disqo-check-aof " + unused,
	} {
		words := strings.Fields(strings.NewReplacer("PORT", port, "WEB", web, "CLOSED", closed).Replace(line))
		program := disqo
		if words[0] != "disqo" {
			program = filepath.Join(bin, words[0])
		}
		text, code := run(t, program, words[1:]...)
		line = strings.ReplaceAll(line, unused, "DIR")
		seen.note(strconv.Itoa(code), line, "exit code")
		if line == "disqo --version" {
			seen.note(versions.ReplaceAllString(strings.TrimSpace(text), "disqo VERSION commit HASH goVERSION"), line, "text")
		}
		if strings.HasSuffix(line, "--help") && line != "disqo --help" {
			for _, m := range option.FindAllStringSubmatch(text, -1) {
				seen.note("yes", line, m[1])
			}
		}
	}
	for name, sig := range map[string]syscall.Signal{"SIGTERM": syscall.SIGTERM, "SIGINT": syscall.SIGINT} {
		p := servertest.Exec(t, withoutLog...)
		require.NoError(t, p.Cmd.Process.Signal(sig))
		seen.note(strconv.Itoa(p.ExitCode(t)), "disqo exit code after", name)
	}
	p := servertest.Exec(t, withoutLog...)
	waiting := p.Dial(t)
	waiting.Send("GETJOB FROM mail\r\n")
	c := p.Dial(t)
	servertest.Until(t, "a client is blocked", servertest.Timeout, func() bool { return c.Info("clients", "blocked_clients") == "1" })
	c.Send("SHUTDOWN\r\n")
	heard, err := io.ReadAll(waiting.Conn)
	require.NoError(t, err)
	seen.note(strconv.Quote(string(heard)), "GETJOB that waits when the broker stops")
	seen.note(strconv.Itoa(p.ExitCode(t)), "disqo exit code after SHUTDOWN")
	checkLogs(t, seen, filepath.Join(bin, "disqo-check-aof"))
}

// checkLogs records the exit codes of disqo-check-aof for damaged logs, and what a broker does with them.
func checkLogs(t *testing.T, seen *facts, check string) {
	dir := t.TempDir()
	p := servertest.ExecIn(t, dir, withLog...)
	for range 3 {
		p.Dial(t).Job("mail", strings.Repeat("x", 1000))
	}
	p.Kill(t)
	segments, err := filepath.Glob(filepath.Join(dir, "appendonlydir", "*"))
	require.NoError(t, err)
	note := func(state string) {
		_, code := run(t, check, filepath.Join(dir, "appendonlydir"))
		seen.note(strconv.Itoa(code), "disqo-check-aof exit code of a log that", state)
	}
	note("is whole")
	largest := ""
	var text []byte
	for _, s := range segments {
		b, err := os.ReadFile(s)
		require.NoError(t, err)
		if bytes.Contains(b, []byte("xxxx")) {
			largest = s
			text = b
		}
	}
	last := bytes.LastIndex(text, []byte("xxxx"))
	require.NoError(t, os.WriteFile(largest, text[:last], 0o600))
	note("ends within a record")
	first := bytes.Index(text, []byte("xxxx"))
	text[first] ^= 1
	require.NoError(t, os.WriteFile(largest, text, 0o600))
	note("is damaged before its end")
	refused := servertest.Launch(t, dir, withLog...)
	require.Empty(t, refused.Addr)
	seen.note(strconv.Itoa(refused.ExitCode(t)), "disqo exit code with a log that is damaged before its end")
}
