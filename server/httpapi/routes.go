package httpapi

import (
	"net/http"
	"slices"
)

// route is a path under /v1. It also has its OpenAPI description, so that the two cannot differ.
type route struct {
	method, path string
	operations   []operation // one, or one for each verb
	params       []param
	takesJSON    bool  // the request's body is always JSON
	statuses     []int // besides commonStatuses
	handle       func(g gateway, w http.ResponseWriter, r *http.Request)
}

// operation is what a client can do with a route. request, answer and failure name components in openapi_components.json.
type operation struct {
	verb    string // follows the last part of the path and a colon; "" if the route has no verbs
	id      string // generated clients name their methods after it, so it must not change
	request string // the request body; "" if there is none
	answer  string // the schema of a success; "" if that has no body
	failure string // the schema of an error; "" for the usual one
	summary string
}

// verbOf returns the verb at the end of a path, or "" if it has none of the route's.
func (r *route) verbOf(path string) string {
	for i := range r.operations {
		if _, verb, ok := cutVerb(path, r.operations[i].verb); ok {
			return verb
		}
	}
	return ""
}

// param is a query parameter.
type param struct {
	name, kind, description string
	verbs                   []string // only these verbs accept it; nil: all
}

var (
	cursorParam = param{"cursor", "string", "where to go on: that of the page before; 0 begins", nil}
	countParam  = param{"count", "integer", "how many, up to 1000", nil}
	bcastParam  = param{"bcast", "boolean", "the same as cluster", nil}

	clusterParam = param{"cluster", "boolean", "ask all nodes; the field incomplete lists those that did not answer", nil}
	localParam   = param{"local", "boolean", "only this node, even with command-scope cluster", nil}
)

// belongsTo reports whether a verb takes the parameter. verb is "" if the path has none.
func (p *param) belongsTo(verb string) bool {
	return verb == "" || p.verbs == nil || slices.Contains(p.verbs, verb)
}

const (
	similarText   = "with reason: numbers and IDs in it may differ"
	sameCauseText = "with reason: numbers, IDs and mail addresses in it may differ, but not status codes"
)

// searchParams select a page of jobs.
var searchParams = []param{
	{"state", "string", "queued, active, delayed, retrying or scheduled (the delayed jobs that have or have not failed), dead, finished, acked or wait-repl; several with commas", nil},
	{"search", "string", "the decoded body, the reason, worker, group or result contains this text, in any case; or it is the number of the job in a tube", nil},
	{"latest", "boolean", "first the jobs that last ended, died, failed or were added; not with search, text or match", nil},
	{"soonest", "boolean", "only delayed jobs, first those that are due first; not with latest, search, text or match", nil},
	{"text", "string", "the body contains this text, in this case", nil}, {"match", "string", "the whole body matches this glob pattern", nil},
	{"unique", "string", "the job has this key", nil}, {"reason", "string", "the job has this reason, or its reason has this first line; empty: it has none", nil},
	{"similar", "boolean", similarText, nil}, {"samecause", "boolean", sameCauseText, nil},
	cursorParam, countParam, clusterParam, localParam,
}

// addParams are the options of ADDJOB that schedules have too.
var addParams = []param{
	{"delay", "integer", "seconds until it is queued", nil}, {"retry", "integer", "seconds that a consumer has; 0: deliver at most once", nil}, {"ttl", "integer", "seconds that it lives", nil},
	{"maxlen", "integer", "refuse if so many are queued", nil}, {"priority", "integer", "0 is the most urgent, 1024 the default", nil}, {"maxtries", "integer", "failed deliveries after which it is dead", nil},
	{"backoff", "string", "first and longest wait after a failure, seconds: 1,3600", nil}, {"replicate", "integer", "nodes that hold it", nil}, {"sync", "integer", "of them before this is answered", nil},
	{"unique", "string", "a key: if the queue has a job with it, return the id of that one", nil}, {"for", "integer", "seconds that the key stays taken, even if the job is done", nil},
	{"keep", "integer", "seconds that it stays after it has finished, with its outcome and result", nil},
	{"group", "string", "a key: the settings of the queue can limit or order the jobs of each group", nil},
	{"async", "boolean", "do not wait for copies", nil}, {"timeout", "string", "most that this waits for copies: 5s", nil},
}

