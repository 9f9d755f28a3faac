package main

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/disqo/disqo/cmd/disqo-outbox/relay"
	"github.com/disqo/disqo/cmd/disqo-outbox/table"
)

const httpTime = 15 * time.Second

// monitor answers the health check and Prometheus.
type monitor struct{ relay *relay.Relay }

// serveStatus listens until stop is called.
func serveStatus(addr string, r *relay.Relay) (stop func(), err error) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	m := &monitor{relay: r}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /healthz", m.health(http.StatusOK))
	routes.HandleFunc("GET /readyz", m.health(http.StatusServiceUnavailable))
	routes.HandleFunc("GET /metrics", m.metrics)
	server := &http.Server{Handler: routes, ReadTimeout: httpTime, WriteTimeout: httpTime}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // it ends with Close
	r.Log.Info("serving /healthz and /metrics", "address", listener.Addr().String())
	return func() {
		_ = server.Close()
		serving.Wait()
	}, nil
}

// health returns a handler that answers with the given code while the relay reaches no node.
func (m *monitor) health(withoutNode int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		var status table.Status
		err := m.relay.DatabaseFault()
		if err == nil {
			status, err = m.relay.Table.Status(r.Context())
		}
		if err != nil {
			http.Error(w, "cannot read the outbox, or cannot change it: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		if err := m.relay.NodeFault(); err != nil {
			status.Problem = "this relay reaches no node of the broker: " + err.Error()
			w.WriteHeader(withoutNode)
		}
		_ = json.NewEncoder(w).Encode(struct {
			Active bool `json:"active"`
			table.Status
		}{m.relay.Active(), status})
	}
}

func (m *monitor) metrics(w http.ResponseWriter, r *http.Request) {
	status, err := m.relay.Table.Status(r.Context())
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	write := func(name, kind, help string, value any) {
		fmt.Fprintf(w, "# HELP disqo_outbox_%[1]s %[2]s\n# TYPE disqo_outbox_%[1]s %[3]s\ndisqo_outbox_%[1]s %[4]v\n", name, help, kind, value)
	}
	number := map[bool]int{true: 1}
	write("active", "gauge", "1 if this relay has the lease, and 0 if it stands by.", number[m.relay.Active()])
	write("database_up", "gauge", "1 if this relay can read the outbox.", number[err == nil])
	write("sent_rows_total", "counter", "Rows that have become jobs through this relay.", m.relay.Sent())
	if err == nil {
		write("oldest_row_age_seconds", "gauge", "Age of the oldest row that is to be sent.", status.OldestSeconds)
		write("failed_rows", "gauge", "Rows that the broker will never accept.", status.Failed)
	}
}
