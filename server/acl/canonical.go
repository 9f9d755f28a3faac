package acl

import (
	"slices"
	"strings"
)

// CanonicalRights describes whether the user may log in, and what it may do. The text does not depend on the order or the spelling
// of the rules that gave these rights.
func (u *User) CanonicalRights() string {
	rights := u.rights
	if rights.includeQGet() {
		rights = rights.with(rightQGet)
	}
	words := append(strings.Fields(u.Patterns()+" "+u.ChannelPatterns()), u.Flags()[0], rights.String())
	slices.Sort(words)
	return strings.Join(words, " ")
}

// CanonicalPasswords describes the user's passwords, whatever their order. The text is secret, because it has their hashes.
func (u *User) CanonicalPasswords() string {
	if u.NoPass {
		return "nopass"
	}
	return strings.Join(slices.Sorted(slices.Values(u.Hashes())), " ")
}
