package servertest

import (
	"log/slog"
	"testing"

	"github.com/disqo/disqo/server"
)

// StartLogged is Start for a test that reads the broker's log.
func StartLogged(t testing.TB, directives ...string) (*Server, *Log) {
	t.Helper()
	log := &Log{}
	return StartWith(t, func(o *server.Options) { o.Log = slog.New(slog.NewTextHandler(log, nil)) }, directives...), log
}
