package httpapi

import (
	"errors"
	"fmt"
	"net/http"
	"strings"

	"github.com/disqo/disqo/server/internal/fault"
)

// problem is an error with the HTTP status for the answer.
type problem struct {
	status int
	Code   string `json:"code"`
	Text   string `json:"message"`
}

func (p *problem) Error() string { return p.Code + " " + p.Text }

func badRequest(format string, a ...any) *problem {
	return &problem{http.StatusBadRequest, "ERR", fmt.Sprintf(format, a...)}
}

// statuses has the HTTP status for each code of an error reply. Other codes are 400.
var statuses = map[string]int{
	"NOJOB": http.StatusNotFound, "NOSCHEDULE": http.StatusNotFound, "NOAUTH": http.StatusUnauthorized, "WRONGPASS": http.StatusUnauthorized, "DENIED": http.StatusForbidden, "NOPERM": http.StatusForbidden,
	"PAUSED": http.StatusConflict, "MAXLEN": http.StatusConflict, "TOOLATE": http.StatusConflict, "OOM": http.StatusServiceUnavailable,
	"MISCONF": http.StatusServiceUnavailable, "NOREPL": http.StatusServiceUnavailable, "LOADING": http.StatusServiceUnavailable,
	"LEAVING": http.StatusServiceUnavailable, "TRYAGAIN": http.StatusServiceUnavailable, "INCOMPLETE": http.StatusServiceUnavailable,
	"WRONGTYPE": http.StatusConflict, "NOTSAFE": http.StatusServiceUnavailable,
}

func (f Fault) problem() *problem {
	code, text, _ := strings.Cut(string(f), " ")
	status, ok := statuses[code]
	switch {
	case "ERR "+text == fault.Unanswered: // it has no code of its own
		status = http.StatusServiceUnavailable
	case !ok:
		status = http.StatusBadRequest
	}
	return &problem{status, code, text}
}

// asProblem converts an error to a problem.
func asProblem(err error) *problem {
	if p, ok := errors.AsType[*problem](err); ok {
		return p
	}
	if f, ok := errors.AsType[Fault](err); ok {
		return f.problem()
	}
	return &problem{http.StatusServiceUnavailable, "ERR", err.Error()}
}

// writeError answers with an error in JSON.
func writeError(w http.ResponseWriter, err error) {
	p := asProblem(err)
	var silent silentNodes
	silent.addFrom(err)
	writeJSON(w, p.status, silent.mark(map[string]any{"error": p}))
}
