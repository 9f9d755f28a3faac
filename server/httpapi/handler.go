package httpapi

import (
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync"
)

// Paths for operators. The first two need neither a password nor a permission.
const (
	alivePath   = "/healthz"
	readyPath   = "/readyz"
	metricsPath = "/metrics"
)

// Server is the HTTP side of a broker: the handler for all paths, and the events for the dashboard.
type Server struct {
	http.Handler
	broadcaster *broadcaster
	once        sync.Once
}

// Run collects the events for the dashboard until Close is called.
func (s *Server) Run() { s.broadcaster.run() }

// Close ends Run and all streams of events. It may be called more than once.
func (s *Server) Close() { s.once.Do(func() { close(s.broadcaster.quit) }) }

// New returns the handler for all HTTP requests to a broker. hourly returns the log for a warning that may repeat with each
// request.
func New(b Broker, hourly func(subject string) *slog.Logger) *Server {
	g := gateway{b, newBroadcaster(b), &readers{queues: map[string][]*reader{}}, hourly}
	mux := http.NewServeMux()
	origins := http.NewCrossOriginProtection()
	mux.Handle("GET "+metricsPath, authenticate(b, metricsHandler(b)))
	for i := range routes {
		mux.Handle(routes[i].method+" "+routes[i].path, authenticate(b, g.routeHandler(&routes[i])))
	}
	mux.Handle("GET /v1/openapi.json", authenticate(b, http.HandlerFunc(serveOpenAPI)))
	g.restMQ(mux, origins)
	servePages(b, mux)
	protected := origins.Handler(mux)
	next := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { protected.ServeHTTP(w, escapeJobID(queueParameter(r))) })
	return &Server{Handler: checkAccess(b, healthHandler(b), next), broadcaster: g.broadcaster}
}

// routeHandler checks the query of a request, converts JSON to UTF-8, and calls the function of the route.
func (g gateway) routeHandler(route *route) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := route.check(r.URL)
		if err == nil && route.takesJSON {
			err = convertJSONBody(w, r, requestBytesMax)
		}
		if err != nil {
			writeError(w, err)
			return
		}
		route.handle(g, w, r)
	})
}

// escapeJobID escapes the slashes in a job ID in the path. Without this, http.ServeMux would treat them as separators
// and clean up double slashes.
func escapeJobID(r *http.Request) *http.Request {
	const jobs = "/v1/jobs/"
	id, ok := strings.CutPrefix(r.URL.EscapedPath(), jobs)
	if !ok || !strings.Contains(id, "/") {
		return r
	}
	r = r.Clone(r.Context())
	r.URL.RawPath = jobs + strings.ReplaceAll(id, "/", "%2F")
	return r
}

// writeText answers with a line of text.
func writeText(w http.ResponseWriter, code int, text string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(code)
	_, _ = io.WriteString(w, text+"\n")
}
