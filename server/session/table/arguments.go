package table

import (
	"strings"

	"github.com/disqo/disqo/server/command/catalog"
	"github.com/disqo/disqo/server/internal/arg"
	"github.com/disqo/disqo/server/internal/fault"
)

// ValidArgCount reports whether the command has the right number of arguments.
func ValidArgCount(c *catalog.Command, args [][]byte) bool {
	n := len(args)
	if c.Arity <= 0 {
		return n >= -c.Arity
	}
	if n == c.Arity+2 && c.Flags&catalog.TakesFull != 0 && c.Flags&catalog.TakesCluster != 0 {
		fullFirst := arg.Is(args[n-2], "FULL") && goesWithFull(c, args[n-1])
		scopeFirst := goesWithFull(c, args[n-2]) && arg.Is(args[n-1], "FULL")
		return fullFirst || scopeFirst
	}
	if n != c.Arity+1 {
		return n == c.Arity || (n == c.Arity+2 || n == c.Arity+4) && namesText(c, args)
	}
	full := c.Flags&catalog.TakesFull != 0 && arg.Is(args[n-1], "FULL")
	cluster := c.Flags&catalog.TakesCluster != 0 && arg.ScopeOf(args[n-1]) != arg.ScopeUnset
	result := c.Flags&catalog.TakesResult != 0 && arg.Is(args[n-1], "WITHRESULT")
	return full || cluster || result
}

// namesText reports whether a command has the option PROGRESS or BODY, with or without its text.
func namesText(c *catalog.Command, args [][]byte) bool {
	return c.Flags&catalog.TakesTexts != 0 && len(args) > c.Arity && (arg.Is(args[c.Arity], "PROGRESS") || arg.Is(args[c.Arity], "BODY"))
}

// goesWithFull reports whether a word names a scope that the command takes together with FULL.
func goesWithFull(c *catalog.Command, word []byte) bool {
	scope := arg.ScopeOf(word)
	if scope == arg.ScopeCluster {
		return c.Flags&catalog.TakesBoth != 0
	}
	return scope == arg.ScopeLocal
}

// ArgCountError returns the error for a wrong number of arguments.
func ArgCountError(c *catalog.Command, args [][]byte) string {
	text := fault.Reply("ERR wrong number of arguments for '" + c.Name + "' command")
	hasExtraWord := c.Flags&(catalog.TakesFull|catalog.TakesCluster|catalog.TakesResult) != 0 && len(args) == c.Arity+1
	if hasExtraWord || namesText(c, args) {
		text = arg.UsageError(text, strings.ToUpper(c.Name), args, c.Arity)
	}
	return string(text)
}

// FullName returns the name of a command, with its subcommand if it has one: "client|list".
func FullName(cmd *catalog.Command, args [][]byte) string {
	if len(args) > 1 {
		sub := arg.Lower(args[1][:min(len(args[1]), LongestName)])
		if line, _ := catalog.UsageOf(strings.ToUpper(cmd.Name + " " + sub)); line != "" {
			return cmd.Name + "|" + sub
		}
	}
	return cmd.Name
}
