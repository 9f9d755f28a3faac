package httpapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// gateway handles the paths under /v1 and those of RestMQ. It turns each request into one or more commands of the RESP
// port, and their replies into JSON.
type gateway struct {
	broker      Broker
	broadcaster *broadcaster
	readers     *readers
	hourly      func(subject string) *slog.Logger
}

const (
	batchJobsMax    = 1000             // jobs in one request
	batchBytesMax   = 16 << 20         // JSON of a batch
	requestBytesMax = 4 << 20          // other JSON, before it is converted to UTF-8
	waitMax         = 5 * time.Minute  // for a long poll
	addTimeout      = 5 * time.Second  // how long to wait for copies, if the request does not say it
	writeTimeout    = 30 * time.Second // for writing an answer, after the time of a long poll
	pageDefault     = 100
	pageMax         = 1000
)

// The Content-Types of JSON and of server-sent events.
const (
	jsonType   = "application/json"
	eventsType = "text/event-stream"
)

// newCommand returns a command in the form that Broker.Call takes.
func newCommand(parts ...string) [][]byte {
	cmd := make([][]byte, len(parts))
	for i, p := range parts {
		cmd[i] = []byte(p)
	}
	return cmd
}

// call executes commands. If any reply is an error, it returns the first one.
func (g gateway) call(r *http.Request, commands ...[][]byte) (*Answer, error) {
	a, err := g.broker.Call(r.Context(), loginOf(r), r.RemoteAddr, commands...)
	if err != nil {
		return nil, err
	}
	for _, v := range a.Values {
		if f, ok := v.(Fault); ok {
			a.Done(false, false)
			return nil, f
		}
	}
	return a, nil
}

// callOne executes one command. Do not use it for commands that deliver jobs, because it does not notice if the client
// is gone.
func (g gateway) callOne(r *http.Request, command [][]byte) (any, error) {
	a, err := g.call(r, command)
	if err != nil {
		return nil, err
	}
	a.Done(true, true)
	return a.Values[0], nil
}

// writeJSON answers with JSON. It returns whether the answer was written.
func writeJSON(w http.ResponseWriter, status int, v any) (written bool) {
	h := w.Header()
	h.Set("Content-Type", jsonType)
	h.Set("Cache-Control", "no-store")
	b, err := json.Marshal(v)
	if err != nil {
		status = http.StatusInternalServerError
		b = []byte(`{"error":{"code":"ERR","message":"an answer that is no JSON"}}`)
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	w.WriteHeader(status)
	if _, err := w.Write(append(b, '\n')); err != nil {
		return false
	}
	return http.NewResponseController(w).Flush() == nil
}

// parseDuration parses a duration like 20s, or a number of seconds.
func parseDuration(text string, limit time.Duration) (time.Duration, error) {
	d, err := time.ParseDuration(text)
	if n, wrong := strconv.ParseInt(text, 10, 32); wrong == nil {
		d = time.Duration(n) * time.Second
		err = nil
	}
	if err != nil || d < 0 || d > limit {
		return 0, badRequest("%q is no time from 0s to %v", text, limit)
	}
	return d, nil
}

// readBody reads the body of a request, at most limit bytes.
func readBody(w http.ResponseWriter, r *http.Request, limit int64) ([]byte, error) {
	b, err := io.ReadAll(http.MaxBytesReader(w, r.Body, limit))
	if large, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return nil, &problem{http.StatusRequestEntityTooLarge, "ERR", fmt.Sprintf("the request exceeds %d bytes (%s)", large.Limit, limitSource(r, large.Limit))}
	}
	if refusal, ok := errors.AsType[Fault](err); ok {
		return nil, refusal
	}
	if err != nil {
		return nil, badRequest("the request ended early: %v", err)
	}
	return b, nil
}

// limitSource says where the limit for the body of a request comes from.
func limitSource(r *http.Request, limit int64) string {
	switch {
	case limit == batchBytesMax && isJSON(r.Header.Get("Content-Type")):
		return "the fixed limit of a batch; send several"
	case strings.HasPrefix(r.URL.Path, settingsPath):
		return "the fixed limit of this route"
	case strings.HasPrefix(r.URL.Path, "/v1/jobs:"):
		return "the fixed limit of this route; send several requests"
	case limit == formBytes(wordBytesMax):
		return "the fixed limit of this form"
	case strings.HasPrefix(r.URL.Path, "/v1/"):
		return "max-job-size"
	}
	return "a form may have three times max-job-size"
}

// extendDeadlines gives a request time to wait for jobs and then to write the answer. The request must have been read.
// The server's normal deadlines are only for requests that are answered at once.
func extendDeadlines(w http.ResponseWriter, wait time.Duration) {
	c := http.NewResponseController(w)
	_ = c.SetReadDeadline(time.Time{})
	_ = c.SetWriteDeadline(time.Now().Add(wait + writeTimeout))
}
