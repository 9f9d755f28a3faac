package main

import (
	"bytes"
	"encoding/json"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/process"
	"github.com/disqo/disqo/server/tests/servertest"
)

func TestMain(m *testing.M) { servertest.Main(m) }

const testTimeout = 30 * time.Second

// call runs the program in this process. Use it only for command lines that do not start a broker.
func call(args ...string) (code int, stdout, stderr string) {
	var out, errOut bytes.Buffer
	code = run(args, &out, &errOut)
	return code, out.String(), servertest.WithoutMachineNotices(errOut.String())
}

// If the broker cannot start, it prints the reason on one line and exits with code 1.
func TestRefusedCommandLines(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, text string) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		return path
	}
	unknown := file("unknown.conf", "# a comment\nport any\nappendfsink always\n")
	valid := file("valid.conf", "port any\n")
	invalid := file("invalid.conf", "port eleven\n")
	secret := file("secret.conf", "requirepass s3cret and more\n")
	outer := file("outer.conf", "port any\n\ninclude unknown.conf\n")
	missing := file("missing.conf", "include nowhere.conf\n")
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer taken.Close()
	port := strconv.Itoa(taken.Addr().(*net.TCPAddr).Port)

	for name, test := range map[string]struct {
		args []string
		want string
	}{
		"unknown directive in a file": {[]string{unknown},
			regexp.QuoteMeta(unknown) + `:3: 'appendfsink always': unknown directive 'appendfsink', did you mean 'appendfsync'\?`},
		"unknown directive in an included file": {[]string{outer}, `outer\.conf:3: .*unknown\.conf:3: .*unknown directive 'appendfsink'`},
		"invalid value in a file":               {[]string{invalid}, regexp.QuoteMeta(invalid) + `:1: 'port eleven': `},
		"secrets are not shown":                 {[]string{secret}, regexp.QuoteMeta(secret) + `:1: 'requirepass <hidden>': `},
		"included file is missing":              {[]string{missing}, `missing\.conf:1: 'include nowhere\.conf': .*no such file`},
		"file is missing":                       {[]string{filepath.Join(dir, "none.conf")}, `can't read the config file: .*none\.conf: no such file`},
		"unknown directive as an option":        {[]string{"--porrt", "0"}, `command line: '--porrt 0': unknown directive 'porrt', did you mean 'port'\?`},
		"invalid value as an option":            {[]string{"--port", "eleven"}, `command line: '--port eleven': `},
		"argument that is no option":            {[]string{valid, "port", "any"}, `command line: unexpected argument 'port', an option starts with --`},
		"directory that is not there":           {[]string{"--dir", filepath.Join(dir, "none")}, `no such file or directory`},
		"log file that cannot be opened":        {[]string{"--dir", dir, "--logfile", "none/log"}, `logfile: .*no such file or directory`},
		"port in use": {[]string{"--dir", t.TempDir(), "--bind", "127.0.0.1", "--port", port},
			`127\.0\.0\.1:` + port + `: .*address already in use: stop the program that has it, or choose another with --port`},
	} {
		t.Run(name, func(t *testing.T) {
			code, out, errOut := call(test.args...)
			require.Equal(t, 1, code)
			require.Empty(t, out)
			require.Regexp(t, `^disqo: .*(`+test.want+`).*\n$`, errOut)
			require.NotContains(t, errOut, "s3cret")
		})
	}
}

func TestSignals(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			p := servertest.Exec(t)
			c := p.Dial(t)
			c.Job("q", "x")
			require.NoError(t, p.Cmd.Process.Signal(sig))
			require.Equal(t, 0, p.ExitCode(t))
			c.Closed()
			require.Contains(t, p.Log(), "msg=stopped")
		})
	}
}

