//go:build integration

package compose_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The blocks that the tests paste.
var (
	readmeUp     = block{"README.md", "docker compose up -d"}
	readmeDemo   = block{"README.md", "for n in 1 2 3; do redis-cli -p 7711 ADDJOB"}
	manualDownUp = block{"docs/operate/cluster.md", "docker compose up -d"}
)

// block names a console block of the manual by its page and its first words.
type block struct{ page, start string }

var consoleBlock = regexp.MustCompile("(?ms)^```console\n(.*?)^```$")

// paste runs a block in a shell, and returns what it prints.
func (p *project) paste(b block) string {
	p.t.Helper()
	script := `redis-cli() { command redis-cli -e "$@"; }` + "\n"
	if len(p.compose) == 1 {
		script += `docker() { shift; docker-compose "$@"; }` + "\n"
	}
	for _, m := range consoleBlock.FindAllStringSubmatch(read(p.t, root, b.page), -1) {
		if strings.HasPrefix(m[1], b.start) {
			return p.run(nil, "bash", "-ec", script+m[1])
		}
	}
	require.FailNow(p.t, "no such block", "%v", b)
	return ""
}

// Each block that uses Docker is one that a test pastes.
func TestAllBlocksRun(t *testing.T) {
	pasted := []block{readmeUp, readmeDemo, manualDownUp}
	for _, page := range []string{"README.md", "docs/operate/cluster.md"} {
		for _, m := range consoleBlock.FindAllStringSubmatch(read(t, root, page), -1) {
			isThis := func(b block) bool { return b.page == page && strings.HasPrefix(m[1], b.start) }
			if strings.Contains(m[1], "docker ") {
				require.True(t, slices.ContainsFunc(pasted, isThis), "no test runs this block of %s:\n%s", page, m[1])
			}
		}
	}
}
