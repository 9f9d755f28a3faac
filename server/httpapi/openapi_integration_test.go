//go:build integration

package httpapi_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
	"github.com/disqo/disqo/store/model"
)

// rareFields are the fields that the test does not produce. They need a failing disk, or exhausted limits.
var rareFields = []string{"aof.error", "aof.full", "eventTotals.incomplete", "job.textsDropped"}

// Real answers fit the OpenAPI document, and the document has no operation or field without such an answer.
func TestOpenAPIAnswers(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		node := servertest.Start(t, "--http-port", "any", "--beanstalk-port", "any",
			"--slowlog-log-slower-than", "0", "--queue", "configured", "ACTIVE", "2")
		k := newContract(t, node.Dial(t))
		a := k.at(node)
		a.readAll("unknown") // all lists are empty
		for _, scenario := range []func(*caller){jobLifecycle, failedJobs, queueKinds, pausedTube, queueSettings, schedules, namesOfAnyBytes, refusals} {
			scenario(a)
		}
		node.Stop(t)
		clusterAnswers(k)

		operations, fields := k.uncovered()
		require.Empty(t, operations, "call each operation with success")
		require.ElementsMatch(t, rareFields, fields, "produce each field of the document")
	})
}

// The validation of TestOpenAPIAnswers notices wrong answers.
func TestOpenAPIRejectsWrongAnswers(t *testing.T) {
	servertest.Virtual(t, func(t *testing.T) {
		node := servertest.Start(t, "--http-port", "any")
		a := newContract(t, node.Dial(t)).at(node)
		validate := func(status int, mediaType, body string) error {
			return a.validate(a.request("listGroups", "q", "", nil), status, http.Header{"Content-Type": {mediaType}}, []byte(body))
		}
		const right = `{"more":false,"groups":[{"group":"a","len":1,"active":0,"jobs":1,"waitsFor":"none"}]}`
		require.NoError(t, validate(200, "application/json", right))
		require.Error(t, validate(201, "application/json", right))
		require.Error(t, validate(200, "text/plain", right))
		for from, to := range map[string]string{
			`"more"`: `"new":1,"more"`, `"len"`: `"new":1,"len"`, `"active":0,`: "", `"jobs":1`: `"jobs":"1"`, `"a"`: "null", `"none"`: `"other"`,
		} {
			require.Error(t, validate(200, "application/json", strings.Replace(right, from, to, 1)), "%s in place of %s", to, from)
		}
	})
}

// readAll calls each GET with a name as the parameter of its path: as it is, and with each flag that widens or changes its answer.
func (a *caller) readAll(name string) {
	a.t.Helper()
	for _, id := range slices.Sorted(maps.Keys(a.operations)) {
		if a.operations[id].Method == http.MethodGet {
			a.tryVariants(id, name, nil)
		}
	}
}

// each calls all operations whose path has a parameter, so that they also meet objects for which they are not meant. An operation
// may delete its object, so prepare returns the name of one before each call.
func (a *caller) each(parameter string, prepare func() string) {
	a.t.Helper()
	for _, id := range slices.Sorted(maps.Keys(a.operations)) {
		if strings.Contains(a.operations[id].Path, parameter) {
			a.tryVariants(id, prepare(), map[string]any{"addJob": "x"}[id])
		}
	}
}

func (a *caller) tryVariants(id, name string, body any) {
	a.t.Helper()
	a.try(id, name, "", body)
	for _, flag := range []string{"cluster", "similar"} {
		if a.operations[id].Operation.Parameters.GetByInAndName("query", flag) != nil {
			a.try(id, name, flag+"=true", body)
		}
	}
}

func (a *caller) add(queue, query, body string) string {
	a.t.Helper()
	return field(a.call(201, "addJob", queue, query, body), "id").(string)
}

// lease adds a job to an empty queue and fetches it. It returns the ID, and the ID with its token.
func (a *caller) lease(queue, query, body string) (id, delivery string) {
	a.t.Helper()
	id = a.add(queue, query, body)
	jobs := a.call(200, "fetchJobs", queue, "withcounters=true&withtoken=true&withtries=true&withkicks=true", nil).([]any)
	return id, fmt.Sprintf("%s:%.0f", id, field(jobs[0], "token"))
}

// show reads a job in all ways, and requires the state that it has in the cluster.
func (a *caller) show(id, state string) {
	a.t.Helper()
	a.call(200, "getJob", id, "body=false", nil)
	job := a.call(200, "getJob", id, "cluster=true", nil)
	require.Equal(a.t, state, field(job, "state"))
	a.try("waitForJob", id, "", nil)
	a.call(200, "searchJobs", "", "state="+state, nil)
}

// await repeats a GET until its answer has a text, as fmt prints it.
func (a *caller) await(id, name, text string) {
	a.t.Helper()
	servertest.Until(a.t, id+" has "+text, servertest.Timeout, func() bool {
		_, answer := a.try(id, name, "", nil)
		return strings.Contains(fmt.Sprint(answer), text)
	})
}

func ids(id string) jsonBody { return jsonBody(`{"ids":["` + id + `"]}`) }