// Two brokers in one directory would have the same node id.
func TestSecondServerInADirectory(t *testing.T) {
	t.Parallel()
	p := servertest.Exec(t)
	code, _, errOut := call("--bind", "127.0.0.1", "--port", "any", "--dir", p.Dir)
	require.Equal(t, 1, code)
	require.Regexp(t, `^disqo: .*nodes\.conf.*another.*\n$`, errOut)
	require.Equal(t, "+PONG\r\n", p.Dial(t).Do("PING"), "the first goes on")

	require.Equal(t, 0, p.Terminate(t))
	next := servertest.Exec(t, "--dir", p.Dir)
	require.Equal(t, "+PONG\r\n", next.Dial(t).Do("PING"), "once the first is gone the directory is free")
}

// By default, the broker leaves one processor to other programs.
func TestProcs(t *testing.T) {
	procs := func(args ...string) string {
		return servertest.Exec(t, args...).Dial(t).Do("INFO", "memory")
	}
	t.Setenv("GOMAXPROCS", "3")
	require.Contains(t, procs(), "\r\ngo_maxprocs:3\r\n")
	require.Contains(t, procs("--procs", "2"), "\r\ngo_maxprocs:2\r\n")
	require.NoError(t, os.Unsetenv("GOMAXPROCS"))
	was := runtime.GOMAXPROCS(0)
	runtime.SetDefaultGOMAXPROCS()
	most := runtime.GOMAXPROCS(was)
	require.Contains(t, procs(), "\r\ngo_maxprocs:"+strconv.Itoa(max(1, most-1))+"\r\n")
}

// start runs the program in dir. The test kills it at the end.
func start(t *testing.T, dir, stdin string, args ...string) *servertest.Process {
	t.Helper()
	return startWith(t, nil, dir, stdin, args...)
}

// startWith is start with additional environment variables.
func startWith(t *testing.T, env []string, dir, stdin string, args ...string) *servertest.Process {
	t.Helper()
	return servertest.Spawn(t, process.Program{Path: servertest.Binary(t), Args: args, Dir: dir, Start: func(cmd *exec.Cmd) error {
		cmd.Stdin = strings.NewReader(stdin)
		cmd.Env = append(os.Environ(), env...)
		return cmd.Start()
	}})
}

// logged waits until the file matches the pattern. It returns the last group of the match.
func logged(t *testing.T, path, pattern string) (group string) {
	t.Helper()
	re := regexp.MustCompile(pattern)
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(path)
		m := re.FindSubmatch(text)
		if m == nil {
			return false
		}
		group = string(m[len(m)-1])
		return true
	}, testTimeout, 5*time.Millisecond, "%s: no %s", path, pattern)
	return group
}

// Disque's test scripts write such a configuration file. dir is relative to the working directory, and logfile is
// relative to dir.
func TestConfigFileOfDisque(t *testing.T) {
	t.Parallel()
	cwd := t.TempDir()
	dir := filepath.Join(cwd, "disque_3")
	require.NoError(t, os.Mkdir(dir, 0o700))
	conf := filepath.Join(dir, "disque.conf")
	require.NoError(t, os.WriteFile(conf, []byte("bind 127.0.0.1\nport any\ndir ./disque_3\nlogfile log.txt\nloglevel notice\npidfile disqo.pid\n"), 0o600))
	log := filepath.Join(dir, "log.txt")
	pid := filepath.Join(dir, "disqo.pid")

	for range 2 { // the second start reads the file that CONFIG REWRITE wrote
		s := start(t, cwd, "", conf, "--loglevel", "notice")
		port := logged(t, log, `ready for clients.* addresses=\S*:(\d+)\]`)
		text, err := os.ReadFile(pid)
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(s.Cmd.Process.Pid)+"\n", string(text))

		c := servertest.Dial(t, "127.0.0.1:"+port)
		c.Send("PING\r\n\n")
		require.Equal(t, "+PONG\r\n", c.Raw())
		require.Equal(t, "+OK\r\n", c.Do("CONFIG", "SET", "cluster-node-timeout", "3000"))
		require.Equal(t, "+OK\r\n", c.Do("CONFIG", "REWRITE"))
		require.Zero(t, s.Terminate(t))
		require.Empty(t, s.Log(), "all of it is in the log file")
		require.NoFileExists(t, pid)
		require.NoError(t, os.Rename(log, log+".old"))
	}
	text, err := os.ReadFile(conf)
	require.NoError(t, err)
	require.Contains(t, string(text), "cluster-node-timeout 3000\n")
}

