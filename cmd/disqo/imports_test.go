package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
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

// storeTypes have the types and limits that the interface of store uses. A package that may import store may import them too.
var storeTypes = []string{"store/jobid", "store/nodeset", "store/wire", "store/record", "store/replacement", "store/settings", "store/unique"}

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
	"cmd/disqo":           {ours: []string{"cluster/bind", "aof/goruntime", "cmd/disqo/client", "cmd/disqo/top", "server", "server/config", "server/disqueaof", "server/resp"}, others: []string{"github.com/coreos/go-systemd", sys}, tests: []string{testServer}},
	"cmd/disqo/client":    {ours: []string{"server/resp"}, tests: []string{testServer}},
	"cmd/disqo/top":       {ours: []string{"cmd/disqo/client", "server/resp"}, others: []string{sys, "golang.org/x/term", "golang.org/x/text/width"}, tests: []string{testServer, "bench"}},
	"cmd/disqo-bench":     {ours: []string{"bench", "bench/load", "bench/compare", "bench/page"}},
	"cmd/disqo-check-aof": {ours: []string{"aof", "store", "store/record", "store/settings"}, tests: []string{"store/jobid"}},

	// Programs of users import these two.
	"client":                {others: []string{goRedis}, tests: []string{"client/disqotest", testServer, "bench"}},
	"client/disqotest":      {ours: []string{"client", "server", "server/config", "server/node/clock"}, others: []string{goRedis}},
	"client/internal/fleet": {tests: []string{"bench", "client", testServer, goRedis}},

	// The groups of commands, and what they share. Groups do not import each other, except for connection.
	"server/command/admin":      {ours: []string{"aof", "cluster", "server/acl", "server/arg", "server/broker", "server/catalog", "server/command/connection", "server/command/reply", "server/config", "server/fault", "server/pubsub", "server/resp", "server/session", "server/node/persistence"}},
	"server/command/channels":   {ours: []string{"server/arg", "server/broker", "server/command/reply", "server/fault", "server/pubsub", "server/resp", "server/session", "server/node/publish"}},
	"server/command/connection": {ours: []string{"server/acl", "server/arg", "server/broker", "server/fault", "server/resp", "server/session"}},
	"server/command/info":       {ours: []string{"cluster", "server/arg", "server/broker", "server/command/connection", "server/command/reply", "server/fault", "server/session", "store", "server/node/peers", "server/node/persistence"}, others: []string{sys}},
	"server/command/inquiry":    {ours: []string{"server/fault", "server/resp", "server/session", "store"}},
	"server/command/jobs":       {ours: []string{"server/arg", "server/broker", "server/catalog", "server/command/inquiry", "server/command/newjob", "server/command/reply", "server/command/scan", "server/config", "server/fault", "server/glob", "server/resp", "server/session", "store", "store/jobid", "store/wire", "server/node/search"}},
	"server/command/lists":      {ours: []string{"server/arg", "server/command/newjob", "server/command/reply", "server/command/scan", "server/config", "server/fault", "server/glob", "server/node", "server/resp", "server/session", "store", "server/node/queueing", "server/node/survey"}},
	"server/command/newjob":     {ours: []string{"server/arg", "server/config", "server/fault", "server/node", "store", "store/unique"}},
	"server/command/queues":     {ours: []string{"server/arg", "server/command/inquiry", "server/command/reply", "server/command/scan", "server/config", "server/fault", "server/resp", "server/route", "server/rules", "server/session", "store", "server/node/ask", "server/node/search", "server/node/survey"}},
	"server/command/reply":      {ours: []string{"server/arg", "server/catalog", "server/config", "server/fault", "server/resp", "server/session", "store"}},
	"server/command/scan":       {ours: []string{"server/glob", "server/arg", "server/command/inquiry", "server/command/reply", "server/fault", "server/resp", "server/session", "server/node/clock", "server/node/search"}},
	"server/command/schedules":  {ours: []string{"server/acl", "server/arg", "server/broker", "server/catalog", "server/command/newjob", "server/command/reply", "server/config", "server/fault", "store/keyspace", "server/node", "server/resp", "server/schedule", "server/session", "store"}},
	"server/command/sortedsets": {ours: []string{"server/arg", "server/command/newjob", "server/command/reply", "server/command/scan", "server/fault", "server/resp", "server/session", "store", "server/node/queueing", "server/node/survey"}},
	"server/command/sentinel":   {ours: []string{"server/arg", "server/broker", "server/command/reply", "server/fault", "server/resp", "server/session"}},

	// Each of these may import those below it, so that a command can be read without its connection.
	"server":                 {ours: []string{"server/beanstalk", "cluster/bind", "server/cron", "server/fault", "server/command/schedules", "server/forward", "server/stats", "server/conn", "server/command", "server/session", "server/broker", "server/httpapi", "server/acl", "server/certs", "server/config", "server/node", "server/resp", "aof", "store", "server/node/ask", "server/node/clock", "server/node/peers", "server/node/shards"}, others: []string{sys}, tests: []string{"server/command/info", testServer, "aof", "aof/memfs", "bench"}},
	"server/beanstalk":       {ours: []string{"server/node/consumers", "server/node/peers", "server/arg", "server/broker", "server/catalog", "server/command/info", "server/command/newjob", "server/config", "server/fault", "server/node/queueing", "server/resp", "server/route", "server/session", "store"}, never: []string{"net"}},
	"server/conn":            {ours: []string{"server/beanstalk", "server/session", "server/broker", "server/forward", "server/resp", "cluster/socket", "store", "server/node/ask"}, others: []string{sys}, tests: []string{"server", "server/command", "server/config"}},
	"server/command":         {ours: []string{"server/command/sortedsets", "server/arg", "server/catalog", "server/command/admin", "server/command/channels", "server/command/connection", "server/command/info", "server/command/inquiry", "server/command/jobs", "server/command/lists", "server/command/queues", "server/command/schedules", "server/command/sentinel", "server/config", "server/fault", "server/pubsub", "server/resp", "server/route", "server/session", "store", "store/wire"}, tests: []string{"server/command/newjob", "server/command/scan", "store/jobid", redcon}},
	"server/session":         {ours: []string{"server/node/consumers", "server/acl", "server/arg", "server/broker", "server/catalog", "server/config", "server/fault", "server/forward", "server/forward/message", "store/keyspace", "server/node", "server/pubsub", "server/resp", "server/route", "store", "store/jobid", "store/planted", "store/wire", "server/node/errand", "server/node/leader", "server/node/lookup", "server/node/peers", "server/node/publish", "server/node/queueing", "server/node/shards", "server/node/survey"}, others: []string{redcon}, tests: []string{"server", "server/command", "server/node/nodetest"}},
	"server/arg":             {ours: []string{"server/catalog", "server/config", "server/fault", "store", "store/jobid"}},
	"server/fault":           {ours: []string{"aof", "replication", "server/catalog", "server/resp", "store", "store/jobid", "server/node/errand", "server/node/queueing", "server/node/rulebook", "server/node/shards"}},
	"server/forward/message": {},
	"server/route":           {ours: []string{"server/arg", "server/catalog", "server/config", "server/rules", "store", "server/node/survey"}, never: ioPackages},
	"server/broker":          {ours: []string{"cluster/bind", "server/verdict", "server/acl", "server/certs", "server/config", "server/forward", "server/node", "server/pubsub", "server/resp", "server/rules", "cluster", "aof", "replication", "store", "store/jobid", "server/node/ask", "server/node/clock", "server/node/peers", "server/node/persistence", "server/node/publish", "server/node/shards"}},
	"server/catalog":         {},
	"server/tests/browser":   {tests: []string{testServer, "github.com/chromedp", goRedis}},
	"server/httpapi":         {ours: []string{"server/fault", "server/stats", "server/cron", "store", "server/node/peers", "server/node/persistence"}, others: []string{"github.com/coder/websocket", "github.com/prometheus/client_golang", "golang.org/x/text/encoding"}, tests: []string{testServer}},
	"server/certs":           {tests: []string{testServer}},
	"server/acl":             {ours: []string{"server/catalog", "server/glob"}, others: []string{match}},
	"server/config":          {ours: []string{"aof/disk", "server/acl", "server/rules", "server/size"}, others: []string{match}},
	"server/rules":           {ours: []string{"server/glob", "server/size", "store"}, others: []string{match}},
	"server/size":            {},
	"server/disqueaof":       {},
	"server/cron":            {others: []string{goCron}},
	"server/glob":            {},
	"server/forward":         {},
	"server/verdict":         {ours: []string{"store/nodeset", "store/planted", "store/wire"}, never: ioPackages},
	"server/quorum":          {ours: []string{"store/nodeset"}, never: ioPackages},
	"server/election":        {ours: []string{"store/nodeset", "store/planted", "store/wire"}, never: ioPackages},
	"server/pubsub":          {ours: []string{"server/glob", "server/resp"}},
	"server/resp":            {others: []string{redcon}},
	"server/rendezvous":      {},
	"server/skew":            {ours: []string{"store/wire"}},
	// Only node changes jobs. stats and schedule import store for its types, and never get a *store.Shard.
	"server/stats":    {ours: []string{"server/rendezvous", "replication", "store"}},
	"server/schedule": {ours: []string{"server/cron", "store", "store/planted", "cluster/admission", "store/unique", "store/named"}, tests: []string{"store/jobid"}},

	// The parts of a node. Each may import only parts that come before it here.
	"server/node/clock":       {others: []string{sys}, tests: []string{"server/node", "server/node/nodetest"}},
	"server/node/peers":       {ours: []string{"cluster/admission", "replication", "server/node/clock", "server/quorum", "server/verdict", "store", "store/jobid", "store/planted", "store/wire"}, tests: []string{"server/node", "server/node/nodetest", "server/node/shards"}},
	"server/node/shards":      {ours: []string{"aof", "replication", "server/node/clock", "server/node/peers", "store", "store/planted", "store/record", "store/replacement", "store/wire"}, tests: []string{"aof/memfs", "server/node", "server/node/nodetest", "server/node/persistence"}},
	"server/node/persistence": {ours: []string{"aof", "server/node/clock", "server/node/peers", "server/node/shards", "store", "store/record"}, tests: []string{sys, "aof/memfs", "server/node", "server/node/nodetest", "store/wire"}},
	"server/node/rulebook":    {ours: []string{"aof", "server/node/peers", "server/node/shards", "server/rules", "store"}},
	"server/node/queueing":    {ours: []string{"aof", "replication", "server/node/clock", "server/node/peers", "server/node/rulebook", "server/node/shards", "server/stats", "store", "store/jobid", "store/planted", "store/wire"}, tests: []string{"server/node", "server/node/nodetest"}},
	"server/node/errand":      {ours: []string{"server/node/clock", "server/node/peers", "server/node/shards", "store", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/consumers":   {ours: []string{"server/node/clock", "server/node/errand", "server/node/peers", "server/node/shards", "store", "store/wire"}},
	"server/node/intake":      {ours: []string{"aof", "server/node/peers", "server/node/rulebook", "server/node/shards", "store", "store/wire"}, tests: []string{"aof/memfs", "server/node/nodetest", "server/node/persistence"}},
	"server/node/recovery":    {ours: []string{"aof", "cluster/admission", "server/node/clock", "server/node/peers", "server/node/shards", "server/stats", "store", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/departure":   {ours: []string{"server/node/clock", "server/node/peers", "server/node/recovery", "server/node/shards", "store", "store/wire"}, tests: []string{"aof", "aof/memfs", "server/node/nodetest", "server/node/persistence"}},
	"server/node/leader":      {ours: []string{"replication", "server/election", "server/forward", "server/node/clock", "server/node/peers", "server/node/rulebook", "server/node/shards", "server/verdict", "store", "store/planted", "store/wire"}, tests: []string{"server/rules", "server/node/nodetest", "server/node/queueing"}},
	"server/node/survey":      {ours: []string{"server/node/clock", "server/node/peers", "server/node/rulebook", "server/node/shards", "store", "store/wire"}, tests: []string{"server/node/nodetest", "server/node/queueing"}},
	"server/node/search":      {ours: []string{"server/glob", "server/node/clock", "server/node/shards", "store"}, tests: []string{"server/node", "server/node/nodetest"}},
	"server/node/lookup":      {ours: []string{"server/node/clock", "server/node/peers", "server/node/shards", "store", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/ask":         {ours: []string{"replication", "server/node/clock", "server/node/peers", "server/node/shards", "store", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/publish":     {ours: []string{"cluster/admission", "replication", "server/glob", "server/node/clock", "server/node/peers", "store", "store/planted", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/clustertime": {ours: []string{"cluster/admission", "replication", "server/node/clock", "server/node/peers", "server/node/shards", "server/skew", "store", "store/planted", "store/wire"}, tests: []string{"server/node/nodetest", "server/schedule"}},
	"server/node":             {ours: []string{"server/node/consumers", "aof", "cluster/admission", "replication", "server/forward", "server/node/ask", "server/node/clock", "server/node/clustertime", "server/node/departure", "server/node/errand", "server/node/intake", "server/node/leader", "server/node/lookup", "server/node/peers", "server/node/persistence", "server/node/publish", "server/node/queueing", "server/node/recovery", "server/node/rulebook", "server/node/search", "server/node/shards", "server/node/survey", "server/rendezvous", "server/schedule", "server/stats", "store", "store/wire"}, tests: []string{"server/node/nodetest"}},
	"server/node/nodetest":    {ours: []string{"aof", "replication", "server/node", "server/node/clock", "server/node/peers", "server/node/persistence", "server/node/queueing", "server/node/shards", "store", "store/wire"}, others: []string{testify}},

	"server/tests/released":  {tests: []string{testServer, "server/resp", "bench", "client", "github.com/gomodule/redigo", goRedis}},
	"server/tests/linear":    {tests: []string{testServer, "server/resp", "github.com/anishathalye/porcupine"}},
	"server/tests/redis":     {tests: []string{testServer, "bench"}},
	"server/tests/sim":       {ours: []string{"server/node/consumers", "server/beanstalk", "server/fault", "server/command/schedules", "server/acl", "server/broker", "server/catalog", "server/command", "server/config", "server/forward", "server/resp", "server/rules", "server/session", "server/stats", "server/verdict", "server/schedule", "store/wire", "store/planted", "server/node", "replication", "aof", "aof/memfs", "store", "store/jobid", "server/node/ask", "server/node/clock", "server/node/peers", "server/node/persistence", "server/node/queueing", "server/node/shards"}, never: []string{"net", "os/exec"}},
	testServer:               {ours: []string{"server", "server/config", "server/resp", testThreads}, others: []string{testify}},
	testThreads:              {},
	"server/tests/durable":   {tests: []string{"aof", testServer, "server", "bench/load", sys}},
	"server/tests/cli":       {tests: []string{testServer}},
	"server/tests/clients":   {tests: []string{testServer, goRedis, "github.com/gomodule/redigo", "github.com/redis/rueidis"}},
	"server/tests/sentinel":  {tests: []string{testServer, "server", "server/config", goRedis, "github.com/gomodule/redigo"}},
	"server/tests/beanstalk": {tests: []string{testServer, "github.com/beanstalkd/go-beanstalk"}},
	"server/tests/disque":    {tests: []string{testServer}},
	"server/tests/clustered": {tests: []string{"store/wire", "server/resp", testServer, "aof", "aof/memfs", "bench", "store", "server/config", "server", goRedis, sys}},
	"server/tests/compose":   {tests: []string{"bench", "client", goRedis}},
	"server/tests/torture":   {tests: []string{"store/wire", "store/jobid", testServer, "bench", "store", sys, "github.com/anishathalye/porcupine"}},

	"store":                 {ours: []string{"store/jobkind", "store/finished", "store/keyspace", "store/internal/alarm", "store/planted", "store/internal/memory", "store/jobid", "store/nodeset", "store/wire", "store/settings", "store/internal/arena", "store/internal/index", "store/internal/line", "store/named", "store/internal/ranked", "store/internal/tree", "store/replacement", "store/record", "store/unique"}, never: ioPackages},
	"store/record":          {ours: []string{"store/jobkind", "store/jobid", "store/nodeset", "store/wire", "store/settings"}, never: ioPackages},
	"store/keyspace":        {never: ioPackages},
	"store/unique":          {ours: []string{"store/jobid", "store/internal/memory", "store/internal/tree"}, never: ioPackages},
	"store/finished":        {ours: []string{"store/jobid", "store/wire", "store/internal/index", "store/internal/memory", "store/internal/tree"}, never: ioPackages},
	"store/internal/alarm":  {ours: []string{"store/wire"}, never: ioPackages},
	"store/jobid":           {never: ioPackages},
	"store/jobkind":         {never: ioPackages},
	"store/nodeset":         {never: ioPackages},
	"store/wire":            {ours: []string{"store/jobkind", "store/jobid", "store/nodeset"}, never: ioPackages},
	"store/settings":        {ours: []string{"store/wire", "store/named", "store/internal/memory"}, never: ioPackages},
	"store/internal/arena":  {ours: []string{"store/internal/memory"}, never: ioPackages},
	"store/internal/index":  {ours: []string{"store/jobid", "store/internal/memory"}, never: ioPackages},
	"store/internal/line":   {never: ioPackages},
	"store/named":           {others: []string{btree}, never: ioPackages},
	"store/internal/ranked": {ours: []string{"store/internal/memory"}, never: ioPackages},
	"store/internal/tree":   {others: []string{btree}, never: ioPackages},
	"store/internal/memory": {others: []string{sys}},
	"store/replacement":     {ours: []string{"store/jobid"}},
	"store/planted":         {},
	"replication":           {ours: []string{"store", "store/wire", "cluster/admission"}},
	"aof":                   {ours: []string{"aof/disk", "aof/goruntime", "store/planted", "aof/filelock"}, others: []string{sys}, tests: []string{"aof/memfs"}},
	"aof/memfs":             {ours: []string{"aof"}},
	"aof/disk":              {others: []string{sys}},
	"aof/filelock":          {others: []string{sys}},
	"cluster":               {ours: []string{"cluster/bind", "aof/disk", "cluster/admission", "cluster/socket", "aof/filelock"}, others: []string{memberlist}},
	"cluster/admission":     {},
	"aof/goruntime":         {others: []string{sys}},
	"cluster/bind":          {},
	"cluster/socket":        {},
	"bench":                 {ours: []string{"server/tests/sim", "server/resp", "bench/bounds"}, others: []string{sys}, tests: []string{testServer}},
	"bench/compare":         {ours: []string{"bench", "bench/load", "bench/bounds", "server/resp"}, others: []string{sys}, tests: []string{"server/catalog", testServer}},
	"bench/load":            {ours: []string{"bench/bounds", "server/resp"}, others: []string{redcon, sys, "github.com/HdrHistogram/hdrhistogram-go"}, tests: []string{testServer}},
	"bench/page":            {ours: []string{"bench/compare", "bench/load"}},
	"bench/bounds":          {},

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
	if path == "store" || slices.Contains(r.ours, "store") {
		may = append(may, storeTypes...)
	}
	for _, i := range p.Imports {
		if !r.allows(i, may) {
			list = append(list, fmt.Sprintf("%s must not import %s", path, i))
		}
	}
	may = slices.Concat(may, r.tests, []string{path, testify, testThreads})
	if slices.Contains(r.tests, "store") {
		may = append(may, storeTypes...)
	}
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
		require.NoError(t, findCycle(path, nil, map[string]bool{}))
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
// path. seen has those that were visited, because the number of ways to a package grows exponentially.
func findCycle(path string, above []string, seen map[string]bool) error {
	if slices.Contains(above, path) {
		return fmt.Errorf("an import cycle: %s -> %s", strings.Join(above, " -> "), path)
	}
	if seen[path] {
		return nil
	}
	seen[path] = true
	r, ok := rules[path]
	if !ok {
		return fmt.Errorf("%s is not in the table", path)
	}
	for _, next := range r.ours {
		if err := findCycle(next, append(slices.Clone(above), path), seen); err != nil {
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
		"nothing wrong":         {pkg{ours("store/named"), []string{"fmt", btree}, []string{"testing", testify + "/require"}, []string{ours("store/named"), "time"}}, nil},
		"below a module":        {pkg{ours("aof"), []string{sys + "/unix"}, nil, nil}, nil},
		"unknown package":       {pkg{ours("scripting"), nil, nil, nil}, []string{ours("scripting") + " is not in the table of rules"}},
		"not in the rule":       {pkg{ours("store"), []string{ours("replication")}, nil, nil}, []string{"store must not import " + ours("replication")}},
		"nobody imports server": {pkg{ours("server/node"), []string{ours("server")}, nil, nil}, []string{"server/node must not import " + ours("server")}},
		"another's module":      {pkg{ours("aof"), []string{memberlist}, nil, nil}, []string{"aof must not import " + memberlist}},
		"a longer name":         {pkg{ours("store/named"), []string{btree + "-extra"}, nil, nil}, []string{"store/named must not import " + btree + "-extra"}},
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