// routes has all paths that OpenAPI describes.
var routes = []route{
	{http.MethodPost, "/v1/queues/{queue}/jobs", []operation{{id: "addJob", request: "bodyOrBatch", answer: "addResult", failure: "addError", summary: "Add a job: the body is that of the request. With Content-Type application/json and an array, add a batch."}},
		append([]param{{"followup", "boolean", "it continues accepted work: quotas count it, but do not refuse it if the user may get jobs", nil},
			{"replace", "boolean", "with unique: add the job in place of the one that has the key", nil},
			{"maxdelay", "integer", "with replace: seconds for which replacements can postpone the job at most", nil}}, addParams...),
		false, []int{201, 409, 413, 415}, gateway.add},
	{http.MethodPost, "/v1/queues/{queue}/jobs:get", []operation{{id: "fetchJobs", answer: "deliveredJobs", summary: "Get jobs. They are delivered: acknowledge them, or they come again."}},
		[]param{{"count", "integer", "how many at most; 1 by default", nil}, {"wait", "string", "most that this waits for one: 20s, up to 5m", nil}, {"withcounters", "boolean", "with nacks and additionalDeliveries", nil},
			{"withtoken", "boolean", "with a token that says which delivery this is", nil}, {"withtries", "boolean", "with the number of failed deliveries", nil},
			{"withkicks", "boolean", "with how often the job was put back after it had died", nil},
			{"held", "boolean", "keep the answer open; the jobs return when the client closes it", nil},
			{"local", "boolean", "without wait: only jobs that are at this node, even with command-scope cluster", nil}},
		false, []int{200, 204, 409}, gateway.get},
	{http.MethodPost, "/v1/jobs:ack", []operation{{id: "ackJobs", request: "acks", answer: "ackCounts", summary: "Acknowledge jobs, and give back others."}},
		nil, true, []int{200, 409, 413, 415}, gateway.ack},
	{http.MethodPost, "/v1/jobs:kick", []operation{{id: "kickJobs", request: "jobIds", answer: "bulkCount", summary: "Queue dead jobs again, at whatever nodes hold them."}},
		nil, true, []int{200, 409, 413, 415}, gateway.kickJobs},
	{http.MethodPost, "/v1/jobs:run", []operation{{id: "runJobs", request: "jobIds", answer: "bulkCount", summary: "Queue delayed jobs now, at whatever nodes hold them."}},
		nil, true, []int{200, 413, 415}, gateway.runJobs},
	{http.MethodPost, "/v1/jobs:delete", []operation{{id: "deleteJobs", request: "jobIds", answer: "bulkCount", summary: "Delete jobs, at whatever nodes hold them."}},
		[]param{{"unfinished", "boolean", "spare the jobs that have finished, and their results", nil}, localParam}, true, []int{200, 413, 415}, gateway.deleteJobs},
	{http.MethodGet, "/v1/jobs", []operation{{id: "searchJobs", answer: "jobPage", summary: "Search the jobs of all queues."}},
		append([]param{{"queue", "string", "only those of this queue", nil}}, searchParams...), false, []int{200, 409}, gateway.jobs},
	{http.MethodGet, "/v1/jobs/{id...}", []operation{{id: "getJob", answer: "job", summary: "All about a job, by its id or its number in a tube."}},
		[]param{{"body", "boolean", "false leaves out its body", nil}, clusterParam, localParam}, false, []int{200, 404}, gateway.show},
	{http.MethodDelete, "/v1/jobs/{id...}", []operation{{id: "ackJob", summary: "A job is done, on all nodes."}},
		[]param{{"failed", "string", "it has failed for good, for this reason", nil}}, false, []int{204, 404}, gateway.remove},
	{http.MethodPost, "/v1/jobs/{id...}", []operation{
		{verb: "wait", id: "waitForJob", answer: "outcome", summary: "Wait for the outcome of a job."},
		{verb: "nack", id: "nackJob", request: "newBody", answer: "changeCount", summary: "Give a job back."},
		{verb: "working", id: "renewLease", request: "newBody", answer: "lease", summary: "A job takes longer."},
		{verb: "bury", id: "buryJob", answer: "changeCount", summary: "Make a job dead."},
		{verb: "kick", id: "kickJob", answer: "changeCount", summary: "Queue a dead job again."},
		{verb: "promote", id: "promoteJob", answer: "changeCount", summary: "Give a job another priority."},
	},
		[]param{{"delay", "integer", "seconds until it is queued", []string{"nack"}}, {"free", "boolean", "this is no failure", []string{"nack"}}, {"group", "boolean", "its whole group rests for the time of delay", []string{"nack"}},
			{"ttl", "integer", "it lives at least so many seconds from now", []string{"nack"}}, {"newbody", "boolean", "the body of the request replaces that of the job; to renew a lease with it, the id needs its token", []string{"nack", "working"}},
			{"yield", "boolean", "it goes behind the jobs that wait, and blocks no ordered group", []string{"nack"}},
			{"reason", "string", "why: the error, then the lines of its trace; cut after 8 KiB", []string{"nack", "bury"}}, {"priority", "integer", "the new one", []string{"promote"}},
			{"progress", "string", "how far the worker is, in up to 512 bytes; the id needs its token", []string{"working"}},
			{"wait", "string", "most that this waits: 20s, up to 5m", []string{"wait"}}, {"cluster", "boolean", clusterParam.description, []string{"bury", "kick", "promote"}}},
		false, []int{200, 204, 404, 409, 413}, gateway.jobVerb},
	{http.MethodGet, "/v1/queues", []operation{{id: "listQueues", answer: "queuePage", summary: "The queues of this node, or of the cluster."}},
		[]param{cursorParam, countParam, sortParam, clusterParam, localParam}, false, []int{200}, gateway.queues},
	{http.MethodGet, "/v1/queues/{queue}", []operation{{id: "getQueue", answer: "queue", summary: "All about a queue at this node, or with command-scope cluster at all nodes."}},
		[]param{clusterParam, localParam}, false, []int{200, 404}, gateway.queue},
	{http.MethodPost, "/v1/queues/{queue}", []operation{
		{verb: "pause", id: "pauseQueue", answer: "pauseState", summary: "Pause a queue."},
		{verb: "resume", id: "resumeQueue", answer: "pauseState", summary: "End the pause of a queue."},
		{verb: "purge", id: "purgeQueue", answer: "changeCount", summary: "Delete the jobs of a queue."},
		{verb: "kick", id: "kickQueue", answer: "changeCount", summary: "Queue the dead jobs of a queue again."},
	},
		[]param{{"direction", "string", "in, out or all, the default", []string{"pause"}}, {"state", "string", "queued, active, delayed, wait-repl or dead", []string{"purge"}}, {"count", "integer", "how many", []string{"kick"}},
			{"similar", "boolean", similarText, []string{"kick"}}, {"samecause", "boolean", sameCauseText, []string{"kick"}},
			{"reason", "string", "only the jobs with this reason, or this first line of it; empty: with none", []string{"kick"}}, {"cluster", "boolean", "on all nodes", nil}, bcastParam, localParam},
		false, []int{200}, gateway.queueVerb},
	{http.MethodGet, "/v1/queues/{queue}/jobs:peek", []operation{{id: "peekJobs", answer: "peekedJobs", summary: "The next jobs of a queue, which stay there."}},
		[]param{{"count", "integer", "how many, up to 1000; below 0: from the end", nil}, clusterParam, localParam}, false, []int{200}, gateway.peek},
	{http.MethodGet, "/v1/queues/{queue}/jobs", []operation{{id: "searchQueueJobs", answer: "jobPage", summary: "Search the jobs of a queue."}},
		searchParams, false, []int{200, 409}, gateway.jobs},
	{http.MethodGet, "/v1/queues/{queue}/times", []operation{{id: "getQueueTimes", answer: "queueTimes", summary: "How long recent jobs have waited and run."}},
		[]param{clusterParam, localParam}, false, []int{200}, gateway.times},
	{http.MethodGet, "/v1/queues/{queue}/history", []operation{{id: "getQueueHistory", answer: "history", summary: "A queue over 24 hours. The lists are empty unless it is among the 500 queues that need attention most."}},
		nil, false, []int{200}, gateway.history},
	{http.MethodGet, "/v1/history", []operation{{id: "getHistory", answer: "history", summary: "All permitted queues together over 24 hours."}},
		nil, false, []int{200}, gateway.history},
	{http.MethodGet, "/v1/queues/{queue}/reasons", []operation{{id: "listReasons", answer: "reasonPage", summary: "The dead jobs of a queue, counted by the first line of their reason."}},
		[]param{cursorParam, {"count", "integer", "the COUNT of each step of the scan, up to 1000, the default", nil}, clusterParam, localParam,
			{"similar", "boolean", "group reasons that differ only in numbers or IDs: reason has # for these, example is one of them, and varies says whether the page has others", nil},
			{"samecause", "boolean", "like similar, but mail addresses may differ too, and status codes may not", nil}},
		false, []int{200}, gateway.reasons},
	{http.MethodGet, "/v1/queues/{queue}/groups", []operation{{id: "listGroups", answer: "groupPage", summary: "The groups of a queue that have jobs, by key."}},
		[]param{{"after", "string", "the last group of the page before", nil}, countParam}, false, []int{200}, gateway.groups},
	{http.MethodGet, "/v1/queues/{queue}/settings", []operation{{id: "getQueueSettings", answer: "queueSettings", summary: "The settings that apply to a queue."}},
		nil, false, []int{200}, gateway.queueSettings},
	{http.MethodGet, "/v1/settings", []operation{{id: "listSettings", answer: "settingsPage", summary: "The settings of queues, by pattern."}},
		[]param{{"after", "string", "the last pattern of the page before", nil}, countParam}, false, []int{200}, gateway.settings},
	{http.MethodGet, settingsPath + "{pattern}", []operation{{id: "getSettings", answer: "settings", summary: "The settings of exactly this name or glob."}},
		nil, false, []int{200, 404}, gateway.showSettings},
	{http.MethodPut, settingsPath + "{pattern}", []operation{{id: "setSettings", request: "newOptions", summary: "Replace all settings of a name or glob, at all nodes."}},
		nil, true, []int{204, 409, 413, 415}, gateway.setSettings},
	{http.MethodDelete, settingsPath + "{pattern}", []operation{{id: "deleteSettings", summary: "Remove the settings of a name or glob, at all nodes."}},
		nil, false, []int{204, 404}, gateway.unsetSettings},
	{http.MethodGet, "/v1/workers", []operation{{id: "listWorkers", answer: "workerList", summary: "The connections that ask for jobs."}},
		[]param{{"queue", "string", "only those of this queue", nil}, clusterParam, localParam}, false, []int{200}, gateway.workers},
	{http.MethodGet, "/v1/schedules", []operation{{id: "listSchedules", answer: "scheduleList", summary: "The schedules of the cluster, by name."}},
		[]param{{"after", "string", "the last name of the page before", nil}, countParam}, false, []int{200}, gateway.schedules},
	{http.MethodGet, "/v1/schedules:preview", []operation{{id: "previewSchedule", answer: "schedulePreview", summary: "The next times of a schedule that would be declared now."}},
		[]param{{"when", "string", "as for PUT", nil}, {"count", "integer", "how many, up to 100; 5 by default", nil}}, false, []int{200}, gateway.previewSchedule},
	{http.MethodGet, "/v1/schedules/{name}", []operation{{id: "getSchedule", answer: "schedule", summary: "A schedule, with the whole body of its job."}},
		nil, false, []int{200, 404}, gateway.showSchedule},
	{http.MethodPost, "/v1/schedules/{name}", []operation{{verb: "run", id: "runSchedule", answer: "addedJob", summary: "Add the job of a schedule now. This does not count as a run."}},
		nil, false, []int{200, 404, 409}, gateway.runSchedule},
	{http.MethodPut, "/v1/schedules/{name}", []operation{{id: "setSchedule", request: "scheduledBody", summary: "Add a job at certain times."}},
		append([]param{{"when", "string", "a cron expression, @daily and the like, or @every with a duration", nil}, {"queue", "string", "where the jobs go", nil},
			{"catchup", "boolean", "whether one job makes up for missed runs; by default it does unless the next run is nearer", nil}}, addParams...),
		false, []int{204, 409, 413}, gateway.schedule},
	{http.MethodDelete, "/v1/schedules/{name}", []operation{{id: "deleteSchedule", summary: "Delete a schedule."}},
		nil, false, []int{204, 404}, gateway.unschedule},
	{http.MethodGet, "/v1/nodes", []operation{{id: "listNodes", answer: "nodeList", summary: "The nodes of the cluster, as this one sees them."}},
		nil, false, []int{200}, gateway.nodes},
	{http.MethodGet, "/v1/canstop", []operation{{id: "checkStop", answer: "stopCheck", summary: "Whether any one node of the cluster may be stopped now. If not, the error NOTSAFE has the reasons."}},
		nil, false, []int{200}, gateway.canStop},
	{http.MethodGet, "/v1/clients", []operation{{id: "listClients", answer: "connectionList", summary: "Who is connected to the RESP port."}},
		nil, false, []int{200}, gateway.clients},
	{http.MethodGet, "/v1/slowlog", []operation{{id: "getSlowlog", answer: "slowlog", summary: "The commands that took longer than slowlog-log-slower-than."}},
		nil, false, []int{200}, gateway.slowlog},
	{http.MethodGet, "/v1/aof", []operation{{id: "getAof", answer: "aof", summary: "The append-only file."}},
		nil, false, []int{200}, gateway.aof},
	{http.MethodGet, "/v1/config", []operation{{id: "getConfig", answer: "config", summary: "The configuration, without passwords."}},
		nil, false, []int{200}, gateway.config},
	{http.MethodGet, "/v1/events", []operation{{id: "streamEvents", answer: eventSchema, summary: "Server-sent events: one named state with all that the dashboard shows, then each second one named change. A limited user gets only the permitted queues."}},
		nil, false, []int{200}, gateway.events},
}
