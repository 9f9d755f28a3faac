package httpapi

import (
	"fmt"
	"net/http"
	"strings"
)

// retryAfter is the number of seconds after which a refused client may try again.
const retryAfter = "5"

// Reserved reports whether a request must be answered even if there are too many others: health checks and metrics.
func Reserved(r *http.Request) bool {
	return isHealthCheck(r) || r.URL.Path == metricsPath
}

// Waits reports whether a request can wait for jobs, which may take minutes.
func Waits(r *http.Request) bool {
	path := r.URL.Path
	if strings.HasSuffix(path, ":wait") || strings.HasPrefix(path, "/c/") || strings.HasPrefix(path, "/ws/") {
		return true
	}
	if !strings.HasSuffix(path, "/jobs:get") {
		return false
	}
	p := parameters(r)
	return p["wait"] != "" || p["held"] != ""
}

// Busy refuses a request because there are too many others. polls and requests are the limits.
func Busy(w http.ResponseWriter, r *http.Request, polls, requests int) {
	writeBusy(w, r, fmt.Sprintf("too many long polls or other requests are in progress at this node; try again later, or ask another node "+
		"(the limits are %d long polls and %d requests; no directive sets them)", polls, requests))
}

func writeBusy(w http.ResponseWriter, r *http.Request, text string) {
	w.Header().Set("Retry-After", retryAfter)
	err := &problem{http.StatusServiceUnavailable, "ERR", text}
	if strings.HasPrefix(r.URL.Path, "/v1/") {
		writeError(w, err)
		return
	}
	mqWriteError(w, err)
}
