//go:build integration

package released

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// requests are sent one after the other. ID stands for the ID of the last job.
const requests = `
GET /healthz
GET /readyz
GET /metrics
GET /
GET /v1/openapi.json
POST /v1/queues/mail/jobs?retry=60&ttl=3600&priority=5&maxtries=3&backoff=1,60 hello
GET /v1/jobs/ID
GET /v1/queues
GET /v1/queues/mail
GET /v1/queues/mail/jobs
GET /v1/queues/mail/jobs:peek
POST /v1/queues/mail/jobs:get?withcounters=true
POST /v1/jobs/ID:working
POST /v1/jobs/ID:nack?reason=broken
POST /v1/jobs/ID:bury
POST /v1/jobs/ID:kick
POST /v1/jobs/ID:promote?priority=1
POST /v1/queues/mail:pause?direction=in
POST /v1/queues/mail/jobs hello
POST /v1/queues/mail:resume
POST /v1/queues/mail:kick
DELETE /v1/jobs/ID
DELETE /v1/jobs/ID
GET /v1/jobs/ID
POST /v1/queues/mail/jobs?delay=5 hello
POST /v1/jobs:ack {"ack":["ID"]}
POST /v1/queues/mail:purge
POST /v1/queues/mail/jobs:get
POST /v1/queues/mail/jobs?nosuch=1 hello
GET /v1/queues?nosuch=1
GET /v1/queues?count=1&count=2
GET /v1/queues/nosuch
GET /v1/nodes
GET /v1/clients
GET /v1/slowlog
GET /v1/aof
GET /v1/config
POST /q/rest value=hello
GET /stats/rest
GET /control/rest
GET /q/rest
GET /q/rest
DELETE /q/rest
POST /queue {"cmd":"add","queue":"rest","value":"hello"}
POST /queue {"cmd":"get","queue":"rest"}
POST / queue=rest&msg=hello&ttl=60
GET /?queue=rest
GET /q/
POST /p/rest policy=broadcast
GET /p/rest
POST /p/rest policy=roundrobin
POST /control/rest status=start
POST /queue {"cmd":"take","queue":"none"}
GET /ws/rest
POST /v1/queues/keyed/jobs?unique=k&for=60 hello
POST /v1/queues/keyed/jobs?unique=k hello
GET /v1/jobs/ID
POST /v1/jobs/ID:wait?wait=1ms
POST /v1/queues/keyed/jobs:get?withtoken=true
DELETE /v1/jobs/ID:1
POST /v1/jobs:ack {"nack":[{"id":"ID","free":true}]}
POST /v1/jobs/ID:bury?reason=broken
POST /v1/jobs/ID:wait?wait=20s
POST /v1/queues/batch/jobs ["one",{"body":"AAE=","encoding":"base64"}]
PUT /v1/schedules/yearly?when=@yearly&queue=reports&priority=7&catchup=true run
PUT /v1/schedules/other?when=@yearly&queue=reports run
PUT /v1/schedules/wrong?when=never&queue=reports run
GET /v1/schedules
GET /v1/schedules?after=other&count=1
DELETE /v1/schedules/other
DELETE /v1/schedules/other
GET /v1/schedules/yearly
GET /v1/schedules:preview?when=@daily
POST /v1/schedules/yearly:run
PUT /v1/settings/api:* {"rate":{"count":50,"seconds":1},"fair":true}
GET /v1/settings
GET /v1/settings/api:*
POST /v1/queues/api:x/jobs?group=ann&keep=60 hello
GET /v1/queues/api:x/settings
GET /v1/queues/api:x/groups
GET /v1/queues/api:x/jobs:peek?cluster=true
GET /v1/jobs?queue=api:x&state=queued&text=ell&cluster=true
POST /v1/jobs/ID:bury?reason=broken&cluster=true
GET /v1/queues/api:x/reasons
POST /v1/jobs:kick {"ids":["ID"]}
POST /v1/jobs:run {"ids":["ID"]}
POST /v1/queues/api:x/jobs:get?withtries=true&wait=20s
GET /v1/workers
POST /v1/jobs:ack {"ack":[{"id":"ID","result":"12 pages"}]}
POST /v1/jobs/ID:wait
GET /v1/jobs/ID?cluster=true
POST /v1/jobs:delete {"ids":["ID"]}
DELETE /v1/settings/api:*
GET /v1/settings/api:*
PUT /v1/settings/steps {"maxcrashes":2}
POST /v1/queues/steps/jobs?keep=60&followup=true first
POST /v1/queues/steps/jobs:get?withkicks=true
POST /v1/jobs/ID:nack?newbody=true&ttl=95000&yield=true&reason=broken second
GET /v1/jobs?queue=steps&search=BROKEN
GET /v1/jobs?queue=steps&latest=true
DELETE /v1/jobs/ID?failed=broken
GET /v1/queues/steps/times
GET /v1/queues/steps/history
GET /v1/history
DELETE /v1/settings/steps
GET /v1/canstop
GET /v1/queues?sort=memoryBytes
GET /v1/queues/steps?local=true
POST /v1/queues/tasks/jobs?unique=k&replace=true&delay=600&maxdelay=6000 {"task":"resize"}
GET /v1/jobs?queue=tasks&state=delayed&soonest=true
POST /v1/jobs/ID:bury?reason=gone
GET /v1/queues/tasks/reasons?samecause=true
POST /v1/jobs:delete?unfinished=true {"ids":["ID"]}
POST /v1/queues/tasks/jobs {"task":"disqo.batch","args":{"total":2,"done":1,"dead":0,"unknown":0}}
GET /v1/jobs/ID?body=false
`

