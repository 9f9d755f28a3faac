package httpapi

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/disqo/disqo/server/node/cron"
)

// schedules handles GET /v1/schedules.
func (g gateway) schedules(w http.ResponseWriter, r *http.Request) {
	count, err := countParameter(parameters(r), pageDefault, pageMax)
	var v any
	if err == nil {
		v, err = g.callOne(r, newCommand("SCHEDULES", "AFTER", exactParameters(r)["after"], "COUNT", strconv.Itoa(count)))
	}
	if err != nil {
		writeError(w, err)
		return
	}
	list, _ := v.([]any)
	out := make([]map[string]any, 0, len(list))
	for _, item := range list {
		out = append(out, scheduleObject(item, putBodyStart))
	}
	writeJSON(w, http.StatusOK, map[string]any{"schedules": out})
}

// scheduleObject converts a schedule of SCHEDULES to a JSON object. It has the queue, the timeout in milliseconds, the
// options, the unique key and the group of the job, and what put adds of its body.
func scheduleObject(item any, put func(map[string]any, []byte)) map[string]any {
	out, _ := pairsToObject(item)
	delete(out, "job")
	delete(out, "queueKey")
	pairs := item.([]any)
	job := pairs[13].([]any) // queue, body, timeout, options
	for len(job) < 3 {       // the node cannot read the schedule
		job = append(job, []byte{})
	}
	putName(out, "name", "nameKey", pairs[1].([]byte))
	putName(out, "queue", "queueKey", job[0].([]byte))
	put(out, job[1].([]byte))
	out["timeout"], _ = strconv.ParseInt(string(job[2].([]byte)), 10, 64) // 0 if the schedule cannot be read
	out["options"] = jsonValue(job[3:])
	for i := 3; i+1 < len(job); i++ { // all other values are numbers
		if name := strings.ToLower(string(job[i].([]byte))); slices.Contains(keyOptions, name) {
			i++
			putName(out, name, name+"Key", job[i].([]byte))
		}
	}
	return out
}

var errNoSchedule = &problem{http.StatusNotFound, "ERR", "there is no schedule with this name"}

// showSchedule handles GET /v1/schedules/{name}.
func (g gateway) showSchedule(w http.ResponseWriter, r *http.Request) {
	v, err := g.callOne(r, newCommand("SCHEDULES", "NAME", r.PathValue("name")))
	switch list, _ := v.([]any); {
	case err != nil:
		writeError(w, err)
	case len(list) == 0:
		writeError(w, errNoSchedule)
	default:
		writeJSON(w, http.StatusOK, scheduleObject(list[0], putBody))
	}
}

// runSchedule handles POST /v1/schedules/{name}:run.
func (g gateway) runSchedule(w http.ResponseWriter, r *http.Request) {
	name, _, ok := cutVerb(r.PathValue("name"), "run")
	if !ok {
		writeError(w, badRequest("say what to do with the schedule: :run; PUT sets it"))
		return
	}
	id, err := g.callOne(r, newCommand("RUNSCHEDULE", name))
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"id": id})
}

// How many times a preview has.
const (
	previewDefault = 5
	previewMax     = 100
)

// previewSchedule handles GET /v1/schedules:preview. It lists the times of a schedule that would be declared now.
func (gateway) previewSchedule(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	count, err := countParameter(p, previewDefault, previewMax)
	if err != nil {
		writeError(w, err)
		return
	}
	when, err := cron.Parse(p["when"])
	if err != nil {
		writeError(w, badRequest("%.100q is no time for a schedule: %v; try '0 3 * * *' for 3:00 each day, '@hourly', or '@every 90s'", p["when"], err))
		return
	}
	var times []int64
	for at := time.Now(); len(times) < count; {
		at = when.Next(at, at)
		if at.IsZero() {
			break
		}
		times = append(times, at.UnixMilli())
	}
	if len(times) == 0 {
		writeError(w, badRequest("%.100q never comes", p["when"]))
		return
	}
	answer := map[string]any{"times": times}
	if warning := when.Warning(); warning != "" {
		answer["warning"] = warning
	}
	writeJSON(w, http.StatusOK, answer)
}

// schedule handles PUT /v1/schedules/{name}. The request has the parameters of an ADDJOB, and the body of the job.
func (g gateway) schedule(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	p["queue"] = exactParameters(r)["queue"]
	raw, err := readBody(w, r, g.broker.MaxJob())
	var options [][]byte
	if err == nil {
		options, err = addjobOptions(exactParameters(r))
	}
	incomplete := p["when"] == "" || p["queue"] == ""
	if err == nil && incomplete {
		err = badRequest("say when, and where the jobs go: ?when=@daily&queue=reports")
	}
	catchUp := false
	if err == nil {
		catchUp, err = boolParameter(p, "catchup", false)
	}
	if err == nil {
		cmd := append(newCommand("SCHEDULE", r.PathValue("name"), p["when"], p["queue"]), raw)
		cmd = append(cmd, options...)
		if catchUp {
			cmd = append(cmd, []byte("CATCHUP"))
		} else if p["catchup"] != "" {
			cmd = append(cmd, []byte("NOCATCHUP"))
		}
		_, err = g.callOne(r, cmd)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// unschedule handles DELETE /v1/schedules/{name}.
func (g gateway) unschedule(w http.ResponseWriter, r *http.Request) {
	v, err := g.callOne(r, newCommand("UNSCHEDULE", r.PathValue("name")))
	if err == nil && v == int64(0) {
		err = errNoSchedule
	}
	if err != nil {
		writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
