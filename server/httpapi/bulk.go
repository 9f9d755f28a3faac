package httpapi

import (
	"cmp"
	"encoding/json/v2"
	"net/http"
	"slices"
	"time"
)

// This file has the routes that change many jobs, at whatever nodes hold them.

const (
	bulkBytesMax  = 1 << 20          // of the JSON with batchJobsMax ids
	bulkCheckTime = 20 * time.Second // for finding out which jobs are delayed
)

// kickJobs handles POST /v1/jobs:kick.
func (g gateway) kickJobs(w http.ResponseWriter, r *http.Request) { g.bulk(w, r, "KICKJOB") }

// deleteJobs handles POST /v1/jobs:delete.
func (g gateway) deleteJobs(w http.ResponseWriter, r *http.Request) {
	switch unfinished, err := boolParameter(parameters(r), "unfinished", false); {
	case err != nil:
		writeError(w, err)
	case unfinished:
		g.bulk(w, r, "DELJOB", "UNFINISHED")
	default:
		g.bulk(w, r, "DELJOB")
	}
}

// runJobs handles POST /v1/jobs:run.
func (g gateway) runJobs(w http.ResponseWriter, r *http.Request) { g.bulk(w, r, "ENQUEUE") }

func (g gateway) bulk(w http.ResponseWriter, r *http.Request, command string, options ...string) {
	ids, err := readIDs(w, r)
	var nodes reach
	if err == nil {
		nodes, err = reachOf(parameters(r))
	}
	named := ids
	var count int64
	var silent silentNodes
	if err == nil && command == "ENQUEUE" {
		ids, err = g.delayedOf(r, ids, &silent)
	}
	if err == nil && len(ids) > 0 {
		count, err = g.change(r, cmp.Or(nodes, allNodes).addTo(newCommand(slices.Concat([]string{command}, ids, options)...)), &silent)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	if len(silent) > 0 && nodes == usualNodes && g.isUnified(nodes) && !g.broker.MayMissJobs(named...) {
		silent = nil
	}
	writeJSON(w, http.StatusOK, silent.mark(map[string]any{"count": count}))
}

// delayedOf returns those of some jobs that are delayed. ENQUEUE would also queue a job that a worker has got since the
// client listed it, so that it would run twice.
func (g gateway) delayedOf(r *http.Request, ids []string, silent *silentNodes) (delayed []string, err error) {
	began := time.Now()
	for _, id := range ids { // one at a time, because bodies can be large
		if time.Since(began) > bulkCheckTime || r.Context().Err() != nil {
			return nil, Fault("TRYAGAIN the nodes answer too slowly; nothing was done")
		}
		v, err := g.callOne(r, newCommand("SHOW", id, "CLUSTER"))
		if err != nil && !silent.addFrom(err) {
			return nil, err
		}
		if state, _ := valueOf(v, "state").([]byte); string(state) == "delayed" {
			delayed = append(delayed, id)
		}
	}
	return delayed, nil
}

// readIDs reads {"ids":[id, ...]}.
func readIDs(w http.ResponseWriter, r *http.Request) ([]string, error) {
	raw, err := readBody(w, r, bulkBytesMax)
	if err != nil {
		return nil, err
	}
	var in struct {
		IDs []string `json:"ids"`
	}
	if err := json.Unmarshal(raw, &in, knownFields); err != nil {
		return nil, badRequest(`it takes {"ids":[id, ...]}: %s`, fieldError(err))
	}
	if len(in.IDs) == 0 || len(in.IDs) > batchJobsMax {
		return nil, badRequest("it takes 1 to %d ids, not %d", batchJobsMax, len(in.IDs))
	}
	for _, id := range in.IDs {
		if !jobID.MatchString(id) {
			return nil, errBadID(id)
		}
	}
	return in.IDs, nil
}
