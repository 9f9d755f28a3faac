package client

import (
	"encoding/json"
	"net/http"
	"strings"
)

// Monitor returns the worker's probe and metrics. It answers by the end of the path, so it can be mounted under any prefix:
//
//   - /healthz has the status 200 while the worker runs, also while the broker is away or the worker stops. It has 503 if the worker does
//     not run, or all its handlers are stuck.
//   - /metrics has the text format of Prometheus.
//
// It can be called at any time, and covers all runs of w. A copy of w is another worker, with a monitor of its own.
func (w *Worker) Monitor() http.Handler {
	a := activityOf(w)
	return http.HandlerFunc(func(reply http.ResponseWriter, request *http.Request) {
		switch path := request.URL.Path; path[strings.LastIndex(path, "/")+1:] {
		case "healthz":
			writeProbe(reply, a.look(nil))
		case "metrics":
			reply.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
			a.writeMetrics(reply)
		default:
			http.NotFound(reply, request)
		}
	})
}

// probeReply is the body of /healthz.
type probeReply struct {
	Healthy  bool     `json:"healthy"`
	Handlers int      `json:"handlers"`
	Busy     int      `json:"busy"`
	Stuck    []string `json:"stuck"`
	Error    string   `json:"error,omitempty"`
}

func writeProbe(reply http.ResponseWriter, v view) {
	p := probeReply{Handlers: v.handlers, Busy: len(v.busy), Stuck: []string{}}
	for _, b := range v.stuck() {
		p.Stuck = append(p.Stuck, b.name)
	}
	switch {
	case p.Handlers == 0:
		p.Error = "the worker is not running"
	case len(p.Stuck) == p.Handlers:
		p.Error = "all handlers are stuck"
	default:
		p.Healthy = true
	}
	reply.Header().Set("Content-Type", "application/json")
	if !p.Healthy {
		reply.WriteHeader(http.StatusServiceUnavailable)
	}
	_ = json.NewEncoder(reply).Encode(p) // the reader has left
}
