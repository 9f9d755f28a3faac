package config

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/disqo/disqo/server/acl"
)

// hidden stands for a secret in a message.
const hidden = "<hidden>"

var (
	// leadingName matches the name at the start of a line, and stray characters before it.
	leadingName = regexp.MustCompile(`^[^\pL\d]*([\pL\d_\p{Pd}]*)`)
	// embeddedSecret matches the text before a secret that has slipped into another value, or that is part of a URL.
	embeddedSecret = regexp.MustCompile(`(?i)(pass|password|secret|secret-also|auth|\buser|rename-command)[\s\pZ=:]|://`)
)

// shownLine returns a line for an error message, without what may be a secret. That includes the values of an unknown
// directive, such as masterauth.
func shownLine(line string) string {
	if strings.Contains(line, "\x00") { // probably UTF-16, where a secret would not be recognized
		return "<no text>"
	}
	line = trimLine(line)
	m := leadingName.FindStringSubmatch(line)
	meant := m[1]
	if lookup(meant) == nil {
		meant = nearestDirective(meant)
	}
	d, _ := lookupSource(meant)
	isPublic := d != nil && !d.has(secret)
	if isPublic || meant == includeName || m[0] == line {
		return withoutSecret(line)
	}
	return excerpt(m[0]) + " " + hidden
}

// withoutSecret shortens a text that should have no secret for an error message. It ends where one seems to begin.
func withoutSecret(text string) string {
	if at := embeddedSecret.FindStringIndex(text); at != nil {
		text = text[:at[1]] + hidden
	}
	return excerpt(text)
}

// unknownDirective returns the error for the first word of a line. It leaves out a value that is attached to the name.
func unknownDirective(word string) error {
	m := leadingName.FindStringSubmatch(word)
	if m[0] != word {
		word = m[0] + "..."
	}
	return &UnknownError{Name: word, Nearest: nearestDirective(m[1])}
}

// withoutPassword replaces a word that is no rule by its number, because it may be a password without its ">".
func withoutPassword(err error, rules []string) error {
	var bad *acl.RuleError
	if !errors.As(err, &bad) || strings.IndexAny(bad.Rule, "+-~&<>#!") == 0 {
		return err
	}
	n := slices.IndexFunc(rules, func(rule string) bool { return strings.HasPrefix(rule, bad.Rule) })
	return fmt.Errorf("rule %d: %s", n+1, bad.Why)
}

// IsPublic reports whether the value of a directive may be logged: it has neither a secret nor the body of a job.
func IsPublic(name string) bool {
	d := lookup(name)
	return d != nil && !d.has(secret) && d.name != "schedule"
}
