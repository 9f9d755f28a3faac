//go:build integration

package cli_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

const recipesPage = "docs/develop/recipes.md"

// recipe is a section of the page with a block for shop.py and one for demo.py.
type recipe struct {
	title  string
	demo   string // the last line that demo.py prints
	worker string // the only lines that the worker prints
	waits  bool   // demo.py needs a running worker
}

// newcomer follows the page of recipes in a terminal.
type newcomer struct {
	*terminal
	workerCommand, demoCommand string
}

// The test is not parallel, because the majority rule stops nodes that get no processor time.
func TestRecipes(t *testing.T) {
	python := servertest.Interpreter(t, "python")
	if exec.CommandContext(t.Context(), python, "-c", "import psycopg2, pytest").Run() != nil {
		servertest.Missing(t, "modules of Python are missing: apt-get install python3-psycopg2 python3-pytest")
	}
	servertest.Need(t, "redis-cli")
	bin := brokerPrograms(t)
	setUp := sectionBlocks(t, "Set up", "console")
	require.Len(t, setUp, 5)
	outbox := sectionBlocks(t, "Enqueue with a commit", "console")
	require.Len(t, outbox, 2)
	tryAll := func(sh *terminal) {
		// This takes the place of the first block, whose pip needs the network.
		sh.run(fmt.Sprintf("ln -s %s python\nexport PATH=$PWD:$PATH PYTHONPATH=%s/python PYTHONDONTWRITEBYTECODE=1 PYTHONUNBUFFERED=1",
			python, packages(sh.t)))
		sh.write("shop.py", sectionBlocks(sh.t, "Set up", "python")[0])
		startPostgres(sh)
		sh.run(outbox[0])
		sh.start("relay", outbox[1])
		n := newcomer{terminal: sh, workerCommand: setUp[3], demoCommand: setUp[4]}
		n.tryPayment()
		n.tryOthers()
		n.tryDeclarations()
		sh.stop("relay")
	}
	t.Run("laptop", func(t *testing.T) {
		t.Parallel()
		sh := openTerminal(t, bin)
		sh.start("broker", setUp[1])
		sh.run(`admin() { redis-cli -e -p 7711 "$@"; }`)
		sh.until("admin PING")
		tryAll(sh)
	})
	t.Run("production", func(t *testing.T) {
		t.Parallel()
		sh := openTerminal(t, bin)
		setUpProduction(sh)
		sh.run(setUp[2])
		tryAll(sh)
		require.Empty(t, strings.TrimSpace(sh.run("admin ACL LOG")), "nothing was denied")
	})
}