func TestConfigFromStandardInput(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "more.conf"), []byte("requirepass s3cret\n"), 0o600))
	stdin := "port any\nbind 127.0.0.1\nlogfile log.txt\ninclude more.conf\nrequirepass overridden-below\n"
	s := start(t, dir, stdin, "-", "--requirepass", "option wins")
	c := servertest.Dial(t, "127.0.0.1:"+logged(t, filepath.Join(dir, "log.txt"), `addresses=\S*:(\d+)\]`))
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "option wins"))
	require.Contains(t, c.Do("CONFIG", "REWRITE"), "-ERR The server is running without a config file")
	require.Zero(t, s.Terminate(t))
}

func TestInclude(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	conf := filepath.Join(dir, "main.conf")
	require.NoError(t, os.WriteFile(filepath.Join(dir, "more.conf"), []byte("requirepass s3cret\n"), 0o600))
	require.NoError(t, os.WriteFile(conf, []byte("include more.conf\n"), 0o600))
	s := start(t, dir, "", conf, "--port", "any", "--bind", "127.0.0.1", "--logfile", "log.txt")
	c := servertest.Dial(t, "127.0.0.1:"+logged(t, filepath.Join(dir, "log.txt"), `addresses=\S*:(\d+)\]`))
	require.Contains(t, c.Do("PING"), "-NOAUTH")
	require.Equal(t, "+OK\r\n", c.Do("AUTH", "s3cret"))
	require.Zero(t, s.Terminate(t))
}

func TestJSONLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := start(t, dir, "", "--port", "any", "--bind", "127.0.0.1", "--logformat", "json", "--logfile", "log.txt")
	logged(t, filepath.Join(dir, "log.txt"), `ready for clients`)
	require.Zero(t, s.Terminate(t))
	text, err := os.ReadFile(filepath.Join(dir, "log.txt"))
	require.NoError(t, err)
	var messages []string
	for line := range strings.Lines(servertest.WithoutMachineNotices(string(text))) {
		var entry struct{ Level, Msg, Time string }
		require.NoError(t, json.Unmarshal([]byte(line), &entry), line)
		require.Equal(t, "INFO", entry.Level)
		require.NotEmpty(t, entry.Time)
		messages = append(messages, entry.Msg)
	}
	require.Contains(t, messages[0], "no cluster-secret is set")
	require.Equal(t, []string{"the append-only file was loaded", "ready for clients", "stopping", "stopped"}, slices.Delete(messages[1:], 2, 4)) // TestFirstStart has the others
}

func TestFirstStart(t *testing.T) {
	t.Parallel()
	logOf := func(args ...string) string {
		dir := t.TempDir()
		log := filepath.Join(dir, "log")
		s := start(t, dir, "", append([]string{"--port", "any", "--bind", "127.0.0.1", "--logfile", "log"}, args...)...)
		logged(t, log, `ready for clients`)
		require.Zero(t, s.Terminate(t))
		text, err := os.ReadFile(log)
		require.NoError(t, err)
		return string(text)
	}
	valueOf := func(pattern, log string) string {
		require.Regexp(t, pattern, log)
		return regexp.MustCompile(pattern).FindStringSubmatch(log)[1]
	}

	log := logOf()
	require.Contains(t, log, "to add a job, run: redis-cli -p "+valueOf(`addresses=\S*:(\d+)\]`, log)+" ADDJOB mail hello 0")
	require.Contains(t, log, "to see the dashboard, start with --http-port 8711")

	log = logOf("--http-port", "any", "--bind", "127.0.0.2")
	require.Contains(t, log, "redis-cli -h 127.0.0.2 -p ")
	require.Contains(t, log, "the dashboard is at http://"+valueOf(` http=(\S+)`, log)+"/")

	require.NotContains(t, logOf("--dashboard", "no"), "dashboard")
	require.NotContains(t, logOf("--requirepass", "s3cret"), "redis-cli")
}
