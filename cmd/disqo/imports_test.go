package main

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const module = "github.com/disqo/disqo"

// rule says what a package may import. Every package may import the standard library, except cgo and what never lists.
// Every test may import testify and testThreads.
type rule struct {
	ours   []string // packages of this module, by their path from its root
	others []string // other modules, or packages in them
	tests  []string // packages and modules that only the tests may import
	never  []string // packages of the standard library that are forbidden
}

// ioPackages do I/O, read a clock, use threads or return random numbers. The store must give the same result on every
// run, so it must not import them.
var ioPackages = []string{"context", "log", "math/rand", "net", "os", "sync", "syscall", "time"}

const (
	redcon      = "github.com/tidwall/redcon"
	btree       = "github.com/tidwall/btree"
	match       = "github.com/tidwall/match"
	memberlist  = "github.com/hashicorp/memberlist"
	testify     = "github.com/stretchr/testify"
	goRedis     = "github.com/redis/go-redis/v9"
	goCron      = "github.com/netresearch/go-cron"
	sys         = "golang.org/x/sys"
	testServer  = "server/tests/servertest"
	testThreads = "server/tests/threads"
)

// rules has a rule for each package of this module. If you add a package, add its rule here.
var rules = map[string]rule{
	"cmd/disqo":           {ours: []string{"cmd/disqo/client", "cmd/disqo/top", "server", "server/config", "server/disqueaof", "server/resp"}, others: []string{"github.com/coreos/go-systemd", sys}, tests: []string{testServer}},
	"cmd/disqo/client":    {ours: []string{"server/resp"}, tests: []string{testServer}},
	"cmd/disqo/top":       {ours: []string{"cmd/disqo/client", "server/resp"}, others: []string{sys, "golang.org/x/term", "golang.org/x/text/width"}, tests: []string{testServer, "bench"}},
	"cmd/disqo-bench":     {ours: []string{"bench", "bench/load", "bench/compare", "bench/page"}},
	"cmd/disqo-check-aof": {ours: []string{"aof", "store"}, tests: []string{"store/jobid"}},

	// Programs of users import these two.
	"client":                {others: []string{goRedis}, tests: []string{"client/disqotest", testServer, "bench"}},
	"client/disqotest":      {ours: []string{"client", "server", "server/config", "server/node"}, others: []string{goRedis}},
	"client/internal/fleet": {tests: []string{"bench", "client", testServer, goRedis}},

	// Each of these may import those below it, so that a command can be read without its connection.
	"server":               {ours: []string{"server/forward", "server/stats", "server/conn", "server/command", "server/session", "server/broker", "server/httpapi", "server/acl", "server/certs", "server/config", "server/node", "server/resp"}, others: []string{sys}, tests: []string{testServer, "aof", "aof/memfs", "bench"}},
	"server/conn":          {ours: []string{"server/session", "server/broker", "server/forward", "server/node", "server/resp", "cluster/socket"}, others: []string{sys}, tests: []string{"server", "server/command", "server/config"}},
	"server/command":       {ours: []string{"store/wire", "server/rules", "server/schedule", "server/session", "server/broker", "server/catalog", "server/acl", "server/config", "server/glob", "server/node", "server/pubsub", "server/resp", "cluster"}, others: []string{redcon, sys}},
	"server/session":       {ours: []string{"server/broker", "server/catalog", "server/acl", "server/config", "server/forward", "server/node", "server/pubsub", "server/resp", "store/planted", "store/wire"}, others: []string{redcon}, tests: []string{"server", "server/command"}},
	"server/broker":        {ours: []string{"server/acl", "server/certs", "server/config", "server/forward", "server/node", "server/pubsub", "server/resp", "cluster"}},
	"server/catalog":       {},
	"server/tests/browser": {tests: []string{testServer, "github.com/chromedp", goRedis}},
	"server/httpapi":       {ours: []string{"server/stats", "server/node", "server/cron"}, others: []string{"github.com/coder/websocket", "github.com/prometheus/client_golang", "golang.org/x/text/encoding"}, tests: []string{testServer}},
	"server/certs":         {tests: []string{testServer}},
	"server/acl":           {ours: []string{"server/catalog", "server/glob"}, others: []string{match}},
	"server/config":        {ours: []string{"server/acl", "server/rules", "server/size"}, others: []string{match}},
	"server/rules":         {ours: []string{"server/size", "store"}, others: []string{match}},
	"server/size":          {},
	"server/disqueaof":     {},
	"server/cron":          {others: []string{goCron}},
	"server/glob":          {},
	"server/forward":       {},
	"server/election":      {ours: []string{"store/nodeset", "store/planted", "store/wire"}, never: ioPackages},
	"server/pubsub":        {ours: []string{"server/glob", "server/resp"}},
	"server/resp":          {others: []string{redcon}},
	"server/rendezvous":    {},
	// Only node changes jobs. stats and schedule import store for its types, and never get a *store.Shard.
	"server/stats":           {ours: []string{"server/rendezvous", "replication", "store"}},
	"server/schedule":        {ours: []string{"server/cron", "store", "store/planted", "cluster/admission"}, others: []string{btree}, tests: []string{"store/jobid"}},
	"server/node":            {ours: []string{"server/election", "server/forward", "server/glob", "server/rules", "server/stats", "server/schedule", "server/rendezvous", "store/wire", "store/jobid", "store/replacement", "replication", "aof", "store", "store/planted", "cluster/admission"}, others: []string{sys}, tests: []string{"aof/memfs", sys}},
	"server/tests/released":  {tests: []string{testServer, "server/resp", "bench", "github.com/gomodule/redigo"}},
	"server/tests/linear":    {tests: []string{testServer, "server/resp", "github.com/anishathalye/porcupine"}},
	"server/tests/redis":     {tests: []string{testServer, "bench"}},
	"server/tests/sim":       {ours: []string{"server/acl", "server/broker", "server/catalog", "server/command", "server/config", "server/forward", "server/resp", "server/rules", "server/session", "server/stats", "server/schedule", "store/wire", "store/planted", "server/node", "replication", "aof", "aof/memfs", "store"}, never: []string{"net", "os/exec"}},
	testServer:               {ours: []string{"server", "server/config", "server/resp", testThreads}, others: []string{testify}},
	testThreads:              {},
	"server/tests/durable":   {tests: []string{"aof", testServer, "server", "bench/load", sys}},
	"server/tests/cli":       {tests: []string{testServer}},
	"server/tests/clients":   {tests: []string{testServer, goRedis, "github.com/gomodule/redigo", "github.com/redis/rueidis"}},
	"server/tests/sentinel":  {tests: []string{testServer, "server", "server/config", goRedis, "github.com/gomodule/redigo"}},
	"server/tests/disque":    {tests: []string{testServer}},
	"server/tests/clustered": {tests: []string{"store/wire", "server/resp", testServer, "aof", "aof/memfs", "bench", "store", "server/config", "server", goRedis, sys}},
	"server/tests/compose":   {tests: []string{"bench", "client", goRedis}},
	"server/tests/torture":   {tests: []string{"store/wire", "store/jobid", testServer, "bench", "store", sys, "github.com/anishathalye/porcupine"}},

	"store":             {ours: []string{"store/planted", "store/memory", "store/jobid", "store/nodeset", "store/wire", "store/settings", "store/arena", "store/index", "store/line", "store/named", "store/replacement"}, others: []string{btree}, never: ioPackages},
	"store/jobid":       {never: ioPackages},
	"store/nodeset":     {never: ioPackages},
	"store/wire":        {ours: []string{"store/jobid", "store/nodeset"}, never: ioPackages},
	"store/settings":    {ours: []string{"store/wire", "store/named", "store/memory"}, never: ioPackages},
	"store/arena":       {ours: []string{"store/memory"}, never: ioPackages},
	"store/index":       {ours: []string{"store/jobid", "store/memory"}, never: ioPackages},
	"store/line":        {never: ioPackages},
	"store/named":       {others: []string{btree}, never: ioPackages},
	"store/memory":      {others: []string{sys}},
	"store/replacement": {ours: []string{"store/jobid"}},
	"store/planted":     {},
	"replication":       {ours: []string{"store", "store/wire", "cluster/admission"}},
	"aof":               {ours: []string{"store/planted", "aof/filelock"}, others: []string{sys}, tests: []string{"aof/memfs"}},
	"aof/memfs":         {ours: []string{"aof"}},
	"aof/filelock":      {others: []string{sys}},
	"cluster":           {ours: []string{"cluster/admission", "cluster/socket", "aof/filelock"}, others: []string{memberlist}},
	"cluster/admission": {},
	"cluster/socket":    {},
	"bench":             {ours: []string{"server/tests/sim", "server/resp", "bench/bounds"}, others: []string{sys}, tests: []string{testServer}},
	"bench/compare":     {ours: []string{"bench", "bench/load", "bench/bounds"}, tests: []string{testServer}},
	"bench/load":        {ours: []string{"bench/bounds", "server/resp"}, others: []string{redcon, sys, "github.com/HdrHistogram/hdrhistogram-go"}, tests: []string{testServer}},
	"bench/page":        {ours: []string{"bench/compare", "bench/load"}},
	"bench/bounds":      {},

	"docs": {tests: []string{"server/config", "server/tests/servertest", "go.yaml.in/yaml/v3"}},
}