// sectionBlocks returns the code blocks of one language in a section of the page.
func sectionBlocks(t *testing.T, title, lang string) (texts []string) {
	t.Helper()
	_, section, _ := strings.Cut(pageText(t, recipesPage), "\n## "+title+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, block := range codeBlocks(t, recipesPage, section) {
		if block.lang == lang {
			texts = append(texts, block.text)
		}
	}
	require.NotEmpty(t, texts, title)
	return texts
}

// startPostgres starts a server, which the terminal's programs find through PGHOST. PostgreSQL refuses to run as root,
// so it gets another user ID in a namespace. It is killed with the terminal, so its shared memory must not outlive it.
func startPostgres(sh *terminal) {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin")
	if len(found) == 0 {
		servertest.Missing(sh.t, "no PostgreSQL: apt-get install postgresql")
	}
	const apart = "unshare --ipc --map-user=65534 --map-group=65534 "
	sh.run("export PATH=" + found[0] + ":$PATH PGHOST=127.0.0.1 PGUSER=ann")
	sh.run(apart + "initdb -D database -U ann -E UTF8 --locale=C --no-sync")
	sh.start("postgres", apart+"postgres -D database -h 127.0.0.1 -k '' -c fsync=off -c dynamic_shared_memory_type=mmap")
	sh.until("pg_isready")
}

// tryPayment checks that an order is charged once, although its job is repeated, and that a rollback charges nothing.
func (n newcomer) tryPayment() {
	t := n.t
	n.try(recipe{title: "Enqueue with a commit", worker: "order-1 is charged"})

	n.write("demo.py", n.read("demo.py")+"    db.rollback()\n")
	n.run(n.demoCommand)
	const repeat = "charge.enqueue(order=1, cents=4900)"
	require.Contains(t, pageText(t, recipesPage), "`"+repeat+"`")
	n.run("python -c 'from shop import charge; " + repeat + "'")
	n.start("worker", n.workerCommand)
	n.finish("order-1 was already charged")
	require.Equal(t, "order-1|4900\n", n.run("psql shop -Atc 'SELECT * FROM charges'"))
}

// tryOthers tries the other seven recipes.
func (n newcomer) tryOthers() {
	t := n.t
	n.try(recipe{title: "Debounce", worker: "indexed version 3 of page 7"})
	n.try(recipe{title: "Move or cancel a reminder", demo: "cancelled: True", worker: "reminder for user 7"})
	n.try(recipe{title: "Wait for a batch", waits: true,
		demo: "Counts(total=50, done=49, dead=1, unknown=0)", worker: "user 7: 49 of 50 images are ready"})
	n.try(recipe{title: "Charge, wait and follow up", worker: "charged order 7\nasked for a review of order 7, paid with ch_1"})
	require.Regexp(t, `(?m)^\d+%$`, n.try(recipe{title: "Show progress", waits: true, demo: "saved as report.pdf"}))

	n.write("test_shop.py", sectionBlocks(t, "Test", "python")[0])
	require.Contains(t, n.run("unshare --net "+sectionBlocks(t, "Test", "console")[0]), "1 passed", "without a network")

	n.try(recipe{title: "Trace", worker: "[request-42] shipped order 7"})
	require.Equal(t, 10, strings.Count(pageText(t, recipesPage), "\n## "), "the set-up, eight recipes, and failures")
}

// tryDeclarations checks that the application's own user may apply and remove what it declares.
func (n newcomer) tryDeclarations() {
	const apply = "python -m disqo shop:app --apply"
	plain := n.read("shop.py")
	n.write("shop.py", plain+`
ship.periodic("yearly", "0 5 1 1 * Europe/Amsterdam", order=1)
app.queue("mail", rate=(50, 1))
`)
	n.run(apply)
	n.until("admin SCHEDULES | grep -q declared_by && admin QGET mail | grep -q rate")
	n.write("shop.py", plain)
	require.Contains(n.t, n.run(apply), "yearly")
}

// try runs a recipe, and returns the output of demo.py. If it can, it starts the worker afterwards, so that the outcome
// does not depend on how fast demo.py runs.
func (n newcomer) try(r recipe) string {
	t := n.t
	blocks := sectionBlocks(t, r.title, "python")
	require.Len(t, blocks, 2, r.title)
	n.write("shop.py", n.read("shop.py")+blocks[0])
	n.write("demo.py", blocks[1])
	if r.waits {
		n.start("worker", n.workerCommand)
	}
	out := n.run(n.demoCommand)
	if !r.waits {
		n.start("worker", n.workerCommand)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	require.Equal(t, r.demo, lines[len(lines)-1], r.title)
	require.Contains(t, pageText(t, recipesPage), r.demo)
	n.finish(r.worker)
	return out
}

// nothingLeft succeeds if no job is queued, delayed or running.
const nothingLeft = "[[ $(admin JSCAN 0 BUSYLOOP STATE queued STATE active STATE delayed) == 0 ]]"

// finish stops the worker when all jobs have ended. It must have printed only these lines, which the page must quote. A job
// may run twice if the machine stalls, so a line may be repeated.
func (n newcomer) finish(output string) {
	t := n.t
	n.until("[[ $(psql shop -Atc 'SELECT count(*) FROM disqo_outbox') == 0 ]]")
	n.until(nothingLeft)
	n.stop("worker")
	printed := strings.Split(strings.TrimSpace(n.read("worker.out")), "\n")
	lines := strings.Split(output, "\n")
	require.Equal(t, lines, slices.Compact(printed))
	for _, line := range lines {
		require.Contains(t, pageText(t, recipesPage), line)
	}
}
