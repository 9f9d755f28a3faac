package scan

import (
	"math"

	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
	"github.com/disqo/disqo/server/internal/glob"
)

// ErrCursor is Redis' error for a cursor that is no number.
const ErrCursor fault.Reply = "ERR invalid cursor"

// Filter has the options of SCAN and ZSCAN.
type Filter struct {
	Pattern string
	Count   int64
	Type    *string // in lower case; nil: any
}

// ParseFilter parses the words after the cursor. Only keys have a type.
func ParseFilter(words [][]byte, ofKeys bool) (Filter, error) {
	f := Filter{Pattern: "*", Count: 10}
	for i := 0; i < len(words); i += 2 {
		switch {
		case i+1 == len(words):
			return f, fault.ErrSyntax
		case arg.Is(words[i], "MATCH"):
			f.Pattern = glob.Simplify(string(words[i+1]))
		case arg.Is(words[i], "COUNT"):
			n, ok := arg.StrictInt(words[i+1])
			if !ok {
				return f, fault.ErrNotInteger
			}
			if n < 1 {
				return f, fault.ErrSyntax
			}
			f.Count = min(n, math.MaxInt32/10)
		case arg.Is(words[i], "TYPE") && ofKeys:
			f.Type = new(arg.Lower(words[i+1]))
		default:
			return f, fault.ErrSyntax
		}
	}
	return f, nil
}

// Matches reports whether a name fits the pattern. Only the pattern * matches the empty name.
func (f *Filter) Matches(name string) bool { return f.Pattern == "*" || glob.Match(f.Pattern, name) }
