package main

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const (
	module      = "github.com/disqo/disqo"
	testify     = "github.com/stretchr/testify"
	testServer  = "server/tests/servertest"
	testThreads = "server/tests/threads"
)

// layers orders the folders of this module, the lowest first. A package may import its own layer and earlier ones. It belongs to the
// closest folder that is listed, so most new packages need no entry.
var layers = [][]string{
	{"store/jobid", "store/jobkind", "store/nodeset", "store/planted", "store/similar", "store/unit", "store/wire"},
	{"aof"},
	{"cluster"},
	{"replication"},
	{"store"},
	{"server/config/rules", "server/dump", "server/internal/glob", "server/internal/size"},
	{"server/node"},
	{"server/acl", "server/command/catalog", "server/config", "server/internal", "server/resp"},
	{"server/broker"},
	{"server/session"},
	{"server/command/connection", "server/command/fanout", "server/command/newjob", "server/command/reply", "server/command/scan"},
	{"server/command"},
	{"server/beanstalk", "server/conn", "server/httpapi"},
	{"server"},
	{"client", "cmd"},
	{"server/tests"},
	{"bench", "cmd/disqo-bench", "docs"},
}

// deterministic has the folders whose code must give the same result on every run. They must not import ioPackages, which do I/O, read
// a clock, use threads or return random numbers.
var (
	deterministic = []string{"store", "cluster/election", "cluster/quorum", "cluster/verdict", "server/session/route"}
	ioPackages    = []string{"context", "crypto/rand", "golang.org/x/sys", "log", "math/rand", "net", "os", "sync", "syscall", "time"}
)

// layerOf returns the index in layers for a path from the module's root, or -1.
func layerOf(folder string) int {
	for ; folder != "."; folder = path.Dir(folder) {
		if i := slices.IndexFunc(layers, func(layer []string) bool { return slices.Contains(layer, folder) }); i >= 0 {
			return i
		}
	}
	return -1
}

// within reports whether name is one of the folders, or below one.
func within(name string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return strings.HasPrefix(name+"/", folder+"/") })
}

// isProduct reports whether users run or import a package, unlike a package such as nodetest.
func isProduct(name string) bool {
	return name == "client/disqotest" || !strings.HasSuffix(name, "test") && name != "cluster/memnet" && layerOf(name) < layerOf("server/tests")
}

// ownImportRule returns the rule that an import within this module breaks, or "".
func ownImportRule(from, to string) string {
	isGroup := func(name string) bool {
		return path.Dir(name) == "server/command" && layerOf(name) == layerOf("server/command")
	}
	switch {
	case layerOf(to) > layerOf(from):
		return "it is in a higher layer"
	case isProduct(from) && !isProduct(to):
		return "it is only for tests"
	case within(from, "store") && !within(to, "store"):
		return "the store stands alone"
	case within(from, "client") && !within(to, "client") && from != "client/disqotest":
		return "the client must not link the broker"
	case isGroup(from) && isGroup(to):
		return "groups of commands are independent"
	}
	return ""
}

// foreignImportRule returns the rule that an import of the standard library or another module breaks, or "".
func foreignImportRule(from, to string) string {
	// Package memory maps pages. Packages planted, replacement and textbudget have values that goroutines share.
	isDeterministic := isProduct(from) && within(from, deterministic...) &&
		!within(from, "store/internal/memory", "store/planted", "store/replacement", "store/textbudget")
	switch {
	case to == "C":
		return "releases are built without cgo"
	case isProduct(from) && within(to, testify):
		return "it is only for tests"
	case isDeterministic && within(to, ioPackages...):
		return "the package must be deterministic"
	case within(from, "server/beanstalk", "server/tests/sim") && within(to, "net", "os/exec"):
		return "the simulator has no sockets or processes"
	}
	return ""
}

// pkg is a package as `go list` describes it.
type pkg struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

