package httpapi

import (
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
)

// numberOptions are the options of ADDJOB with one number. They are query parameters of the same name.
var numberOptions = []string{"replicate", "sync", "delay", "retry", "ttl", "maxlen", "priority", "maxtries", "keep", "for", "maxdelay"}

// keyOptions are the options of ADDJOB whose values are texts of users. Spaces around them count.
var keyOptions = []string{"unique", "group"}

// flagOptions are the options of ADDJOB without a value.
var flagOptions = []string{"followup", "async", "replace"}

// addjobOptions returns the arguments of ADDJOB after the body: the timeout and the options. It takes exactParameters.
func addjobOptions(exact map[string]string) ([][]byte, error) {
	p := trimmed(exact)
	timeout := addTimeout
	if value, given := p["timeout"]; given {
		var err error
		if timeout, err = parseDuration(value, time.Hour); err != nil {
			return nil, err
		}
	}
	options := newCommand(strconv.FormatInt(timeout.Milliseconds(), 10))
	for _, name := range numberOptions {
		if value, given := p[name]; given {
			options = append(options, newCommand(name, value)...)
		}
	}
	if value, given := p["backoff"]; given {
		first, last, ok := strings.Cut(value, ",")
		if !ok {
			return nil, badRequest("backoff takes two times in seconds: backoff=1,3600")
		}
		options = append(options, newCommand("backoff", strings.TrimSpace(first), strings.TrimSpace(last))...)
	}
	for _, name := range keyOptions {
		if value, given := exact[name]; given {
			options = append(options, newCommand(name, value)...)
		}
	}
	for _, name := range flagOptions {
		set, err := boolParameter(p, name, false)
		if err != nil {
			return nil, err
		}
		if set {
			options = append(options, newCommand(name)...)
		}
	}
	return options, nil
}

// addjobCommand returns an ADDJOB.
func addjobCommand(queue string, body []byte, options [][]byte) [][]byte {
	return append([][]byte{[]byte("ADDJOB"), []byte(queue), body}, options...)
}

// add handles POST /v1/queues/{q}/jobs.
func (g gateway) add(w http.ResponseWriter, r *http.Request) {
	var raw []byte
	var err error
	if isJSON(r.Header.Get("Content-Type")) {
		raw, err = readJSON(w, r, batchBytesMax)
		if err == nil && isArray(raw) {
			g.addBatch(w, r, raw)
			return
		}
	} else {
		raw, err = readBody(w, r, g.broker.MaxJob())
	}
	if err != nil {
		writeError(w, err)
		return
	}
	options, err := addjobOptions(exactParameters(r))
	var v any
	if err == nil {
		v, err = g.callOne(r, addjobCommand(r.PathValue("queue"), raw, options))
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusCreated, map[string]any{"id": v})
}

// addBatch adds the jobs of a JSON array. Each element is a text, or an object with a body.
func (g gateway) addBatch(w http.ResponseWriter, r *http.Request, raw []byte) {
	var list []jsontext.Value
	if err := json.Unmarshal(raw, &list); err != nil {
		writeError(w, badRequest("a batch is a JSON array of texts, or of objects with body and encoding: %v; to add a job that is no batch, send it as application/octet-stream", syntaxError(raw, err)))
		return
	}
	if len(list) == 0 || len(list) > batchJobsMax {
		writeError(w, badRequest("a batch has 1 to %d jobs, not %d", batchJobsMax, len(list)))
		return
	}
	options, err := addjobOptions(exactParameters(r))
	if _, unique := parameters(r)["unique"]; unique && err == nil {
		err = badRequest("unique is for one job: send a request for each")
	}
	if err != nil {
		writeError(w, err)
		return
	}
	commands := make([][][]byte, len(list))
	for i, item := range list {
		b, own, err := readBatchItem(item)
		if err != nil {
			writeError(w, badRequest("job %d of the batch: %v", i, err))
			return
		}
		commands[i] = append(addjobCommand(r.PathValue("queue"), b, options), own...) // the later GROUP counts
	}
	a, err := g.broker.Call(r.Context(), loginOf(r), r.RemoteAddr, commands...)
	if err != nil {
		writeError(w, err)
		return
	}
	a.Done(true, true)
	status := 0
	out := make([]any, len(a.Values))
	for i, v := range a.Values {
		if f, ok := v.(Fault); ok {
			p := f.problem()
			out[i] = map[string]any{"error": p}
			status = max(status, p.status)
		} else {
			out[i] = map[string]any{"id": v}
		}
	}
	if slices.ContainsFunc(a.Values, func(v any) bool { _, wrong := v.(Fault); return !wrong }) {
		status = http.StatusCreated // at least one job was added
	}
	writeJSON(w, status, out)
}

// readBatchItem returns the body of one element of a batch, and its own options of ADDJOB.
func readBatchItem(item jsontext.Value) (raw []byte, options [][]byte, err error) {
	var one struct {
		Body     *exactText
		Encoding string
		Group    *exactText
	}
	var into any = &one
	if item.Kind() == jsontext.KindString {
		into = &one.Body
	}
	if err := jsonv2.Unmarshal(item, into, knownFields); err != nil {
		return nil, nil, fmt.Errorf("no text, and no object with body, encoding and group: %s", fieldError(err))
	}
	if one.Body == nil {
		return nil, nil, errors.New("no text, and no object with a body")
	}
	if one.Group != nil {
		options = newCommand("GROUP", string(*one.Group))
	}
	raw, err = (&body{string(*one.Body), one.Encoding}).bytes()
	return raw, options, err
}
