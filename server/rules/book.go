package rules

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/tidwall/match"

	"github.com/disqo/disqo/store"
)

// Limits for clients and directives. Each change copies the book, and each new queue is compared with the globs.
const (
	MaxPatterns = 10_000
	MaxGlobs    = 1000
	MaxPattern  = 2048 // bytes

	matchStepsMax = 100 // for each byte of a name, so that no glob takes long
)

// Setting has the options of a pattern, and says where they come from.
type Setting struct {
	Pattern string
	Node    string // the id of the node that has them in its configuration; "": they are from QSET
	*Options
}

// The replicated table has two entries for a pattern, so that a restart does not undo a QSET. Their names begin with these bytes.
// The text of the second one begins with the id of the node.
const (
	fromCommand   = "="
	fromDirective = "@"
)

// EntryName returns the name of a setting's entry in the replicated table.
func (s *Setting) EntryName() string {
	if s.Node == "" {
		return fromCommand + s.Pattern
	}
	return fromDirective + s.Pattern
}

// EntryText returns its text.
func (s *Setting) EntryText() string {
	return strings.TrimSpace(s.Node + " " + strings.Join(s.Words(), " "))
}

// FromEntry returns the setting of an entry. It has no options if text is empty, or after an error.
func FromEntry(name, text string) (*Setting, error) {
	s, words := &Setting{Pattern: name[min(1, len(name)):]}, strings.Fields(text)
	switch {
	case strings.HasPrefix(name, fromCommand):
	case !strings.HasPrefix(name, fromDirective):
		return nil, fmt.Errorf("the entry %.40q is of an unknown kind", name)
	case len(words) == 0:
		s.Node = "nobody"
	default:
		s.Node, words = words[0], words[1:]
	}
	if text == "" {
		return s, nil
	}
	var err error
	s.Options, err = Parse(words)
	return s, err
}

// IsGlob reports whether a pattern can match more than one name.
func IsGlob(pattern string) bool { return strings.ContainsAny(pattern, "*?") }

// CheckPattern returns what is wrong with a pattern, or nil.
func CheckPattern(pattern string) error {
	if pattern == "" || len(pattern) > MaxPattern {
		return fmt.Errorf("a pattern has 1 to %d bytes", MaxPattern)
	}
	return nil
}

// layers has the settings of a pattern. Either may be nil.
type layers struct{ command, directive *Setting }

func (l layers) top() *Setting { return cmp.Or(l.command, l.directive) }

// glob is a pattern with wildcards.
type glob struct {
	prefix   string // what all matching names begin with
	literals int    // characters that stand for themselves
	stars    int
	*Setting
}

func globOf(s *Setting) glob {
	p := s.Pattern
	g := glob{prefix: p[:strings.IndexAny(p, `*?\`)], Setting: s}
	for i := 0; i < len(p); i++ {
		switch p[i] {
		case '*':
			g.stars++
		case '?':
		case '\\':
			i++
			fallthrough
		default:
			g.literals++
		}
	}
	return g
}

// compareGlobs orders globs from the most specific one on. All nodes come to the same order.
func compareGlobs(a, b glob) int {
	return cmp.Or(b.literals-a.literals, a.stars-b.stars, len(b.prefix)-len(a.prefix), cmp.Compare(a.Pattern, b.Pattern))
}

// Book has the settings of all patterns. It never changes. A nil Book is empty.
type Book struct {
	patterns       map[string]layers
	globs          []glob
	limits, quotas int // patterns that have some
}

// With returns a book with some other settings. One without options is removed.
func (b *Book) With(changes ...*Setting) *Book {
	next := &Book{patterns: map[string]layers{}}
	if b != nil {
		*next = Book{maps.Clone(b.patterns), slices.Clone(b.globs), b.limits, b.quotas}
	}
	for _, s := range changes {
		next.put(s)
	}
	if len(next.patterns) == 0 {
		return nil
	}
	return next
}

func (b *Book) put(s *Setting) {
	l := b.patterns[s.Pattern]
	b.list(l.top(), -1)
	layer := &l.command
	if s.Node != "" {
		layer = &l.directive
	}
	if *layer = s; s.Options == nil {
		*layer = nil
	}
	if b.patterns[s.Pattern] = l; l.top() == nil {
		delete(b.patterns, s.Pattern)
	}
	b.list(l.top(), 1)
}

// list adds a setting to the counts and the globs, or with n = -1 removes it. s may be nil.
func (b *Book) list(s *Setting, n int) {
	if s == nil {
		return
	}
	if s.Limited() {
		b.limits += n
	}
	if s.HasQuota() {
		b.quotas += n
	}
	if !IsGlob(s.Pattern) {
		return
	}
	g := globOf(s)
	if at, found := slices.BinarySearchFunc(b.globs, g, compareGlobs); found {
		b.globs = slices.Delete(b.globs, at, at+1)
	} else {
		b.globs = slices.Insert(b.globs, at, g)
	}
}

// Match returns the setting that applies to a queue, or nil.
func (b *Book) Match(queue []byte) *Setting {
	if b == nil {
		return nil
	}
	if s := b.patterns[string(queue)].top(); s != nil && !IsGlob(s.Pattern) {
		return s
	}
	for i := range b.globs {
		g := &b.globs[i]
		if len(queue) < len(g.prefix) || string(queue[:len(g.prefix)]) != g.prefix {
			continue
		}
		if g.Pattern[len(g.prefix):] == "*" {
			return g.Setting
		}
		if ok, _ := match.MatchLimit(string(queue), g.Pattern, matchStepsMax); ok {
			return g.Setting
		}
	}
	return nil
}

// For implements store.Rulebook.
func (b *Book) For(queue []byte) *store.Rules {
	if b == nil {
		return nil
	}
	if s := b.Match(queue); s != nil {
		return &s.Rules
	}
	return nil
}

// Find returns the setting that counts for a pattern, and that of a directive. Either may be nil, and they may be the same.
func (b *Book) Find(pattern string) (top, directive *Setting) {
	if b == nil {
		return nil, nil
	}
	l := b.patterns[pattern]
	return l.top(), l.directive
}

// Patterns returns all patterns in alphabetical order.
func (b *Book) Patterns() []string {
	if b == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(b.patterns))
}

// HasLimits reports whether some queues may have a gate.
func (b *Book) HasLimits() bool { return b != nil && b.limits > 0 }

// HasQuotas reports whether some queues may have MAXJOBS or MAXBYTES.
func (b *Book) HasQuotas() bool { return b != nil && b.quotas > 0 }

// CheckRoom returns an error if a pattern is new, and there are too many.
func (b *Book) CheckRoom(pattern string) error {
	switch top, _ := b.Find(pattern); {
	case b == nil || top != nil:
	case len(b.patterns) >= MaxPatterns:
		return fmt.Errorf("there are settings for %d patterns already; one glob such as 'mail:*' can stand for many queues", MaxPatterns)
	case IsGlob(pattern) && len(b.globs) >= MaxGlobs:
		return fmt.Errorf("there are settings for %d globs already; remove some with QUNSET", MaxGlobs)
	}
	return nil
}
