package session

import (
	"slices"
	"unsafe"

	"github.com/disqo/disqo/server/forward/message"
	"github.com/disqo/disqo/server/node/survey"
)

// watch is a list that WATCH has named, with its version at that time. EXEC runs only if that has not changed.
type watch struct {
	list    []byte // its full name
	version survey.Version
}

// Watch is the command WATCH.
func Watch(s *Session, args [][]byte) {
	watched := make([]watch, len(args)-1)
	for i, list := range args[1:] {
		watched[i] = watch{slices.Clone(list), s.Node.Surveys.Version(s.requests.survey, list)}
	}
	if s.guest != nil {
		s.Reply.Bulk(appendWatches(nil, watched)) // the client's node keeps them
	} else {
		s.addWatches(watched)
	}
}

// addWatches completes WATCH. A list that is watched already keeps its earlier version.
func (s *Session) addWatches(watched []watch) {
	if s.watchedNames == nil {
		s.watchedNames = map[string]bool{}
	}
	cfg := s.Config.Get()
	for _, w := range watched {
		if s.watchedNames[string(w.list)] {
			continue
		}
		if len(s.watched) >= cfg.MultiMaxCommands || int64(s.watchedBytes+len(w.list)) > cfg.MultiMaxBytes {
			s.Errorf("ERR a client can watch at most %d lists (multi-max-commands) with names of %d bytes (multi-max-bytes); send UNWATCH",
				cfg.MultiMaxCommands, cfg.MultiMaxBytes)
			return
		}
		s.watched, s.watchedNames[string(w.list)] = append(s.watched, w), true
		s.watchedBytes += 2 * (len(w.list) + int(unsafe.Sizeof(w)))
	}
	s.Reply.Status("OK")
}

// Unwatch is the command UNWATCH.
func Unwatch(s *Session, _ [][]byte) {
	s.unwatch()
	s.Reply.Status("OK")
}

func (s *Session) unwatch() { s.watched, s.watchedNames, s.watchedBytes = nil, nil, 0 }

// hasChanged reports whether a list has changed since WATCH.
func (s *Session) hasChanged(watched []watch) bool {
	return slices.ContainsFunc(watched, func(w watch) bool { return s.Node.Surveys.ChangedSince(s.requests.survey, w.list, w.version) })
}

func appendWatches(b []byte, watched []watch) []byte {
	b = message.AppendNumbers(b, uint64(len(watched)))
	for i := range watched {
		v := &watched[i].version
		b = message.AppendNumbers(message.AppendText(b, watched[i].list), v.Source, v.Change, v.Digest)
	}
	return b
}

func readWatches(f *message.Reader) (watched []watch) {
	for n := f.Number(); n > 0 && !f.Bad; n-- {
		w := watch{list: append([]byte{}, f.Text()...), version: survey.Version{Source: f.Number()}}
		w.version.Change, w.version.Digest = f.Number(), f.Number()
		watched = append(watched, w)
	}
	return watched
}
