package httpapi

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	errNoJob         Fault = "NOJOB this node does not know the job"
	errNoJobAnywhere Fault = "NOJOB no node knows the job; only a job with KEEP stays after it has finished"
	errOutOfReach    Fault = "TRYAGAIN no node that answers knows the job, and some node does not answer; CLUSTER NODES shows which"
)

// show handles GET /v1/jobs/{id}.
func (g gateway) show(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	withBody, err := boolParameter(p, "body", true)
	var fields []any
	var silent silentNodes
	if err == nil {
		fields, silent, err = g.find(r, r.PathValue("id"), p)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	job, body, result := jobObject(fields)
	putResult(job, result)
	putTask(job, body, result)
	if withBody {
		putBody(job, body)
	}
	writeJSON(w, http.StatusOK, silent.mark(job))
}

// find returns the names and values of SHOW FULL, from this node or from the cluster, as the parameters say.
func (g gateway) find(r *http.Request, id string, p map[string]string) (fields []any, silent silentNodes, err error) {
	nodes, err := reachOf(p)
	var v any
	if err == nil {
		v, err = g.callOne(r, g.option(nodes).addTo(newCommand("SHOW", id, "FULL")))
	}
	fields, _ = silent.cutFields(v).([]any)
	switch {
	case err != nil, fields != nil:
	case nodes == allNodes, g.isUnified(nodes):
		err = errNoJobAnywhere
	default:
		err = errNoJob
	}
	return fields, silent, err
}

// isOutOfReach reports whether only nodes that do not answer can have a job, so that 404 may be false. id may have a token.
func (g gateway) isOutOfReach(r *http.Request, id string) bool {
	id, _, _ = strings.Cut(id, ":")
	if !g.broker.MayMissJobs(id) {
		return false
	}
	_, err := g.callOne(r, newCommand("SHOW", id, "CLUSTER"))
	return new(silentNodes).addFrom(err)
}

func (g gateway) remove(w http.ResponseWriter, r *http.Request) {
	cmd := newCommand("ACKJOB", r.PathValue("id"))
	if reason, given := parameters(r)["failed"]; given {
		cmd = append(cmd, newCommand("FAILED", reason)...)
	}
	v, err := g.callOne(r, cmd)
	if err == nil && v == int64(0) {
		err = Fault("NOJOB this node does not know the job, or it is done, or it was delivered again")
		if g.isOutOfReach(r, r.PathValue("id")) {
			err = errOutOfReach
		}
	}
	if err != nil {
		writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

func (g gateway) jobVerb(w http.ResponseWriter, r *http.Request) {
	id, verb, ok := cutVerb(r.PathValue("id"), "wait", "nack", "working", "bury", "kick", "promote")
	if !ok {
		writeError(w, badRequest("say what to do with the job: :wait, :nack, :working, :bury, :kick or :promote"))
		return
	}
	p := parameters(r)
	if verb == "wait" {
		g.waitForEnd(w, r, id, p["wait"])
		return
	}
	cmd, err := jobCommand(verb, id, p)
	if text, given := exactParameters(r)["progress"]; given {
		cmd = append(cmd, newCommand("PROGRESS", text)...)
	}
	if err == nil {
		cmd, err = g.withNewBody(w, r, cmd, p)
	}
	var n int64
	var silent silentNodes
	if err == nil {
		n, err = g.change(r, cmd, &silent)
	}
	if err == nil && n == 0 && len(silent) == 0 { // the job is in the wrong state, or unknown
		id, _, _ = strings.Cut(id, ":") // without a token
		_, _, err = g.find(r, id, p)
		if err == errNoJob && g.isOutOfReach(r, id) {
			err = errOutOfReach
		}
	}
	switch {
	case err != nil:
		writeError(w, err)
	case verb == "working":
		writeJSON(w, http.StatusOK, map[string]any{"retry": n})
	default:
		writeJSON(w, http.StatusOK, silent.mark(map[string]any{"changed": n}))
	}
}

// jobCommand returns the command for a verb. The route has checked that the parameters belong to it.
func jobCommand(verb, id string, p map[string]string) ([][]byte, error) {
	name := strings.ToUpper(verb)
	if verb == "kick" {
		name = "KICKJOB"
	}
	cmd := newCommand(name, id)
	for _, option := range [...]string{"delay", "reason", "priority", "ttl"} {
		if value, given := p[option]; given {
			cmd = append(cmd, newCommand(option, value)...)
		}
	}
	for _, flag := range [...]string{"free", "yield", "group"} {
		on, err := boolParameter(p, flag, false)
		if err != nil {
			return nil, err
		}
		if on {
			cmd = append(cmd, []byte(flag))
		}
	}
	return withCluster(cmd, p)
}

// withNewBody adds the body of the request to a NACK or WORKING, if the parameter newbody says so.
func (g gateway) withNewBody(w http.ResponseWriter, r *http.Request, cmd [][]byte, p map[string]string) ([][]byte, error) {
	if on, err := boolParameter(p, "newbody", false); err != nil || !on {
		return cmd, err
	}
	raw, err := readBody(w, r, g.broker.MaxJob())
	return append(cmd, []byte("BODY"), raw), err
}

// waitForEnd answers how a job ends, or with 204 if it has not ended in time.
func (g gateway) waitForEnd(w http.ResponseWriter, r *http.Request, id, limit string) {
	wait := time.Duration(0)
	var err error
	if limit != "" {
		wait, err = parseDuration(limit, waitMax)
	}
	var v any
	if err == nil {
		extendDeadlines(w, wait)
		v, err = g.callOne(r, newCommand("WAITJOB", id, strconv.FormatInt(max(1, wait.Milliseconds()), 10), "WITHRESULT"))
	}
	switch end, _ := v.([]any); {
	case err != nil:
		writeError(w, err)
	case len(end) < 2:
		w.WriteHeader(http.StatusNoContent)
	default:
		answer := map[string]any{"outcome": jsonValue(end[0])}
		if text, _ := end[1].([]byte); answer["outcome"] != "dead" {
			putResult(answer, text)
		} else if len(text) > 0 {
			answer["reason"] = jsonValue(text)
		}
		writeJSON(w, http.StatusOK, answer)
	}
}
