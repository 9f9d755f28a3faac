package servertest

import (
	"log/slog"
	"testing"

	"github.com/disqo/disqo/server"
)

// StartLogged starts a broker in this process, and records its log for the test.
func StartLogged(t testing.TB, directives ...string) (*Server, *Log) {
	t.Helper()
	log := &Log{}
	return StartWith(t, func(o *server.Options) { o.Log = slog.New(slog.NewTextHandler(log, nil)) }, directives...), log
}
