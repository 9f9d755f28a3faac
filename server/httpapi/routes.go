package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// route is a path under /v1. It also has its OpenAPI description, so that the two cannot differ.
type route struct {
	method, path string
	summary      string
	params       []param
	verbs        []string // allowed after the last part of the path and a colon
	contentType  string   // of the request body; "" = there is none
	statuses     []int
	handle       func(g gateway, w http.ResponseWriter, r *http.Request)
}

// param is a query parameter.
type param struct {
	name, kind, description string
	verbs                   []string // only these verbs accept it; nil: all
}

var (
	cursorParam = param{"cursor", "string", "where to go on: that of the page before; 0 begins", nil}
	countParam  = param{"count", "integer", "how many, up to 1000", nil}
	bcastParam  = param{"bcast", "boolean", "tell the other nodes to do the same", []string{"pause", "resume", "purge"}}
)

// addParams are the options of ADDJOB.
var addParams = []param{
	{"delay", "integer", "seconds until it is queued", nil}, {"retry", "integer", "seconds that a consumer has; 0: deliver at most once", nil}, {"ttl", "integer", "seconds that it lives", nil},
	{"maxlen", "integer", "refuse if so many are queued", nil}, {"priority", "integer", "0 is the most urgent, 1024 the default", nil}, {"maxtries", "integer", "failed deliveries after which it is dead", nil},
	{"backoff", "string", "first and longest wait after a failure, seconds: 1,3600", nil}, {"replicate", "integer", "nodes that hold it", nil}, {"sync", "integer", "of them before this is answered", nil},
	{"unique", "string", "a key: if the queue has a job with it, return the id of that one", nil}, {"for", "integer", "seconds that the key stays taken, even if the job is done", nil},
	{"async", "boolean", "do not wait for copies", nil}, {"timeout", "string", "most that this waits for copies: 5s", nil},
}

// routes has all paths that OpenAPI describes.
var routes = []route{
	{http.MethodPost, "/v1/queues/{queue}/jobs", "Add a job: the body is that of the request. With Content-Type application/json and an array, add a batch: texts, or objects with body and encoding.",
		addParams, nil, "application/octet-stream", []int{201, 400, 409, 413, 415, 503}, gateway.add},
	{http.MethodPost, "/v1/queues/{queue}/jobs:get", "Get jobs. They are delivered: acknowledge them, or they come again.",
		[]param{{"count", "integer", "how many at most; 1 by default", nil}, {"wait", "string", "most that this waits for one: 20s, up to 5m", nil}, {"withcounters", "boolean", "with nacks and additionalDeliveries", nil},
			{"withtoken", "boolean", "with a token that says which delivery this is", nil}, {"withtries", "boolean", "with the number of failed deliveries", nil},
			{"held", "boolean", "keep the answer open; the jobs return when the client closes it", nil}},
		nil, "", []int{200, 204, 400, 503}, gateway.get},
	{http.MethodPost, "/v1/jobs:ack", "Acknowledge jobs, and give back others.", nil, nil, jsonType, []int{200, 400, 413, 415, 503}, gateway.ack},
	{http.MethodGet, "/v1/jobs/{id...}", "All about a job.", []param{{"body", "boolean", "false leaves out its body", nil}}, nil, "", []int{200, 400, 404}, gateway.show},
	{http.MethodDelete, "/v1/jobs/{id...}", "A job is done, on all nodes.", nil, nil, "", []int{204, 400, 404, 503}, gateway.remove},
	{http.MethodPost, "/v1/jobs/{id...}", "wait: how does it end; nack: give it back; working: it takes longer; bury: it is dead; kick: it is not; promote: another priority.",
		[]param{{"delay", "integer", "seconds until it is queued", []string{"nack"}}, {"free", "boolean", "this is no failure", []string{"nack"}}, {"reason", "string", "why", []string{"nack", "bury"}}, {"priority", "integer", "the new one", []string{"promote"}},
			{"wait", "string", "most that this waits: 20s, up to 5m", []string{"wait"}}},
		[]string{"wait", "nack", "working", "bury", "kick", "promote"}, "", []int{200, 204, 400, 404, 409, 503}, gateway.jobVerb},
	{http.MethodGet, "/v1/queues", "The queues of this node. The field cluster has the totals of all nodes.", []param{cursorParam, countParam}, nil, "", []int{200, 400}, gateway.queues},
	{http.MethodGet, "/v1/queues/{queue}", "All about a queue at this node. The field cluster has the totals of all nodes.", nil, nil, "", []int{200, 404}, gateway.queue},
	{http.MethodPost, "/v1/queues/{queue}", "pause, resume, purge, or kick its dead jobs.",
		[]param{{"direction", "string", "in, out or all, the default", []string{"pause"}}, {"state", "string", "queued, active, delayed, wait-repl or dead", []string{"purge"}}, {"count", "integer", "how many", []string{"kick"}}, bcastParam},
		[]string{"pause", "resume", "purge", "kick"}, "", []int{200, 400, 503}, gateway.queueVerb},
	{http.MethodGet, "/v1/queues/{queue}/jobs:peek", "The next jobs of a queue, which stay there: the first 4096 bytes of their bodies.",
		[]param{{"count", "integer", "how many, up to 1000; below 0: from the end", nil}}, nil, "", []int{200, 400}, gateway.peek},
	{http.MethodGet, "/v1/queues/{queue}/jobs", "Jobs of a queue: the first 4096 bytes of their bodies.", []param{{"state", "string", "queued, active, acked, wait-repl or dead", nil}, cursorParam, countParam},
		nil, "", []int{200, 400}, gateway.jobs},
	{http.MethodGet, "/v1/schedules", "The schedules of the cluster, by name.", []param{{"after", "string", "the last name of the page before", nil}, countParam}, nil, "", []int{200}, gateway.schedules},
	{http.MethodPut, "/v1/schedules/{name}", "Add a job at certain times. The body is that of the job.",
		append([]param{{"when", "string", "a cron expression, @daily and the like, or @every with a duration", nil}, {"queue", "string", "where the jobs go", nil},
			{"catchup", "boolean", "make up for one run if no node was up", nil}}, addParams...), nil, "application/octet-stream", []int{204, 400, 413, 503}, gateway.schedule},
	{http.MethodDelete, "/v1/schedules/{name}", "Delete a schedule.", nil, nil, "", []int{204, 404, 503}, gateway.unschedule},
	{http.MethodGet, "/v1/nodes", "The nodes of the cluster, as this one sees them. The field leader has the id of the one that serves lists.", nil, nil, "", []int{200}, gateway.nodes},
	{http.MethodGet, "/v1/clients", "Who is connected to the RESP port.", nil, nil, "", []int{200}, gateway.clients},
	{http.MethodGet, "/v1/slowlog", "The commands that took longer than slowlog-log-slower-than, the latest first.", nil, nil, "", []int{200}, gateway.slowlog},
	{http.MethodGet, "/v1/aof", "The append-only file.", nil, nil, "", []int{200}, gateway.aof},
	{http.MethodGet, "/v1/config", "The configuration, without passwords.", nil, nil, "", []int{200}, gateway.config},
	{http.MethodGet, "/v1/events", "Server-sent events: one named state with all that the dashboard shows, then each second one named change.", nil, nil, "", []int{200, 503}, gateway.events},
}