// long is cut in lists.
var long = strings.Repeat("x", 5000)

func jobLifecycle(a *caller) {
	a.call(204, "fetchJobs", "mail", "", nil)
	id, delivery := a.lease("mail", "keep=600&unique=k&group=g", `{"task":"disqo.batch","args":{"total":4,"done":1,"dead":1,"unknown":1}}`)
	a.call(200, "renewLease", delivery, "progress=half", nil)
	a.show(id, "active")
	a.call(200, "nackJob", delivery, "free=true", nil)
	a.call(200, "promoteJob", id, "priority=1", nil)
	a.show(id, "queued")
	a.readAll("mail")
	a.call(200, "ackJobs", "", "", jsonBody(`{"ack":[{"id":"`+id+`","result":"`+long+`"}]}`))
	a.show(id, "finished")

	id, _ = a.lease("mail", "keep=600", "\xff\x00")
	a.call(200, "ackJobs", "", "", jsonBody(`{"ack":[{"id":"`+id+`","result":"/w==","resultEncoding":"base64"}]}`))
	a.show(id, "finished")

	id = a.add("mail", "delay=600&keep=600", long)
	a.show(id, "delayed")
	a.call(200, "runJobs", "", "", ids(id))
	a.call(201, "addJob", "mail", "", jsonBody(`["a",{"body":"/w==","encoding":"base64","group":"g"}]`))
	a.readAll("mail")
	a.call(200, "deleteJobs", "", "", ids(id))
	a.each("{id}", func() string { return id })
	a.show(a.add("once", "retry=0", "x"), "queued")
	a.call(204, "ackJob", a.add("mail", "", "x"), "", nil)
}

func failedJobs(a *caller) {
	id, delivery := a.lease("failing", "keep=600&backoff=60,600", "x")
	a.call(200, "nackJob", delivery, "newbody=true&reason="+long, "y")
	a.show(id, "delayed")
	a.call(200, "buryJob", id, "reason=timeout+after+5+s", nil)
	a.show(id, "dead")
	a.readAll("failing")
	a.call(200, "kickJob", id, "", nil)
	a.call(200, "buryJob", id, "", nil)
	a.call(200, "kickJobs", "", "", ids(id))
	a.call(204, "ackJob", id, "failed=hopeless", nil)
	a.show(id, "finished")

	a.call(204, "setSettings", "expiring", "", jsonBody(`{"onExpire":"dead"}`))
	id, _ = a.lease("expiring", "ttl=3&retry=1", "x")
	a.call(200, "ackJobs", "", "", jsonBody(`{"nack":[{"id":"`+id+`","delay":0,"reason":"`+long+`"}]}`))
	a.show(id, "queued")
	a.add("lost", "ttl=3&retry=1", "x")
	a.await("getJob", id, "state:dead")
	a.show(id, "dead")
	a.watch("expired")

	for range 20 {
		id, _ = a.lease("broken", "", "x")
		a.call(200, "nackJob", id, "delay=600", nil)
	}
	a.watch("failingSince")
}

func queueKinds(a *caller) {
	for queue, fill := range map[string][]string{
		"list":   {"RPUSH list \xff"},
		"sorted": {"ZADD sorted 1.5 a inf b"},
		"paused": {"ADDJOB paused x 0", "PAUSE paused all"},
	} {
		first := func() string {
			a.c.Do("PAUSE", queue, "none")
			a.c.Pipeline(fill...)
			return column(field(a.call(200, "peekJobs", queue, "", nil), "jobs"), "id")[0].(string)
		}
		for _, bulk := range []string{"kickJobs", "runJobs", "deleteJobs"} {
			a.try(bulk, "", "", ids(first()))
		}
		a.try("ackJobs", "", "", jsonBody(`{"ack":["`+first()+`"]}`))
		a.each("{id}", first)
		a.each("{queue}", func() string {
			first()
			return queue
		})
	}
	a.await("getQueue", "sorted", "sorted:true")
	a.await("streamEvents", "", "sorted:true")
	a.each("{queue}", func() string { return "unknown" })
}

func pausedTube(a *caller) {
	a.add("tube", "", "x")
	servertest.Dial(a.t, a.node.Broker.BeanstalkAddr().String()).Send("pause-tube tube 600\r\n")
	a.await("getQueue", "tube", "operatorPause:")
}

func queueSettings(a *caller) {
	a.call(204, "setSettings", "shop:*", "", jsonBody(`{"ttl":600,"retry":30,"maxTries":5,"maxCrashes":3,"backoff":{"base":1,"max":60},"keep":5,
		"maxJobs":100,"maxBytes":"1mb","groupMaxJobs":10,"onExpire":"drop","rate":{"count":50,"seconds":2},"burst":5,"active":4,
		"groupRate":{"count":3,"seconds":60},"groupActive":1,"ordered":true,"fair":true,"breaker":{"failures":7,"seconds":30}}`))
	a.call(204, "setSettings", "shop:us", "", jsonBody(`{"active":1}`))
	a.lease("shop:eu", "group=a", "x")
	a.add("shop:eu", "group=a", "x")
	a.await("streamEvents", "", "waitsFor:")
	for _, name := range []string{"shop:eu", "shop:us", "configured"} {
		a.readAll(name)
	}
	a.call(204, "deleteSettings", "shop:us", "", nil)
}