// routes records the status and the fields of each HTTP reply, and what OpenAPI says about the paths.
func routes(t *testing.T, p *servertest.Process, seen *facts) {
	base := "http://127.0.0.1:" + p.Dial(t).Info("server", "http_port")
	id := ""
	asked := map[string]int{}
	for line := range strings.SplitSeq(strings.TrimSpace(requests), "\n") {
		status, text := request(t, base, strings.ReplaceAll(line, "ID", id))
		asked[line]++
		if asked[line] > 1 {
			line += fmt.Sprintf(" (%d)", asked[line])
		}
		seen.note(fmt.Sprint(status), line, "status")
		var body any
		if json.Unmarshal([]byte(text), &body) != nil {
			continue
		}
		if job, ok := body.(map[string]any); ok && job["id"] != nil {
			id = job["id"].(string)
		}
		if line == "GET /v1/openapi.json" {
			described(seen, body.(map[string]any))
			continue
		}
		shape(seen, line, "", body)
	}
	var first map[string]any
	servertest.Until(t, "the first event has the queues; it can be one second old", 20*time.Second, func() bool {
		first = events(t, base)
		queues, _ := first["state"].(map[string]any)["queues"].([]any)
		return len(queues) > 0
	})
	shape(seen, "GET /v1/events state", "", first["state"])
	change := first["change"].(map[string]any) // its other fields depend on the moment
	shape(seen, "GET /v1/events change", "", map[string]any{"at": change["at"], "node": change["node"]})
}

// events returns the first event of each name, up to the first change.
func events(t *testing.T, base string) map[string]any {
	t.Helper()
	answer, err := http.Get(base + "/v1/events")
	require.NoError(t, err)
	defer func() { _ = answer.Body.Close() }()
	found := map[string]any{}
	name := ""
	for lines := bufio.NewReader(answer.Body); found["change"] == nil; {
		line, err := lines.ReadString('\n')
		require.NoError(t, err)
		if event, ok := strings.CutPrefix(line, "event: "); ok {
			name = strings.TrimSpace(event)
		}
		if data, ok := strings.CutPrefix(line, "data: "); ok {
			var body any
			require.NoError(t, json.Unmarshal([]byte(data), &body))
			found[name] = body
		}
	}
	return found
}

