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
	return r.URL.Path == alivePath || r.URL.Path == readyPath || r.URL.Path == metricsPath
}

// Waits reports whether a request can wait for jobs, which may take minutes.
func Waits(r *http.Request) bool {
	return strings.HasSuffix(r.URL.Path, ":wait") || strings.HasPrefix(r.URL.Path, "/c/") || strings.HasPrefix(r.URL.Path, "/ws/") || strings.HasSuffix(r.URL.Path, "/jobs:get") && (parameters(r)["wait"] != "" || parameters(r)["held"] != "")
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
