package httpapi

import (
	"cmp"
	"net/http"
)

func (g gateway) queue(w http.ResponseWriter, r *http.Request) {
	list, err := g.describeQueues(r, []any{[]byte(r.PathValue("queue"))}, false)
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
// are in the field cluster. If only other nodes have a queue, the statistics of this node are 0. elsewhere says that
// some node has each of the queues; if the totals of a new one have not arrived yet, they are 0 too.
func (g gateway) describeQueues(r *http.Request, names []any, elsewhere bool) ([]map[string]any, error) {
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
		if cluster == nil && !elsewhere {
			continue
		}
		if cluster == nil {
			cluster = emptyQueue()
			for _, name := range [...]string{"inRate", "outRate", "doneRate", "failedRate", "failingSince", "nodes"} {
				cluster[name] = 0
			}
		}
		if queue == nil {
			queue = emptyQueue()
			queue["pause"] = "none"
			putName(queue, "name", "queueKey", commands[i][1])
		}
		delete(cluster, "name")
		delete(cluster, "queueKey")
		queue["cluster"] = cluster
		g.addTotals(queue, cluster, string(commands[i][1]))
		if pause := g.broker.OperatorPause(string(commands[i][1])).String(); queue["pause"] != pause {
			queue["operatorPause"] = pause
		}
		list = append(list, queue)
	}
	return list, nil
}

// addTotals adds what QSTAT CLUSTER lacks to a queue: its expired jobs, whether it is a sorted set, and the use of its quotas.
func (g gateway) addTotals(queue, cluster map[string]any, name string) {
	total := g.broker.Totals(name)
	cluster["expired"] = total.Expired
	if total.Sorted > 0 {
		queue["sorted"] = true
	}
	if r := g.broker.Rules(name); r.HasQuota() {
		queue["quota"] = newQuotaUse(r, total)
	}
}

// emptyQueue returns the numbers that a queue has both at a node and in the cluster, all 0.
func emptyQueue() map[string]any {
	return map[string]any{"len": 0, "blocked": 0, "jobsIn": 0, "jobsOut": 0, "active": 0, "delayed": 0, "dead": 0, "oldestAge": 0, "expired": 0,
		"retrying": 0, "done": 0, "failed": 0}
}

// times handles GET /v1/queues/{q}/times.
func (g gateway) times(w http.ResponseWriter, r *http.Request) {
	v, err := g.callInScope(r, newCommand("QTIMES", r.PathValue("queue")))
	if err != nil {
		writeError(w, err)
		return
	}
	var silent silentNodes
	times, _ := pairsToObject(silent.cut(v))
	writeJSON(w, http.StatusOK, silent.mark(times))
}

func (g gateway) queueVerb(w http.ResponseWriter, r *http.Request) {
	name, verb, ok := cutVerb(r.PathValue("queue"), "pause", "resume", "purge", "kick")
	p := parameters(r)
	everywhere, err := onAllNodes(p)
	if err == nil && !ok {
		err = badRequest("say what to do with the queue: :pause, :resume, :purge or :kick")
	}
	if err != nil {
		writeError(w, err)
		return
	}
	cmd, allNodes := queueCommand(r, verb, name)
	if everywhere {
		cmd = append(cmd, []byte(allNodes))
	}
	var answer map[string]any
	if verb == "pause" || verb == "resume" {
		var v any
		v, err = g.callOne(r, cmd)
		answer = map[string]any{"pause": jsonValue(v)}
	} else {
		var n int64
		var silent silentNodes
		n, err = g.change(r, cmd, &silent)
		answer = silent.mark(map[string]any{"changed": n})
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, answer)
}

// onAllNodes returns the parameter cluster or bcast, which mean the same for a queue.
func onAllNodes(p map[string]string) (bool, error) {
	bcast, err := boolParameter(p, "bcast", false)
	if err != nil {
		return false, err
	}
	cluster, err := boolParameter(p, "cluster", bcast)
	if _, given := p["bcast"]; err == nil && given && cluster != bcast {
		err = badRequest("cluster and bcast mean the same; give one of them")
	}
	return cluster, err
}

// queueCommand returns the command for a verb, and the option that makes it work on all nodes.
func queueCommand(r *http.Request, verb, queue string) (cmd [][]byte, allNodes string) {
	p := parameters(r)
	switch verb {
	case "pause":
		return newCommand("PAUSE", queue, cmp.Or(p["direction"], "all")), "bcast"
	case "resume":
		return newCommand("PAUSE", queue, "none"), "bcast"
	case "purge":
		if cmd = newCommand("QPURGE", queue); p["state"] != "" {
			cmd = append(cmd, newCommand("STATE", p["state"])...)
		}
		return cmd, "bcast"
	}
	if cmd = newCommand("KICK", queue); p["count"] != "" {
		cmd = append(cmd, newCommand("COUNT", p["count"])...)
	}
	if reason, given := exactParameters(r)["reason"]; given {
		cmd = append(cmd, newCommand("REASON", reason)...)
	}
	return cmd, "CLUSTER"
}
