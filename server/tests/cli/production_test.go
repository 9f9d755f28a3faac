//go:build integration

package cli_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const (
	productionPage = "docs/operate/production.md"
	backupPage     = "docs/operate/backup.md"
	clusterPage    = "docs/operate/cluster.md"
)

// productionHosts are the machines of the production guide.
var productionHosts = []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}

// brokerPrograms returns a directory with disqo and disqo-outbox.
func brokerPrograms(t *testing.T) string {
	bin := t.TempDir()
	require.NoError(t, os.Symlink(servertest.Binary(t), filepath.Join(bin, "disqo")))
	servertest.Build(t, "../../..", bin, "./cmd/disqo-outbox")
	return bin
}

// setUpProduction follows the production guide. Afterwards, the shell function admin sends a command to the first node.
func setUpProduction(sh *terminal) {
	t := sh.t
	servertest.Need(t, "openssl")
	servertest.Need(t, "redis-cli")
	blocks := consoleBlocks(t, productionPage)
	require.Len(t, blocks, 5)
	sh.run(blocks[0])
	sh.run(blocks[1])
	require.Contains(t, blocks[2], "systemctl restart disqo")
	restartServices(sh)
	sh.run(`admin() { REDISCLI_AUTH=$(<admin.secret) redis-cli -e -h 10.0.0.1 -p 7711 --tls --cacert ca.pem "$@"; }`)

	want := strings.Repeat("cluster_linked_nodes:2\ncluster_voters:3\n", len(productionHosts))
	require.Contains(t, pageText(t, productionPage), want)
	servertest.Until(t, "the guide's check passes", 4*waitTimeout, func() bool { return sh.run(blocks[3]) == want })
	require.Regexp(t, "^smoke-test\n"+jobID+"\nhello\n1\n$", sh.run(blocks[4]))
}

// restartServices stands in for systemd on three machines. As for the reader, each node has first run alone with the
// shipped configuration, and the nodes are restarted one after another.
func restartServices(sh *terminal) {
	sh.write("shipped.conf", pageText(sh.t, "docs/deploy/disqo.conf"))
	for _, host := range productionHosts {
		sh.run(fmt.Sprintf("ip address add %[1]s/32 dev lo\nmkdir %[1]s", host))
		sh.start("alone", "disqo shipped.conf --dir "+host)
		sh.until("disqo --readycheck shipped.conf")
		sh.stop("alone")
	}
	for i, host := range productionHosts {
		sh.write(host+".conf", strings.NewReplacer("bind 10.0.0.1", "bind "+host, "/etc/disqo", sh.dir).Replace(sh.read("disqo.conf")))
		sh.start(fmt.Sprint("node", i+1), fmt.Sprintf("disqo %[1]s.conf --dir %[1]s", host))
		sh.until("disqo --healthcheck " + host + ".conf")
	}
	for _, host := range productionHosts {
		sh.until("disqo --readycheck " + host + ".conf")
	}
}

func pageText(t *testing.T, page string) string {
	t.Helper()
	text, err := os.ReadFile("../../../" + page)
	require.NoError(t, err)
	return string(text)
}

// The test is not parallel, because the majority rule stops nodes that get no processor time.
func TestProductionGuide(t *testing.T) {
	servertest.Need(t, "jq")
	sh := openTerminal(t, brokerPrograms(t))
	setUpProduction(sh)
	require.Equal(t, "cluster-name\nshop-production\n", sh.run("admin CONFIG GET cluster-name"))
	require.Equal(t, "cluster-require-majority\nauto\n", sh.run("admin CONFIG GET cluster-require-majority"))
	checkPermissionsOfApp(sh)
	checkBackups(sh)
}

// checkPermissionsOfApp covers the permissions that no recipe uses, and those that app must not have.
func checkPermissionsOfApp(sh *terminal) {
	t := sh.t
	sh.run(`app -e -h 10.0.0.2 SCHEDULE nightly "30 3 * * *" reports all 5000`)
	require.Equal(t, "1\n", sh.run("app -h 10.0.0.2 UNSCHEDULE nightly"))
	sh.run("app -e -h 10.0.0.2 QSET reports MAXTRIES 1")
	sh.run("app -e -h 10.0.0.2 QUNSET reports")
	for _, command := range []string{"PAUSE mail all", "QPURGE mail", "FLUSHALL", "CONFIG GET requirepass",
		"ACL SETUSER app +@all", "CLUSTER LEAVING yes", "BACKUP copy", "SHUTDOWN"} {
		require.Contains(t, sh.run("app -h 10.0.0.2 "+command+" || true"), "NOPERM", command)
	}
}

// checkBackups runs the backup guide. Each of its imports must undo a purge, unless it is a dry run.
func checkBackups(sh *terminal) {
	t := sh.t
	sh.run("admin -r 3 ADDJOB mail hello 5000")
	imports := 0
	for line := range strings.Lines(strings.Join(consoleBlocks(t, backupPage), "")) {
		if !strings.HasPrefix(line, "disqo import ") {
			sh.run(line)
			continue
		}
		sh.run("admin QPURGE mail")
		sh.run(line)
		want := "3"
		if strings.Contains(line, "--dry-run") {
			want = "0"
		}
		sh.until("[[ $(admin QLEN mail) == " + want + " ]]")
		imports++
	}
	require.GreaterOrEqual(t, imports, 3)
}

// The cluster guide's commands pause and resume every kind of queue, at all nodes.
func TestPauseAllQueues(t *testing.T) {
	t.Parallel()
	servertest.Need(t, "redis-cli")
	blocks := consoleBlocks(t, clusterPage)
	require.Len(t, blocks, 4)
	start, pause, resume := blocks[1], blocks[2], blocks[3]
	sh := openTerminal(t, brokerPrograms(t))
	sh.run("{\n" + start + "} >nodes.log 2>&1")
	for _, port := range []string{"7711", "7712", "7713"} {
		sh.until("[[ $(redis-cli -p " + port + " INFO cluster) == *cluster_linked_nodes:2* ]]")
	}
	sh.run(`redis-cli -e -p 7712 ADDJOB "two words" hello 5000
redis-cli -e -p 7713 ADDJOB later hello 5000 DELAY 3600
redis-cli -e -p 7712 -n 3 RPUSH list hello`)
	const modes = `for queue in "two words" later db3:list; do redis-cli -e -p 7713 PAUSE "$queue" state; done`

	require.Contains(t, sh.run("redis-cli -p 7711 PAUSE '*' out"), "not a pattern")
	require.Equal(t, "none\nnone\nnone\n", sh.run(modes), "the guide says that PAUSE takes no pattern")
	sh.run(pause)
	require.Equal(t, "out\nout\nout\n", sh.run(modes))
	sh.run(resume)
	require.Equal(t, "none\nnone\nnone\n", sh.run(modes))

	sh.run("redis-cli -p 7712 SHUTDOWN")
	sh.until("[[ $(redis-cli -p 7711 QSCAN BUSYLOOP CLUSTER) == *incomplete:* ]]")
	sh.run(pause)
	require.Equal(t, "out\n", sh.run("redis-cli -e -p 7713 PAUSE later state LOCAL"))
	require.NotContains(t, sh.run("cat queues.txt"), "incomplete", "the name of a missing node is not a queue")
}
