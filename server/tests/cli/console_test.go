//go:build integration

package cli_test

import (
	"context"
	"iter"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// TestConsole executes the console blocks of all pages. One shell runs all blocks of a page, from the first to the
// last. It has its own network namespace, in which the documented ports are free, as on a reader's new machine. This
// list has the blocks that cannot run here, by page and first line, each with the reason.
var notByTestConsole = map[string]map[string]string{
	"README.md": {
		"go test ./...":               "this is the test itself",
		"go run ./docs/examples/shop": "the shop's own test runs it",
	},
	"client/README.md": {
		"go mod edit -replace github.com/disqo/disqo=../disqo": "needs a module beside a clone: .ci/installs runs it",
	},
	"docs/develop/outbox.md": {
		"disqo-outbox postgres://": "needs a database: the tests of cmd/disqo-outbox run these commands with other addresses",
	},
	tasksPage: {
		"python -m disqo": "TestTasksPage runs it with the page's program",
	},
	"docs/deploy/README.md": {
		"make build":                       "needs systemd and changes the machine: TestSystemd in docs checks the files",
		"kubectl apply -f kubernetes.yaml": "needs Kubernetes: TestKubernetes in docs checks the file",
	},
	"docs/testing.md": {
		"go test -tags integration -v -run 'TestRecovery$'": "the step recovery of .ci/run runs this test",
	},
	"docs/reference/http.md": {
		"curl -d 'hello' http://127.0.0.1:8711/v1/queues/mail/jobs": "TestCurl also checks the output",
	},
	"docs/reference/aof.md": {
		"redis-cli -p 7711 BACKUP snapshot": "TestBackupAsDocumented in server/tests/durable runs it with other directories",
		"backup=/mnt/backups/":              "the same",
		"disqo import /mnt/backups/":        "the same",
	},
}

// withOwnTest has the pages that TestTutorial, TestProductionGuide, TestPauseAllQueues and TestRecipes run, without the functions of consoleShell.
var withOwnTest = []string{tutorial, productionPage, backupPage, clusterPage, recipesPage}

// setup has the commands that a page expects to have run before.
var setup = map[string]string{
	"docs/operate/memory.md":          "disqo",
	"docs/operate/troubleshooting.md": "disqo; redis-cli -p 7711 -r 3 ADDJOB mail hello 0; redis-cli -p 7711 PAUSE mail out",
	"docs/reference/aof.md":           "disqo; redis-cli -p 7711 ADDJOB mail hello 0; stop 7711",
	"docs/operate/security.md":        "OLD=the-old-secret-of-all-nodes NEW=the-new-secret-of-all-nodes; disqo --cluster-secret $OLD",
	"docs/migrate/disque.md":          `for d in a b c; do mkdir $d; gunzip -c "$root/cmd/disqo/importer/disqueaof/testdata/stopped.aof.gz" >$d/disque.aof; done; disqo`,
}

// shorter replaces options that take too long for a test.
var shorter = strings.NewReplacer("sim -for 1m", "sim -for 1s")

// background matches commands that end with "&". The shell functions of the test already start each broker in the
// background, and wait until it is ready.
var background = regexp.MustCompile(`(?m)^(disqo .*) &$`)

// consoleShell defines functions that replace commands. disqo starts a broker in the background, and first stops the
// one on the same port. It waits until the new broker is ready.
const consoleShell = `set -e
exec 2>&1
ip link set lo up
stop() {
	[[ -e $run/$1.pid ]] || return 0
	kill "$(<"$run/$1.pid")" || true
	wait "$(<"$run/$1.pid")" || true
	rm "$run/$1.pid"
}
disqo() {
	case ${1-} in top | completion | export | import | import-disque | help | version | --help | --version | --healthcheck | --readycheck | --configcheck)
		command disqo "$@"
		return
		;;
	esac
	local port=7711 check=--healthcheck last= word
	for word in "$@"; do
		[[ $word != --http-port ]] || check=--readycheck # /healthz already answers while the node loads
		[[ $last != --port ]] || port=$word
		last=$word
	done
	stop "$port"
	command disqo "$@" >"$run/$port.log" 2>&1 &
	echo $! >"$run/$port.pid"
	until command disqo $check "$@" >/dev/null 2>&1; do
		kill -0 $! || { cat "$run/$port.log"; return 1; }
		sleep 0.05
	done
}
go() {
	case $1 in
	run)
		[[ $2 == ./cmd/* ]]
		"${2#./cmd/}" "${@:3}"
		;;
	install) # without the CPU profile, with which it takes minutes; the release step of .ci/run compiles with it
		[[ -f $root/${2#-pgo=} ]]
		(cd "$root" && command go install "${@:3}")
		;;
	*) command go "$@" ;;
	esac
}
curl() { command curl -sSf "$@"; }
redis-cli() { command redis-cli -e "$@"; }
`

func TestConsole(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "redis-cli")
	servertest.Need(t, "curl")
	servertest.Need(t, "ip")
	servertest.Need(t, "jq")
	servertest.Need(t, "openssl")
	apart := ownNamespace(t)
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	bin := t.TempDir()
	servertest.Build(t, root, bin, "./cmd/...")
	cache, err := exec.CommandContext(t.Context(), "go", "env", "GOMODCACHE").Output()
	require.NoError(t, err)
	modules := strings.TrimSpace(string(cache))
	pages := documents(t)
	tested := 0
	for _, list := range []iter.Seq[string]{maps.Keys(notByTestConsole), maps.Keys(setup)} {
		for page := range list {
			require.Contains(t, pages, page)
		}
	}
	for _, page := range pages {
		if slices.Contains(withOwnTest, page) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(root, page))
		require.NoError(t, err)
		script := ""
		elsewhere := notByTestConsole[page]
		for _, block := range codeBlocks(t, page, string(text)) {
			if page == "README.md" && block.lang == "go" {
				script += readmeWorker(t, root, block.text)
			}
			if block.lang != "console" {
				continue
			}
			if needsDocker(page, block.text) {
				script += "until grep -q 'mail to bob' worker.out; do sleep 0.05; done\n"
				script += "stop 7711\n" // as the reader does, so no later block can use that broker
			}
			if !listed(elsewhere, block.text) && !needsDocker(page, block.text) {
				script += block.text
				tested++
			}
		}
		for first := range elsewhere {
			require.Contains(t, string(text), first, "%s no longer has this block", page)
		}
		if script == "" {
			continue
		}
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 6*waitTimeout)
			defer cancel()
			all := consoleShell + setup[page] + "\nset -v\n" + background.ReplaceAllString(shorter.Replace(script), "$1")
			cmd := exec.CommandContext(ctx, apart[0], append(apart[1:], "bash", "-c", all)...)
			cmd.Dir = t.TempDir()
			cmd.WaitDelay = time.Second
			cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "root="+root, "run="+t.TempDir(),
				"GOPATH="+t.TempDir(), "GOBIN=", "GOMODCACHE="+modules) // so that go install does not change this machine
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
		})
	}
	require.GreaterOrEqual(t, tested, 12, "blocks")
}

