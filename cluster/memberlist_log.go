package cluster

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"unicode"

	"github.com/disqo/disqo/cluster/admission"
)

const (
	logBytesMax  = 512 // of one line of memberlist
	logKindBytes = 40  // two lines that begin with the same bytes count as the same
)

// memberlistLog receives memberlist's log, one line in each Write: "[LEVEL] memberlist: text".
type memberlistLog struct {
	log   *slog.Logger
	lines *admission.Lines

	refused *atomic.Int64 // counts lines that match userMistakes
}

// normalLines are parts of lines that are normal when nodes come and go. They are logged at debug level, because
// member_changes.go logs what matters.
var normalLines = []string{
	"Failed to send", "Failed fallback TCP ping", "Failed UDP ping", "Push/Pull with", "Refuting",
	"for unexpected node", "Failed push/pull merge", "ignoring alive message", "Failed to push local state",
	"Failed to receive and remove", "failed to receive and remove", "Failed to send ack", "failed to receive: EOF", "connection reset",
	"use of closed network connection", "broken pipe", "Failed to shutdown", "i/o timeout", "over TCP but UDP probes failed", "Failed to read remote state: EOF",
	"forcibly closed", "connection was aborted", // a reset and a broken pipe on Windows
}

// adviceSameCluster ends each line about a node with the wrong secret or name.
const adviceSameCluster = "; give all nodes of a cluster the same cluster-secret and cluster-name"

// userMistakes are parts of lines that a user can do something about, each with a line that explains the cause.
var userMistakes = []struct{ part, line string }{
	{"unacceptable label", "cluster: a node with another cluster-name tried to talk to this one"},
	{"ecrypt", "cluster: a node with another cluster-secret tried to talk to this one"},
	{"encryption is not configured", "cluster: a node with a cluster-secret tried to talk to this one, which has none"},
	{"is not encrypted", "cluster: a node without the cluster-secret tried to talk to this one"},
}

func (b memberlistLog) Write(line []byte) (int, error) {
	level := slog.LevelDebug
	text := bytes.TrimSpace(line)
	if rest, ok := bytes.CutPrefix(text, []byte("[WARN] ")); ok {
		level = slog.LevelWarn
		text = rest
	} else if i := bytes.IndexByte(text, ' '); i > 0 && bytes.HasPrefix(text, []byte("[ERR")) {
		level = slog.LevelWarn
		text = text[i+1:]
	}
	if level == slog.LevelDebug && !b.log.Enabled(context.Background(), level) {
		return len(line), nil
	}
	b.emit(level, string(text[:min(len(text), logBytesMax)]))
	return len(line), nil
}

func (b memberlistLog) emit(level slog.Level, text string) {
	host := ""
	if _, from, ok := strings.CutLast(text, "from="); ok { // the last one: an unknown host may control the text before it
		host, _, _ = strings.Cut(from, " ")
		host = host[:max(0, strings.LastIndexByte(host, ':'))]
	}
	for _, e := range userMistakes {
		if level == slog.LevelWarn && strings.Contains(text, e.part) {
			b.refused.Add(1)
			b.lines.Say(level, admission.Unknown(host), e.line+adviceSameCluster, "from", host)
			return
		}
	}
	for _, part := range normalLines {
		if strings.Contains(text, part) {
			level = slog.LevelDebug
		}
	}
	if level == slog.LevelDebug {
		b.log.Debug("cluster: gossip", "text", text)
		return
	}
	kind := text[:min(len(text), logKindBytes)]
	kind = kind[:len(kind)-len(strings.TrimLeftFunc(kind, func(r rune) bool { return r != '"' && !unicode.IsDigit(r) }))]
	b.lines.Say(level, admission.Unknown(host+" "+kind),
		"cluster: gossip reports a problem; if it persists, check the network and the other nodes' logs", "text", text)
}
