package acl

import "slices"

// commandRules are the rules that gave a user its rights, in order and in lower case, such as "+@all" and "-keys". Unlike the
// list of allowed commands, they also suit a version that has more commands, or fewer. The slice is never modified.
type commandRules []string

// forbidQGet is the only rule that is valid or not depending on the rules before it.
const forbidQGet = "-qget"

// with returns the rules and one more, without those that it replaces. Each command or category occurs at most once before
// forbidQGet and once after it, which bounds the list.
func (c commandRules) with(rule string) commandRules {
	if rule[1:] == "@all" {
		return commandRules{rule}
	}
	if rule == forbidQGet {
		var compact commandRules
		for _, earlier := range c {
			compact = compact.replacing(earlier)
		}
		return compact.replacing(rule)
	}
	fixed := slices.Index(c, forbidQGet) + 1
	return slices.Concat(c[:fixed], c[fixed:].replacing(rule))
}

// replacing returns a copy that ends with a rule, and has no other rule for the same command or category.
func (c commandRules) replacing(rule string) commandRules {
	others := slices.DeleteFunc(slices.Clone(c), func(earlier string) bool { return earlier[1:] == rule[1:] })
	return append(others, rule)
}
