package httpapi

import "net/http"

// bulkBytesMax limits the JSON of a request with batchJobsMax ids.
const bulkBytesMax = 1 << 20

// bulk returns the handler of a route that runs a command for many jobs, at whatever nodes hold them.
func bulk(command string) func(gateway, http.ResponseWriter, *http.Request) {
	return func(g gateway, w http.ResponseWriter, r *http.Request) {
		ids, err := readIDs(w, r)
		if err != nil {
			writeError(w, err)
			return
		}
		count, silent, err := g.change(r, append(append(newCommand(command), newCommand(ids...)...), []byte("CLUSTER")))
		if err != nil {
			writeError(w, err)
			return
		}
		writeJSON(w, http.StatusOK, silent.mark(map[string]any{"count": count}))
	}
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
	if err := decodeStrictly(raw, &in); err != nil {
		return nil, badRequest(`it takes {"ids":[id, ...]}: %v`, err)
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