// full records whether /readyz still succeeds when the memory is full.
func full(t *testing.T, _ *servertest.Process, seen *facts) {
	p := servertest.Exec(t, "--appendonly", "no", "--http-port", "any", "--maxmemory", "1mb")
	c := p.Dial(t)
	body := strings.Repeat("x", 100_000)
	for i := 0; strings.HasPrefix(c.Do("ADDJOB", "mail", body, "0"), "+"); i++ {
		require.Less(t, i, 100)
	}
	status, _ := request(t, "http://127.0.0.1:"+c.Info("server", "http_port"), "GET /readyz")
	seen.note(fmt.Sprint(status), "GET /readyz when memory is full status")
}

// portZero records whether http-port 0 opens a port.
func portZero(t *testing.T, _ *servertest.Process, seen *facts) {
	info := servertest.Exec(t, "--appendonly", "no", "--http-port", "0").Dial(t).Do("INFO", "server")
	seen.note(fmt.Sprint(strings.Contains(info, "http_port:")), "http-port 0 opens a port")
}

func request(t *testing.T, base, line string) (status int, text string) {
	t.Helper()
	parts := strings.SplitN(line, " ", 3)
	body := strings.Join(parts[2:], "")
	r, err := http.NewRequestWithContext(t.Context(), parts[0], base+parts[1], strings.NewReader(body))
	require.NoError(t, err)
	switch {
	case strings.HasPrefix(body, "{"), strings.HasPrefix(body, "["):
		r.Header.Set("Content-Type", "application/json")
	case strings.Contains(body, "="):
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	res, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer func() { _ = res.Body.Close() }()
	all, err := io.ReadAll(res.Body)
	require.NoError(t, err)
	return res.StatusCode, string(all)
}

// shape records the fields of a reply and their types. If a value is null, any type is accepted. For errors it records
// the code.
func shape(seen *facts, line, path string, v any) {
	switch v := v.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(v)) {
			shape(seen, line, strings.TrimPrefix(path+"."+key, "."), v[key])
		}
	case []any:
		seen.note("list", line, path)
		if len(v) > 0 {
			shape(seen, line, path+"[]", v[0])
		}
	default:
		kind := map[string]string{"<nil>": "*", "float64": "number", "bool": "boolean"}[fmt.Sprintf("%T", v)]
		if kind == "" {
			kind = "text"
		}
		if path == "error.code" {
			kind = v.(string)
		}
		seen.note(kind, line, path)
	}
}

// described records the paths, parameters and statuses of the OpenAPI document.
func described(seen *facts, api map[string]any) {
	paths := api["paths"].(map[string]any)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		methods := paths[path].(map[string]any)
		for _, method := range slices.Sorted(maps.Keys(methods)) {
			operation := methods[method].(map[string]any)
			route := "OpenAPI " + strings.ToUpper(method) + " " + path
			params, _ := operation["parameters"].([]any)
			for _, p := range params {
				param := p.(map[string]any)
				seen.note(param["schema"].(map[string]any)["type"].(string), route, param["name"].(string))
			}
			for _, status := range slices.Sorted(maps.Keys(operation["responses"].(map[string]any))) {
				seen.note("yes", route, status)
			}
		}
	}
}

var sample = regexp.MustCompile(`^(disqo_\w+?)(?:_bucket|_sum|_count)?(?:\{(.*)\})? [^ ]+$`)

// metrics records the types and labels of the metrics.
func metrics(t *testing.T, p *servertest.Process, seen *facts) {
	c := p.Dial(t)
	c.Job("mail", "hello")
	_, text := request(t, "http://127.0.0.1:"+c.Info("server", "http_port"), "GET /metrics")
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if what, ok := strings.CutPrefix(line, "# TYPE disqo_"); ok {
			name, kind, _ := strings.Cut(what, " ")
			seen.note(kind, "metric", "disqo_"+name)
		}
		if m := sample.FindStringSubmatch(line); m != nil && m[2] != "" {
			for _, label := range regexp.MustCompile(`(\w+)="([^"]*)"`).FindAllStringSubmatch(m[2], -1) {
				switch {
				case slices.Contains([]string{"le", "version", "commit", "node", "goversion"}, label[1]):
					seen.note("yes", "metric", m[1], "label", label[1])
				case label[1] != "queue" || label[2] == "mail" || label[2] == "rest":
					seen.note("yes", "metric", m[1], "label", label[1], label[2])
				}
			}
		}
	}
}