// readmeWorker builds the README's worker, and returns commands that start it and wait until it has done its own task. It
// keeps running, as in a reader's terminal, and takes the task of the next block.
func readmeWorker(t *testing.T, root, source string) string {
	t.Helper()
	dir := t.TempDir()
	file := filepath.Join(dir, "worker.go")
	require.NoError(t, os.WriteFile(file, []byte(source), 0o600))
	servertest.Build(t, root, dir, file)
	return "'" + dir + `/worker' >worker.out &
until grep -q 'mail to ann' worker.out; do sleep 0.05; done
`
}

// needsDocker reports whether a block is left to server/tests/compose.
func needsDocker(page, block string) bool {
	return page == "README.md" && strings.Contains(block, "docker ")
}

// listed reports whether a block starts with a key of the list.
func listed(list map[string]string, block string) bool {
	for first := range list {
		if strings.HasPrefix(block, first) {
			return true
		}
	}
	return false
}

// ownNamespace returns a command that runs another command with its own network and process tree. When it ends, all
// processes that it started end too.
func ownNamespace(t *testing.T) []string {
	t.Helper()
	cmd := []string{servertest.Need(t, "unshare"), "--net", "--pid", "--fork", "--kill-child"}
	if os.Getuid() != 0 {
		cmd = append(cmd, "--map-root-user")
	}
	if out, err := exec.CommandContext(t.Context(), cmd[0], append(cmd[1:], "true")...).CombinedOutput(); err != nil {
		servertest.Missing(t, "no permission to create a network namespace: %v %s", err, out)
	}
	return cmd
}
