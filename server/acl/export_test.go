package acl

// WithoutCommandRules returns a copy that has the user's rights, but not the rules that gave them.
func (u *User) WithoutCommandRules() User {
	bare := *u
	bare.commandRules = nil
	return bare
}
