package cluster

// votersPrefix begins the line of nodes.conf that has the voters of cluster-require-majority. Package quorum reads the rest.
const votersPrefix = "vars voters "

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