// pkg is a package as `go list` describes it.
type pkg struct {
	ImportPath                         string
	Imports, TestImports, XTestImports []string
}

// forbidden returns a message for each import of p that its rule does not allow.
func forbidden(p pkg) (list []string) {
	path, ok := strings.CutPrefix(p.ImportPath, module+"/")
	r, known := rules[path]
	if !ok || !known {
		return []string{p.ImportPath + " is not in the table of rules"}
	}
	may := slices.Concat(r.ours, r.others)
	for _, i := range p.Imports {
		if !r.allows(i, may) {
			list = append(list, fmt.Sprintf("%s must not import %s", path, i))
		}
	}
	may = slices.Concat(may, r.tests, []string{path, testify, testThreads})
	for _, i := range slices.Concat(p.TestImports, p.XTestImports) {
		if !(rule{}).allows(i, may) {
			list = append(list, fmt.Sprintf("tests of %s must not import %s", path, i))
		}
	}
	return list
}

// allows reports whether the rule allows to import path. may lists the packages and modules outside the standard
// library that are allowed.
func (r rule) allows(path string, may []string) bool {
	if own, ok := strings.CutPrefix(path, module+"/"); ok {
		return slices.Contains(may, own)
	}
	if first, _, _ := strings.Cut(path, "/"); !strings.Contains(first, ".") {
		return path != "C" && !slices.ContainsFunc(r.never, func(n string) bool { return within(path, n) })
	}
	return slices.ContainsFunc(may, func(m string) bool { return within(path, m) })
}

