package httpapi

import "net/http"

// schedules handles GET /v1/schedules.
func (g gateway) schedules(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	_, count, err := pageParameters(p)
	var v any
	if err == nil {
		v, err = g.callOne(r, newCommand("SCHEDULES", "AFTER", r.URL.Query().Get("after"), "COUNT", count)) // names may end with spaces
	}
	if err != nil {
		writeError(w, err)
		return
	}
	list, _ := v.([]any)
	out := make([]map[string]any, 0, len(list))
	for _, item := range list {
		out = append(out, scheduleObject(item))
	}
	writeJSON(w, http.StatusOK, map[string]any{"schedules": out})
}

// scheduleObject converts a schedule of SCHEDULES to a JSON object. It has the queue, the start of the body and the options
// of the job.
func scheduleObject(item any) map[string]any {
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
	putBodyStart(out, job[1].([]byte))
	out["options"] = jsonValue(job[3:])
	return out
}

// schedule handles PUT /v1/schedules/{name}. The request has the parameters of an ADDJOB, and the body of the job.
func (g gateway) schedule(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	raw, err := readBody(w, r, g.broker.MaxJob())
	var options [][]byte
	if err == nil {
		options, err = addjobOptions(p)
	}
	if err == nil && (p["when"] == "" || p["queue"] == "") {
		err = badRequest("say when, and where the jobs go: ?when=@daily&queue=reports")
	}
	catchUp := false
	if err == nil {
		catchUp, err = boolParameter(p, "catchup", false)
	}
	if err == nil {
		cmd := append(newCommand("SCHEDULE", r.PathValue("name"), p["when"], p["queue"]), raw)
		if cmd = append(cmd, options...); catchUp {
			cmd = append(cmd, []byte("CATCHUP"))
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
		err = &problem{http.StatusNotFound, "ERR", "there is no schedule with this name"}
	}
	if err != nil {
		writeError(w, err)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}
