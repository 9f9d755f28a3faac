package httpapi

import (
	"cmp"
	"net/http"
	"slices"
	"strings"
)

func (g gateway) queue(w http.ResponseWriter, r *http.Request) {
	var silent silentNodes
	list, err := g.describeQueues(r, []any{[]byte(r.PathValue("queue"))}, false, &silent)
	if err == nil && len(list) == 0 {
		err = &problem{http.StatusNotFound, "NOQUEUE", "there is no queue of that name"}
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, silent.mark(list[0]))
}

// describeQueues returns the statistics of the queues with these names, as far as they exist. scanned says that a scan has found them.
// silent has the nodes that did not answer it, and gets those that do not answer now.
func (g gateway) describeQueues(r *http.Request, names []any, scanned bool, silent *silentNodes) ([]map[string]any, error) {
	nodes, err := reachOf(parameters(r))
	if err != nil {
		return nil, err
	}
	unified := g.isUnified(nodes)
	asked := usualNodes
	usesTotals := unified && len(*silent) > 0 // or each queue would wait for the silent node again
	if nodes == thisNode || usesTotals {
		asked = g.option(thisNode)
	}
	exists := scanned && (unified || nodes == allNodes) // even if its totals have not arrived yet
	commands := make([][][]byte, 0, 2*len(names))
	for _, name := range names {
		raw, _ := name.([]byte)
		commands = append(commands, asked.addTo(newCommand("QSTAT", string(raw), "FULL")), newCommand("QSTAT", string(raw), "CLUSTER"))
	}
	a, err := g.call(r, commands...)
	if err != nil {
		return nil, err
	}
	a.Done(true, true)
	list := make([]map[string]any, 0, len(names))
	for i := 0; i+1 < len(a.Values); i += 2 {
		queue, _ := pairsToObject(silent.cutFields(a.Values[i]))
		cluster, _ := pairsToObject(a.Values[i+1])
		if queue == nil && cluster == nil && !exists {
			continue
		}
		queue, cluster = g.completeQueue(commands[i][1], queue, cluster)
		switch {
		case usesTotals:
			copyJobCounts(queue, cluster)
		case unified && len(*silent) == 0: // the totals may be some seconds old
			copyJobCounts(cluster, queue)
		}
		list = append(list, queue)
	}
	return list, nil
}

// completeQueue puts the fields of QSTAT CLUSTER into those of QSTAT FULL, and returns both. If one is nil, its numbers are 0.
func (g gateway) completeQueue(name []byte, queue, cluster map[string]any) (_, _ map[string]any) {
	if cluster == nil {
		cluster = emptyQueue()
		for _, field := range [...]string{"inRate", "outRate", "doneRate", "failedRate", "failingSince", "nodes"} {
			cluster[field] = 0
		}
	}
	if queue == nil {
		queue = emptyQueue()
		queue["pause"] = "none"
		putName(queue, "name", "queueKey", name)
	}
	delete(cluster, "name")
	delete(cluster, "queueKey")
	queue["cluster"] = cluster
	g.addTotals(queue, cluster, string(name))
	if pause := g.broker.OperatorPause(string(name)).String(); queue["pause"] != pause {
		queue["operatorPause"] = pause
	}
	return queue, cluster
}

func copyJobCounts(to, from map[string]any) {
	for _, field := range [...]string{"len", "active", "delayed", "retrying", "dead", "oldestAge", "memoryBytes"} {
		to[field] = from[field]
	}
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
		"retrying": 0, "done": 0, "failed": 0, "memoryBytes": 0}
}

// times handles GET /v1/queues/{q}/times.
func (g gateway) times(w http.ResponseWriter, r *http.Request) {
	v, err := g.callInScope(r, newCommand("QTIMES", r.PathValue("queue")))
	if err != nil {
		writeError(w, err)
		return
	}
	var silent silentNodes
	times, _ := pairsToObject(silent.cutFields(v))
	writeJSON(w, http.StatusOK, silent.mark(times))
}

func (g gateway) queueVerb(w http.ResponseWriter, r *http.Request) {
	name, verb, ok := cutVerb(r.PathValue("queue"), "pause", "resume", "purge", "kick")
	nodes, err := reachOf(parameters(r))
	if err == nil && !ok {
		err = badRequest("say what to do with the queue: :pause, :resume, :purge or :kick")
	}
	if err == nil && !slices.Contains([]string{"", "in", "out", "all"}, strings.ToLower(parameters(r)["direction"])) {
		err = badRequest("direction is in, out or all; :resume ends a pause")
	}
	if err != nil {
		writeError(w, err)
		return
	}
	cmd, everywhere := queueCommand(r, verb, name)
	if cmd, err = withReason(cmd, r); err != nil {
		writeError(w, err)
		return
	}
	if nodes == allNodes {
		nodes = everywhere
	}
	cmd = g.option(nodes).addTo(cmd)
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

// queueCommand returns the command for a verb, and the option that makes it work on all nodes.
func queueCommand(r *http.Request, verb, queue string) (cmd [][]byte, everywhere reach) {
	p := parameters(r)
	switch verb {
	case "pause":
		return newCommand("PAUSE", queue, cmp.Or(p["direction"], "all")), broadcast
	case "resume":
		return newCommand("PAUSE", queue, "none"), broadcast
	case "purge":
		cmd = newCommand("QPURGE", queue)
		if p["state"] != "" {
			cmd = append(cmd, newCommand("STATE", p["state"])...)
		}
		return cmd, broadcast
	}
	cmd = newCommand("KICK", queue)
	if p["count"] != "" {
		cmd = append(cmd, newCommand("COUNT", p["count"])...)
	}
	return cmd, allNodes
}
