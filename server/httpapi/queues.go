package httpapi

import (
	"net/http"
	"strconv"
)

func (g gateway) queue(w http.ResponseWriter, r *http.Request) {
	list, err := g.describeQueues(r, []any{[]byte(r.PathValue("queue"))})
	if err == nil && len(list) == 0 {
		err = &problem{http.StatusNotFound, "NOQUEUE", "there is no queue of that name"}
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, list[0])
}

// describeQueues returns the statistics of the queues with these names, as far as they exist. The totals of the cluster
// are in the field cluster. If only other nodes have a queue, the statistics of this node are 0.
func (g gateway) describeQueues(r *http.Request, names []any) ([]map[string]any, error) {
	commands := make([][][]byte, 0, 2*len(names))
	for _, name := range names {
		raw, _ := name.([]byte)
		commands = append(commands, [][]byte{[]byte("QSTAT"), raw, []byte("FULL")}, [][]byte{[]byte("QSTAT"), raw, []byte("CLUSTER")})
	}
	a, err := g.call(r, commands...)
	if err != nil {
		return nil, err
	}
	a.Done(true, true)
	list := make([]map[string]any, 0, len(names))
	for i := 0; i+1 < len(a.Values); i += 2 {
		queue, _ := pairsToObject(a.Values[i])
		cluster, _ := pairsToObject(a.Values[i+1])
		if cluster == nil {
			continue
		}
		if queue == nil {
			queue = map[string]any{"len": 0, "blocked": 0, "jobsIn": 0, "jobsOut": 0, "active": 0, "delayed": 0, "dead": 0, "oldestAge": 0, "pause": "none"}
			for _, name := range [...]string{"name", "queueKey"} {
				if v, ok := cluster[name]; ok {
					queue[name] = v
				}
			}
		}
		delete(cluster, "name")
		delete(cluster, "queueKey")
		queue["cluster"] = cluster
		list = append(list, queue)
	}
	return list, nil
}

func (g gateway) queueVerb(w http.ResponseWriter, r *http.Request) {
	name, verb, ok := cutVerb(r.PathValue("queue"), "pause", "resume", "purge", "kick")
	p := parameters(r)
	bcast, err := boolParameter(p, "bcast", false)
	if err == nil && !ok {
		err = badRequest("say what to do with the queue: :pause, :resume, :purge or :kick")
	}
	if err != nil {
		writeError(w, err)
		return
	}
	var cmd [][]byte
	switch verb {
	case "pause":
		direction := p["direction"]
		if direction == "" {
			direction = "all"
		}
		cmd = newCommand("PAUSE", name, direction)
	case "resume":
		cmd = newCommand("PAUSE", name, "none")
	case "purge":
		cmd = newCommand("QPURGE", name)
		if p["state"] != "" {
			cmd = append(cmd, newCommand("STATE", p["state"])...)
		}
	default:
		cmd = newCommand("KICK", name)
		if p["count"] != "" {
			cmd = append(cmd, newCommand("COUNT", p["count"])...)
		}
	}
	if bcast && verb != "kick" {
		cmd = append(cmd, []byte("bcast"))
	}
	v, err := g.callOne(r, cmd)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{map[bool]string{true: "pause", false: "changed"}[verb == "pause" || verb == "resume"]: jsonValue(v)})
}

// scan runs QSCAN or JSCAN. It returns the cursor of the next page and the items of this one.
func (g gateway) scan(r *http.Request, cmd [][]byte) (next string, items []any, err error) {
	v, err := g.callOne(r, cmd)
	if err != nil {
		return "", nil, err
	}
	if pair, _ := v.([]any); len(pair) == 2 {
		cursor, _ := pair[0].([]byte)
		items, _ = pair[1].([]any)
		return string(cursor), items, nil
	}
	return "", nil, badRequest("a page that cannot be read")
}

func (g gateway) queues(w http.ResponseWriter, r *http.Request) {
	cursor, count, err := pageParameters(parameters(r))
	var names []any
	if err == nil {
		cursor, names, err = g.scan(r, newCommand("QSCAN", cursor, "COUNT", count))
	}
	if err != nil {
		writeError(w, err)
		return
	}
	list, err := g.describeQueues(r, names)
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, map[string]any{"cursor": cursor, "queues": list})
}

func (g gateway) jobs(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	cursor, count, err := pageParameters(p)
	var found []any
	if err == nil {
		cmd := newCommand("JSCAN", cursor, "COUNT", count, "QUEUE", r.PathValue("queue"))
		if p["state"] != "" {
			cmd = append(cmd, newCommand("STATE", p["state"])...)
		}
		cursor, found, err = g.scan(r, cmd)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	list := make([]map[string]any, 0, len(found))
	for _, id := range found { // one at a time, because bodies can be large
		text, _ := id.(string)
		v, err := g.callOne(r, newCommand("SHOW", text, "FULL"))
		if err != nil {
			writeError(w, err)
			return
		}
		if pairs, ok := v.([]any); ok { // nil: the job is gone since the scan
			job, raw := pairsToObject(pairs)
			putBodyStart(job, raw)
			list = append(list, job)
		}
	}
	writeJSON(w, http.StatusOK, map[string]any{"cursor": cursor, "jobs": list})
}

// peek handles GET /v1/queues/{q}/jobs:peek.
func (g gateway) peek(w http.ResponseWriter, r *http.Request) {
	count := strconv.Itoa(pageDefault)
	if p := parameters(r); p["count"] != "" {
		count = p["count"]
		if n, err := strconv.Atoi(count); err != nil || n == 0 || n < -pageMax || n > pageMax {
			writeError(w, badRequest("count is 1 to %d, or -1 to -%d", pageMax, pageMax))
			return
		}
	}
	v, err := g.callOne(r, newCommand("QPEEK", r.PathValue("queue"), count))
	if err != nil {
		writeError(w, err)
		return
	}
	found, _ := v.([]any)
	jobs := make([]map[string]any, 0, len(found))
	for _, item := range found {
		if list, _ := item.([]any); len(list) >= 3 {
			queue, _ := list[0].([]byte)
			raw, _ := list[2].([]byte)
			name, _ := displayQueue(queue)
			job := map[string]any{"queue": name, "id": jsonValue(list[1])}
			putBodyStart(job, raw)
			jobs = append(jobs, job)
		}
	}
	writeJSON(w, http.StatusOK, map[string]any{"jobs": jobs})
}
