package acl

import (
	"slices"
	"strings"
)

// nodeCommands affect the whole node.
var nodeCommands = []string{"acl", "backup", "client|pause", "cluster", "config", "shutdown"}

// Warning says which commands for the whole node a tenant has got through a category, probably by accident. It is "" if there
// are none.
func (u *User) Warning() string {
	if !u.Tenant() {
		return ""
	}
	var forbid []string
	for _, name := range nodeCommands {
		if u.May(rightsByName[name]) && !slices.Contains(u.commandRules, "+"+name) {
			forbid = append(forbid, "-"+name)
		}
	}
	if len(forbid) == 0 {
		return ""
	}
	return "this user may control the whole node, although it has only some queues; add " +
		strings.Join(forbid, " ") + ", or the same rules with + if that is meant"
}