// within reports whether path is parent or below it.
func within(path, parent string) bool { return path == parent || strings.HasPrefix(path, parent+"/") }

func TestImports(t *testing.T) {
	t.Parallel()
	for _, goos := range []string{"linux", "darwin", "windows"} {
		t.Run(goos, func(t *testing.T) {
			t.Parallel()
			all := goList[pkg](t, goos, "", "./...")
			require.Greater(t, len(all), 5)
			for _, p := range all {
				require.Empty(t, forbidden(p))
			}
		})
	}
}

// Tests that start a broker without servertest, which imports package threads, must import that themselves.
func TestBrokersInTestsHaveFourThreads(t *testing.T) {
	t.Parallel()
	for _, p := range goList[pkg](t, "linux", "", "./...") {
		imports := slices.Concat([]string{p.ImportPath}, p.TestImports, p.XTestImports)
		has := func(path string) bool { return slices.Contains(imports, module+"/"+path) }
		if has("server") || has("client/disqotest") {
			require.True(t, has(testServer) || has(testThreads), "the tests of %s must import %s", p.ImportPath, testThreads)
		}
	}
}

// The rules allow no import cycle. Only commands, servertest and disqotest may import server.
func TestRulesHaveNoCycle(t *testing.T) {
	t.Parallel()
	for path := range rules {
		require.NoError(t, findCycle(path, nil))
	}
	for path, r := range rules {
		if !strings.HasPrefix(path, "cmd/") && path != testServer && path != "client/disqotest" {
			require.NotContains(t, r.ours, "server", path)
		}
		if path != "cmd/disqo-bench" && path != "bench/compare" {
			require.NotContains(t, r.ours, "bench", path)
		}
	}
}

// findCycle returns an error if path can import itself by way of other packages. above are the packages that lead to
// path.
func findCycle(path string, above []string) error {
	if slices.Contains(above, path) {
		return fmt.Errorf("an import cycle: %s -> %s", strings.Join(above, " -> "), path)
	}
	r, ok := rules[path]
	if !ok {
		return fmt.Errorf("%s is not in the table", path)
	}
	for _, next := range r.ours {
		if err := findCycle(next, append(slices.Clone(above), path)); err != nil {
			return err
		}
	}
	return nil
}

func TestForbiddenImportsAreFound(t *testing.T) {
	t.Parallel()
	ours := func(path string) string { return module + "/" + path }
	for name, test := range map[string]struct {
		pkg  pkg
		want []string
	}{
		"nothing wrong":         {pkg{ours("store"), []string{"fmt", btree}, []string{"testing", testify + "/require"}, []string{ours("store"), "time"}}, nil},
		"below a module":        {pkg{ours("aof"), []string{sys + "/unix"}, nil, nil}, nil},
		"unknown package":       {pkg{ours("scripting"), nil, nil, nil}, []string{ours("scripting") + " is not in the table of rules"}},
		"not in the rule":       {pkg{ours("store"), []string{ours("replication")}, nil, nil}, []string{"store must not import " + ours("replication")}},
		"nobody imports server": {pkg{ours("server/node"), []string{ours("server")}, nil, nil}, []string{"server/node must not import " + ours("server")}},
		"another's module":      {pkg{ours("aof"), []string{memberlist}, nil, nil}, []string{"aof must not import " + memberlist}},
		"a longer name":         {pkg{ours("store"), []string{btree + "-extra"}, nil, nil}, []string{"store must not import " + btree + "-extra"}},
		"testify in the product": {pkg{ours("server"), []string{testify + "/require"}, nil, nil},
			[]string{"server must not import " + testify + "/require"}},
		"impure store": {pkg{ours("store"), []string{"time", "net/http"}, nil, nil}, []string{"store must not import time", "store must not import net/http"}},
		"cgo":          {pkg{ours("store"), []string{"C"}, nil, nil}, []string{"store must not import C"}},
		"a test":       {pkg{ours("store"), nil, []string{ours("server")}, []string{redcon}}, []string{"tests of store must not import " + ours("server"), "tests of store must not import " + redcon}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			require.Equal(t, test.want, forbidden(test.pkg))
		})
	}
}
