package dump

import (
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/internal/glob"
)

// Selector chooses the records that match any of its patterns and any of its states. The zero value chooses all.
type Selector struct {
	Patterns []string // globs for the name of a queue in its database, or for its full name
	States   []string // each may have several, with commas
}

// anyResult is the state that selects all records of the type Result.
const anyResult = "finished"

// Check returns an error if a state is unknown.
func (s *Selector) Check() error {
	for _, list := range s.States {
		for word := range strings.SplitSeq(list, ",") {
			if !slices.Contains([]string{Queued, Delayed, Leased, Dead, anyResult}, stateOf(word)) {
				return fmt.Errorf("unknown state %q: use queued, delayed, leased, dead or finished", word)
			}
		}
	}
	return nil
}

// stateOf returns the state that a user's word stands for.
func stateOf(word string) string {
	word = strings.ToLower(strings.TrimSpace(word))
	if word == "active" {
		return Leased
	}
	return word
}

// Selects reports whether a record is chosen. States choose only jobs and results. Settings are also chosen if they apply to a queue
// that one of the patterns names.
func (s *Selector) Selects(r *Record) bool {
	return s.selectsState(r) && (len(s.Patterns) == 0 || slices.ContainsFunc(s.Patterns, r.matches))
}

func (s *Selector) selectsState(r *Record) bool {
	state := r.State
	if r.Type == Result {
		state = anyResult
	}
	for _, list := range s.States {
		for word := range strings.SplitSeq(list, ",") {
			if stateOf(word) == state {
				return true
			}
		}
	}
	return len(s.States) == 0
}

func (r *Record) matches(pattern string) bool {
	matchesName := func(name []byte) bool {
		applies := r.Type == Settings && glob.Match(string(name), pattern)
		return applies || pattern == "*" || glob.Match(pattern, string(name))
	}
	return matchesName(r.Queue) || (r.DB != 0 && matchesName(r.StoreName()))
}

// Words returns the selector as arguments of EXPORT.
func (s *Selector) Words() (words []string) {
	for _, pattern := range s.Patterns {
		words = append(words, "MATCH", pattern)
	}
	for _, list := range s.States {
		for word := range strings.SplitSeq(list, ",") {
			words = append(words, "STATE", stateOf(word))
		}
	}
	return words
}
