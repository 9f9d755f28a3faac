package httpapi

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Version 0.2 ignored some parts of a request, and its programs still send them. They get a warning in the log. The same
// mistakes with newer parameters are errors: no program depends on them, and an ignored filter could purge a whole queue.

const addParams02 = "delay retry ttl maxlen priority maxtries backoff replicate sync unique for async timeout"

// params02 has the parameters that each route had in version 0.2.
var params02 = map[string][]string{
	"POST /v1/queues/{queue}/jobs":     strings.Fields(addParams02),
	"POST /v1/queues/{queue}/jobs:get": {"count", "wait", "withcounters", "withtoken", "held"},
	"GET /v1/jobs/{id...}":             {"body"},
	"POST /v1/jobs/{id...}":            {"delay", "free", "reason", "priority", "wait"},
	"GET /v1/queues":                   {"cursor", "count"},
	"POST /v1/queues/{queue}":          {"direction", "state", "count", "bcast"},
	"GET /v1/queues/{queue}/jobs:peek": {"count"},
	"GET /v1/queues/{queue}/jobs":      {"state", "cursor", "count"},
	"GET /v1/schedules":                {"after", "count"},
	"PUT /v1/schedules/{name}":         strings.Fields("when queue catchup " + addParams02),
}

// tolerate returns the request without the parameters that version 0.2 ignored: those of another verb, and all but the last
// value of one that is repeated.
func (g gateway) tolerate(route *route, r *http.Request) *http.Request {
	if r.URL.RawQuery == "" {
		return r
	}
	pairs := strings.Split(r.URL.RawQuery, "&")
	old := params02[r.Pattern]
	verb := route.verbOf(r.URL.Path)
	kept := make([]string, 0, len(pairs))
	last := map[string]string{}
	for _, pair := range slices.Backward(pairs) {
		name, value, ok := cutParameter(pair)
		switch later, repeats := last[name]; {
		case !ok || !slices.Contains(old, name):
			kept = append(kept, pair) // route.check judges it
		case !route.takes(name, verb):
			g.warnIgnored(r, "the parameter "+name+", which is not for :"+verb, "")
		case !repeats:
			kept = append(kept, pair)
			last[name] = value
		case later != value:
			g.warnIgnored(r, "all values of the parameter "+name+" but the last", "")
		}
	}
	g.warnOfNewMeanings(r, verb, last)
	if len(kept) < len(pairs) {
		r = r.Clone(r.Context())
		r.URL.RawQuery = strings.Join(kept, "&")
	}
	return r
}

// cutParameter decodes one name=value of a query. ok is false if it is malformed.
func cutParameter(pair string) (name, value string, ok bool) {
	name, value, _ = strings.Cut(pair, "=")
	name, errName := url.QueryUnescape(name)
	value, errValue := url.QueryUnescape(value)
	return parameterName(name), value, errName == nil && errValue == nil
}

// takes reports whether a verb of the route has a parameter.
func (r *route) takes(name, verb string) bool {
	return slices.ContainsFunc(r.params, func(p param) bool { return p.name == name && p.belongsTo(verb) })
}

// warnOfNewMeanings logs the parameters that version 0.2 read differently.
func (g gateway) warnOfNewMeanings(r *http.Request, verb string, exact map[string]string) {
	warn := func(now string) {
		g.hourly(r.Pattern+now).Warn("a request means something else than in version 0.2; check the program that sent it",
			"request", r.Pattern, "now", now, "client", r.RemoteAddr)
	}
	for _, name := range [...]string{"unique", "queue"} {
		if value := exact[name]; value != strings.TrimSpace(value) {
			warn("spaces around the parameter " + name + " are part of its value")
		}
	}
	if verb == "kick" {
		if everywhere, _ := boolParameter(trimmed(exact), "bcast", false); everywhere {
			warn(":kick with bcast retries the dead jobs of all nodes; write cluster=true if that is meant")
		}
	}
}

// warnIgnored logs that a part of a request has no effect. Only name may come from the client.
func (g gateway) warnIgnored(r *http.Request, what, name string) {
	g.hourly(r.Pattern+what).Warn("a part of a request is ignored; correct the program that sent it", "request", r.Pattern,
		"ignored", strings.TrimSpace(what+" "+name[:min(len(name), 100)]), "client", r.RemoteAddr)
}