// check returns an error if the query is invalid or has an unknown parameter.
func (r *route) check(query string) error {
	q, err := url.ParseQuery(query)
	if err != nil {
		return badRequest("a query that cannot be read: %v", err)
	}
	for name := range q {
		if !slices.ContainsFunc(r.params, func(p param) bool { return strings.EqualFold(p.name, strings.TrimSpace(name)) }) {
			known := make([]string, len(r.params))
			for i, p := range r.params {
				known[i] = p.name
			}
			return badRequest("there is no parameter %q; known are: %s", name, strings.Join(known, ", "))
		}
	}
	return nil
}

// cutVerb splits "name:verb". ok is false if there is no verb, or another one.
func cutVerb(name string, verbs ...string) (what, verb string, ok bool) {
	i := strings.LastIndexByte(name, ':')
	if i < 0 || !slices.Contains(verbs, name[i+1:]) {
		return name, "", false
	}
	return name[:i], name[i+1:], true
}

// parameters returns the query parameters. Names are in lower case. Spaces around names and values are removed, because
// people paste them by mistake.
func parameters(r *http.Request) map[string]string {
	m := map[string]string{}
	for name, values := range r.URL.Query() {
		m[strings.ToLower(strings.TrimSpace(name))] = strings.TrimSpace(values[len(values)-1])
	}
	return m
}

// boolParameter returns a parameter that is true or false, or def if it is not set.
func boolParameter(p map[string]string, name string, def bool) (bool, error) {
	value, given := p[name]
	if !given {
		return def, nil
	}
	on, err := strconv.ParseBool(value)
	if err != nil {
		return false, badRequest("%s is true or false", name)
	}
	return on, nil
}

// pageParameters returns the parameters cursor and count.
func pageParameters(p map[string]string) (cursor, count string, err error) {
	cursor, count = p["cursor"], p["count"]
	if cursor == "" {
		cursor = "0"
	}
	if count == "" {
		return cursor, strconv.Itoa(pageDefault), nil
	}
	if n, err := strconv.Atoi(count); err != nil || n < 1 || n > pageMax {
		return "", "", badRequest("count is 1 to %d", pageMax)
	}
	return cursor, count, nil
}
