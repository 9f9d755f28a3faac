package httpapi

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// deliveredJob is a job in the reply to GETJOB.
type deliveredJob struct {
	Queue    string `json:"queue"`
	QueueKey string `json:"queueKey,omitempty"` // the name as used in paths, if the name is not valid UTF-8
	ID       string `json:"id"`
	body
	Nacks *int64 `json:"nacks,omitempty"`
	Extra *int64 `json:"additionalDeliveries,omitempty"`
	Token int64  `json:"token,omitempty"`
	Tries *int64 `json:"tries,omitempty"`
}

func newDeliveredJob(v any) (d deliveredJob, ok bool) {
	list, _ := v.([]any)
	if len(list) < 3 {
		return d, false
	}
	queue, _ := list[0].([]byte)
	id, _ := list[1].([]byte)
	raw, _ := list[2].([]byte)
	d = deliveredJob{ID: string(id), body: newBody(raw)}
	d.Queue, d.QueueKey = displayQueue(queue)
	for i := 3; i+1 < len(list); i += 2 {
		name, _ := list[i].([]byte)
		value, _ := list[i+1].(int64)
		switch string(name) {
		case "nacks":
			d.Nacks = &value
		case "additional-deliveries":
			d.Extra = &value
		case "token":
			d.Token = value
		case "tries":
			d.Tries = &value
		}
	}
	return d, true
}

// getOptions returns the options of GETJOB that boolean parameters ask for.
func getOptions(p map[string]string) (options []string, held bool, err error) {
	for _, name := range []string{"withcounters", "withtoken", "withtries", "held"} {
		on, err := boolParameter(p, name, false)
		if err != nil {
			return nil, false, err
		}
		if on {
			options = append(options, strings.ToUpper(name))
		}
	}
	return options, slices.Contains(options, "HELD"), nil
}

// get handles POST /v1/queues/{q}/jobs:get.
func (g gateway) get(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	options, held, err := getOptions(p)
	wait := time.Duration(0)
	if value, given := p["wait"]; given && err == nil {
		wait, err = parseDuration(value, waitMax)
	}
	if err != nil {
		writeError(w, err)
		return
	}
	cmd := newCommand("GETJOB", "NOHANG")
	if wait > 0 {
		cmd = newCommand("GETJOB", "TIMEOUT", strconv.FormatInt(wait.Milliseconds(), 10))
	}
	if count, given := p["count"]; given {
		cmd = append(cmd, newCommand("COUNT", count)...)
	}
	cmd = append(cmd, newCommand(options...)...)
	_, _ = io.Copy(io.Discard, http.MaxBytesReader(w, r.Body, 1<<10)) // net/http notices a closed connection only after the body was read
	extendDeadlines(w, wait)
	a, err := g.call(r, append(cmd, newCommand("FROM", r.PathValue("queue"))...))
	if err != nil {
		writeError(w, err)
		return
	}
	list, _ := a.Values[0].([]any)
	if len(list) == 0 {
		a.Done(true, true)
		w.WriteHeader(http.StatusNoContent)
		return
	}
	jobs := make([]deliveredJob, 0, len(list))
	for _, v := range list {
		if d, ok := newDeliveredJob(v); ok {
			jobs = append(jobs, d)
		}
	}
	begun := r.Context().Err() == nil
	written := begun && writeJSON(w, http.StatusOK, jobs)
	if held && written { // its jobs return when the client closes the connection
		a.Values = nil // their bodies would stay in memory until then
		_ = http.NewResponseController(w).SetWriteDeadline(time.Time{})
		select {
		case <-r.Context().Done():
		case <-a.Ending:
		}
	}
	a.Done(begun, written)
}

// jobID is the format of job IDs. The token of a delivery may follow.
var jobID = regexp.MustCompile(`^D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}(:[1-9][0-9]{0,18})?$`)

// errBadID is the error for an invalid job ID. It must be returned before any job of the request is changed.
func errBadID(id string) error {
	return &problem{http.StatusBadRequest, "BADID", fmt.Sprintf("%.100q is no id of a job; nothing was done", id)}
}

// nackRequest is an element of "nack" in a request.
type nackRequest struct {
	ID     string `json:"id"`
	Delay  *int64 `json:"delay"`
	Free   bool   `json:"free"`
	Reason string `json:"reason"`
}

// ack handles POST /v1/jobs:ack.
func (g gateway) ack(w http.ResponseWriter, r *http.Request) {
	raw, err := readBody(w, r, 1<<20)
	if err != nil {
		writeError(w, err)
		return
	}
	var in struct {
		Ack  []string          `json:"ack"`
		Nack []json.RawMessage `json:"nack"`
	}
	if err := json.Unmarshal(raw, &in); err != nil {
		writeError(w, badRequest(`it takes {"ack":[id, ...],"nack":[id or {"id":...,"delay":...,"reason":...}, ...]}: %v`, err))
		return
	}
	var commands [][][]byte
	if len(in.Ack) > 0 {
		commands = append(commands, newCommand(append([]string{"ACKJOB"}, in.Ack...)...))
	}
	for _, id := range in.Ack {
		if !jobID.MatchString(id) {
			writeError(w, errBadID(id))
			return
		}
	}
	for _, item := range in.Nack {
		var one nackRequest
		if json.Unmarshal(item, &one.ID) != nil && json.Unmarshal(item, &one) != nil {
			writeError(w, badRequest("a nack is an id, or an object with id, delay, free and reason"))
			return
		}
		if !jobID.MatchString(one.ID) {
			writeError(w, errBadID(one.ID))
			return
		}
		commands = append(commands, one.command())
	}
	if len(commands) == 0 || len(commands) > batchJobsMax {
		writeError(w, badRequest("there is nothing to acknowledge, or there are more than %d nacks", batchJobsMax))
		return
	}
	a, err := g.call(r, commands...)
	if err != nil {
		writeError(w, err)
		return
	}
	a.Done(true, true)
	acked, nacked := int64(0), int64(0)
	for i, v := range a.Values {
		n, _ := v.(int64)
		if i == 0 && len(in.Ack) > 0 {
			acked = n
		} else {
			nacked += n
		}
	}
	writeJSON(w, http.StatusOK, map[string]int64{"acked": acked, "nacked": nacked})
}

func (f *nackRequest) command() [][]byte {
	cmd := newCommand("NACK", f.ID)
	if f.Delay != nil {
		cmd = append(cmd, newCommand("DELAY", strconv.FormatInt(*f.Delay, 10))...)
	}
	if f.Free {
		cmd = append(cmd, []byte("FREE"))
	}
	if f.Reason != "" {
		cmd = append(cmd, newCommand("REASON", f.Reason)...)
	}
	return cmd
}
