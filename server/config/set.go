package config

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/tidwall/match"
)

// Limits for the pattern of CONFIG GET, so that a malicious pattern costs almost nothing: its length, and the matching
// steps for each byte of a name.
const (
	patternBytesMax = 256
	patternStepsMax = 64
)

// Hook is called before a change. name has the changed directives in lower case, separated by spaces. It is "" if
// Reload makes the change. If the hook returns an error, the configuration does not change, and the client gets the
// error. A hook runs with the lock of the Set held, so it must not call Update, Rewrite or OnChange.
type Hook func(name string, old, new *Config) error

// Pair is a directive and its value in CONFIG GET.
type Pair struct{ Name, Value string }

// compatParameters are answered by CONFIG GET although they are not directives. redis-benchmark does not start without
// an answer to "save".
var compatParameters = []Pair{{Name: "save", Value: ""}}

// Set holds the current configuration. Its methods may be called from any goroutine.
type Set struct {
	current atomic.Pointer[Config]
	file    string   // absolute path; "" = none. Never changes.
	args    []string // the arguments of Load. Never changes.
	asksAOF bool     // see AsksForAOF. Never changes.

	mu    sync.Mutex // protects the fields below, changes of current, and rewrites of the file
	hooks []Hook
	read  *Config // what the file and the options said when they were last read or rewritten

	external map[string]string // by directive: the secret from a file or a variable that was last in use
	warnings []string          // of the last Load or Reload
}

// New returns a Set that starts with a copy of c and has no file.
func New(c *Config) *Set {
	own := *c
	s := &Set{read: &own}
	s.current.Store(&own)
	return s
}

// Get returns the current configuration. It is one atomic load.
func (s *Set) Get() *Config { return s.current.Load() }

// File returns the absolute path of the configuration file, or "" if there is none.
func (s *Set) File() string { return s.file }

// AsksForAOF reports whether the user has asked for an append-only file at the start, and does not just get one by default.
func (s *Set) AsksForAOF() bool { return s.asksAOF }

// Warnings returns what the file and the options probably did not mean, when they were last read. They have no secrets.
func (s *Set) Warnings() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.warnings)
}

// OnChange adds a hook. Hooks are called in the order in which they were added. If a hook refuses a change, earlier
// hooks were already called for it. So add hooks that can refuse before hooks that act.
func (s *Set) OnChange(hook Hook) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.hooks = append(s.hooks, hook)
}

// Update sets directives, as CONFIG SET does. pairs are names and values in turn. Either all of them change or none.
// The error is an *UnknownError if there is no such directive or CONFIG SET cannot change it, and an *InvalidError if
// the value is invalid. Otherwise it wraps the error of a hook.
func (s *Set) Update(pairs ...string) error {
	var names []string
	for i := 0; i < len(pairs); i += 2 {
		d := lookup(pairs[i])
		if d == nil || !d.has(settable) {
			return &UnknownError{Name: pairs[i]}
		}
		names = append(names, d.name)
	}
	var wrong error
	err := s.apply(strings.Join(names, " "), func(c *Config) error {
		for i := 0; i < len(pairs) && wrong == nil; i += 2 {
			wrong = lookup(pairs[i]).apply(c, pairs[i], pairs[i+1:i+2])
		}
		return wrong
	})
	if err != nil && wrong == nil {
		err = fmt.Errorf("CONFIG SET %s: %w", strings.Join(names, " "), err)
	}
	return err
}

// UpdateUsers calls change to modify the users and requirepass. It returns errors of change as they are. change runs
// with the lock of the Set held.
func (s *Set) UpdateUsers(change func(*Config) error) error { return s.apply("user", change) }

// apply edits a copy of the configuration, calls the hooks, and makes the copy current.
func (s *Set) apply(name string, edit func(*Config) error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.applyLocked(name, edit)
}

func (s *Set) applyLocked(name string, edit func(*Config) error) error {
	old := s.Get()
	changed := *old
	if err := edit(&changed); err != nil {
		return err
	}
	for _, hook := range s.hooks {
		if err := hook(name, old, &changed); err != nil {
			return err
		}
	}
	s.current.Store(&changed)
	return nil
}

// Match returns the directives that CONFIG GET shows for a glob pattern with *, ? and \, in any case. Disque's
// directives come first, in Disque's order.
func (s *Set) Match(pattern string) []Pair {
	if len(pattern) > patternBytesMax {
		return nil
	}
	pattern = strings.ToLower(pattern)
	c := s.Get()
	var pairs []Pair
	for i := range table {
		if d := &table[i]; d.has(readable) && matches(d.name, pattern) {
			pairs = append(pairs, Pair{Name: d.name, Value: d.show(c)})
		}
	}
	for _, a := range aliases {
		if matches(a.alias, pattern) {
			pairs = append(pairs, Pair{Name: a.alias, Value: lookup(a.alias).show(c)})
		}
	}
	for _, p := range compatParameters {
		if matches(p.Name, pattern) {
			pairs = append(pairs, p)
		}
	}
	return pairs
}

func matches(name, pattern string) bool {
	ok, _ := match.MatchLimit(name, pattern, patternStepsMax)
	return ok
}
