package cluster

import "strings"

// These begin the line of nodes.conf that has the voters of the majority rule. Package quorum reads the rest. Version 0.7 crashes on its
// own line unless the rule is on, but drops the new one.
const (
	votersPrefix   = "vars quorum "
	votersPrefix07 = "vars voters "
)

// parseVoters keeps the voters, if a line of nodes.conf has them.
func (i *Identity) parseVoters(line string) {
	for _, prefix := range []string{votersPrefix, votersPrefix07} {
		if voters, ok := strings.CutPrefix(line, prefix); ok {
			i.voters.Store(&voters)
		}
	}
}

// Voters returns what SetVoters has last saved.
func (i *Identity) Voters() string {
	if voters := i.voters.Load(); voters != nil {
		return *voters
	}
	return ""
}

// SetVoters saves a line of text in nodes.conf. It does not block: a running Cluster writes the file in the background, and Save does
// so before there is one.
func (i *Identity) SetVoters(voters string) {
	i.voters.Store(&voters)
	signal(i.unsaved)
}
