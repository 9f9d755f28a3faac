package arg

import (
	"strings"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/config"
	"github.com/disqo/disqo/server/internal/fault"
)

// UsageError returns the error for a wrong or missing argument args[i] of a command or subcommand. It adds a suggestion
// or the usage to begin.
func UsageError(begin fault.Reply, name string, args [][]byte, i int) fault.Reply {
	line, words := catalog.UsageOf(name)
	if i == len(args) {
		return begin + ": a word is missing, try " + fault.Reply(line)
	}
	word := args[i]
	for _, w := range words {
		if !Is(word, w) {
			continue
		}
		if i+valuesOf(line, w) >= len(args) {
			return begin + fault.Reply(": a value of "+w+" is missing, try "+line)
		}
		return fault.WithAdvice(begin, word, "try "+line)
	}
	if similar := config.Nearest(string(word), words); similar != "" {
		return fault.WithAdvice(begin, word, "did you mean '"+similar+"'?")
	}
	return fault.WithAdvice(begin, word, "try "+line)
}

// valuesOf returns the number of values of an option, according to a usage line.
func valuesOf(line, option string) int {
	_, rest, _ := strings.Cut(line, option+" ")
	if end := strings.IndexAny(rest, "[]|"); end >= 0 {
		rest = rest[:end]
	}
	return len(strings.Fields(rest))
}