func schedules(a *caller) {
	a.call(200, "previewSchedule", "", "when=*/90+*+*+*+*", nil)
	a.call(204, "setSchedule", "odd", "when=*/90+*+*+*+*&queue=reports&catchup=false", long)
	a.call(200, "runSchedule", "odd", "", nil)
	a.call(204, "setSchedule", "\xff", "when=@every+1s&queue=r%FF&unique=%FF&group=%FF", "\xff")
	a.await("getSchedule", "\xff", "skipJob:")
	a.call(200, "listSchedules", "", "", nil)
	a.call(204, "deleteSchedule", "\xff", "", nil)
}

func namesOfAnyBytes(a *caller) {
	const name = "\xff"
	a.call(204, "setSettings", name, "", jsonBody(`{"fair":true}`))
	id, _ := a.lease(name, "group=%FF", "x")
	a.call(200, "buryJob", id, "reason=%FF", nil)
	a.add(name, "group=%FF", "x")
	a.add(name, "group=%FF", "x")
	a.c.GetOne(name)
	a.readAll(name)
}

func refusals(a *caller) {
	a.call(201, "addJob", "short", "maxlen=1", jsonBody(`["a","b","c"]`))
	a.call(409, "addJob", "short", "maxlen=1", jsonBody(`["a"]`))
	a.call(409, "addJob", "short", "maxlen=1", "x")
	a.call(413, "kickJobs", "", "", jsonBody(strings.Repeat(" ", 2<<20)))
	a.call(404, "getSchedule", "unknown", "", nil)

	a.c.ConfigSet("maxmemory", "1kb")
	a.call(503, "addJob", "mail", "", "x")
	a.call(200, "listNodes", "", "", nil)
	a.watch("notReady")
	a.c.ConfigSet("maxmemory", "1gb")

	for id := range a.operations {
		a.call(400, id, "q", "unknown=1", nil)
	}
	a.c.ConfigSet("requirepass", "secret")
	for id := range a.operations {
		a.call(401, id, "q", "", nil)
	}
	a.password = "secret"
	a.call(200, "getConfig", "", "", nil)
	a.c.Expect("OK OK", "AUTH secret", "ACL SETUSER default -@all")
	a.call(403, "addJob", "q", "", jsonBody(`["a"]`))
	a.call(403, "getQueue", "q", "", nil)
}

// clusterAnswers asks a node that holds none of the jobs: first in a whole cluster, then without one node.
func clusterAnswers(k *contract) {
	const unknownID = "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"
	nodes := servertest.Cluster(k.t, 3, "--http-port", "any", "--max-queue-name", "4096")
	a := k.at(nodes[0])
	holder := k.at(nodes[1])
	id := holder.add("far", "replicate=1", "x")
	holder.add(strings.Repeat("q", model.LongName+1), "replicate=1", "x")
	holder.c.ConfigSet("max-job-size", "1mb")
	a.await("getQueue", "far", "len:1")
	a.readAll("far")
	a.watch("configDiffers")
	holder.c.ConfigSet("cluster-require-majority", "no")
	a.watch("health")
	holder.c.ConfigSet("cluster-require-majority", "auto")
	servertest.Until(k.t, "a node may stop", time.Minute, func() bool { return !strings.HasPrefix(a.c.Do("CLUSTER", "CANSTOP"), "-") })
	a.call(200, "checkStop", "", "", nil)

	a.c.ConfigSet("command-scope", "node") // only the view of one node has the state acked
	holder.c.ConfigSet("command-scope", "node")
	copied := holder.add("copied", "replicate=3&sync=3", "x")
	missing := k.at(nodes[2]).add("far", "replicate=1", "x") // makes the answers about its queue incomplete
	nodes[2].Kill(k.t)
	nodes[1].Dial(k.t).Send("ADDJOB waiting x 60000 REPLICATE 3 SYNC 3\r\n")
	holder.await("searchJobs", "", "state:wait-repl")
	holder.call(204, "ackJob", copied, "", nil)
	holder.await("getJob", copied, "state:acked")
	a.try("ackJob", unknownID, "", nil) // the node keeps only the acknowledgement
	a.await("getJob", unknownID, "state:acked")

	a.call(503, "checkStop", "", "", nil)
	a.readAll("far")
	a.call(200, "getJob", id, "cluster=true", nil)
	a.call(503, "getJob", missing, "cluster=true", nil)
	a.call(200, "kickJobs", "", "", ids(unknownID))
	a.call(200, "kickQueue", "far", "cluster=true", nil)
	a.c.ConfigSet("command-scope", "cluster")
	a.readAll("far")
	a.each("{id}", func() string { return holder.add("far", "replicate=1", "x") })
	a.each("{queue}", func() string { return "far" })
	a.await("listNodes", "", "state:failed")
}