// forbidden returns a message for each import of p that breaks a rule. Tests may import anything.
func forbidden(p pkg) (list []string) {
	from := strings.TrimPrefix(p.ImportPath, module+"/")
	if layerOf(from) < 0 {
		return []string{from + " is in no layer"}
	}
	for _, imported := range p.Imports {
		rule := foreignImportRule
		to, own := strings.CutPrefix(imported, module+"/")
		if own {
			rule = ownImportRule
		}
		if broken := rule(from, to); broken != "" {
			list = append(list, fmt.Sprintf("%s must not import %s: %s", from, to, broken))
		}
	}
	return list
}

func TestImports(t *testing.T) {
	t.Parallel()
	for _, goos := range []string{"linux", "darwin", "windows"} {
		t.Run(goos, func(t *testing.T) {
			t.Parallel()
			all := goList[pkg](t, "CGO_ENABLED=1 GOARCH=amd64 GOOS="+goos, "./...") // without cgo, files that import "C" are hidden
			require.Greater(t, len(all), 5)
			for _, p := range all {
				assert.Empty(t, forbidden(p))
			}
		})
	}
}

// Handlers may read the shards through their session's node. Only the parts of the node change them.
func TestHandlersChangeNoShard(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("../../server/command/*/*.go")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	tubes, err := filepath.Glob("../../server/beanstalk/*.go")
	require.NoError(t, err)
	files = append(files, tubes...)
	changes := regexp.MustCompile(`Shards\.(Apply|ChangeTwo|OnEach|OnJob|Walk)\w*\(`)
	for _, file := range files {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Empty(t, string(changes.Find(source)), file)
	}
}

// Tests that start a broker without servertest, which imports package threads, must import that themselves.
func TestBrokersInTestsHaveFourThreads(t *testing.T) {
	t.Parallel()
	for _, p := range goList[pkg](t, "GOOS=linux", "./...") {
		imports := slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports)
		has := func(path string) bool { return slices.Contains(imports, module+"/"+path) }
		if has("server") || has("client/disqotest") {
			require.True(t, has(testServer) || has(testThreads), "the tests of %s must import %s", p.ImportPath, testThreads)
		}
	}
}

// go mod tidy gives a program the modules of the packages that it imports, and also those of their tests.
func TestClientNeedsNoModuleOfTheBroker(t *testing.T) {
	t.Parallel()
	light := []string{"./client", "./client/brokerurl", "./client/task", "./client/internal/link", "./client/internal/pace",
		"./client/internal/stepstate", "./client/internal/taskname", "./server/tests/examples"}
	for _, p := range goList[pkg](t, "GOOS=linux", light...) {
		for _, imported := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
			isStandard := !strings.Contains(imported, ".")
			isLight := within(imported, testify, "github.com/redis/go-redis/v9") || slices.Contains(light, "."+strings.TrimPrefix(imported, module))
			assert.True(t, isStandard || isLight, "%s imports %s; tests with a broker belong in client/internal", p.ImportPath, imported)
		}
	}
}

func TestLayersExist(t *testing.T) {
	t.Parallel()
	for _, folder := range append(slices.Concat(layers...), deterministic...) {
		require.DirExists(t, "../../"+folder)
	}
}

func TestForbiddenImportsAreFound(t *testing.T) {
	t.Parallel()
	const own = module + "/"
	for _, test := range []struct{ from, to, want string }{
		{"storefront", "fmt", "no layer"},
		{"server/node/new", own + "server/resp", "higher layer"},
		{"cmd/disqo", own + "bench/load", "higher layer"},
		{"server", own + "server/node/nodetest", "only for tests"},
		{"client/disqotest", testify + "/require", "only for tests"},
		{"store/new", own + "aof", "stands alone"},
		{"store/internal/new", "net/http", "deterministic"},
		{"client", own + "store/jobid", "link the broker"},
		{"server/command/new", own + "server/command/jobs", "independent"},
		{"server/beanstalk", "net", "no sockets"},
		{"aof", "C", "cgo"},
	} {
		found := forbidden(pkg{ImportPath: own + test.from, Imports: []string{test.to}})
		require.Len(t, found, 1, test)
		require.Contains(t, found[0], test.want)
	}
	require.Empty(t, forbidden(pkg{ImportPath: own + "server/node/new", Imports: []string{"time", own + "server/node/peers", own + "store"}}))
}
