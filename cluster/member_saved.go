package cluster

import (
	"regexp"
	"strings"
)

// validZone reports whether a text is the name of a zone, or empty. The directive zone accepts the same.
var validZone = regexp.MustCompile(`^[A-Za-z0-9._-]{0,63}$`).MatchString

// nodes.conf has a line "vars zone <id> <name>" for each peer with a zone, and a similar one for its host name. So a node that
// starts knows both before gossip reports them, also for nodes that are down. Other versions ignore lines that begin with vars.
const (
	zoneLine     = "vars zone "
	hostnameLine = "vars hostname "
)

// formatNames returns these lines.
func formatNames(peers []Member) string {
	var b strings.Builder
	for _, m := range peers {
		if m.Zone != "" {
			b.WriteString(zoneLine + m.ID + " " + m.Zone + "\n")
		}
		if m.Hostname != "" {
			b.WriteString(hostnameLine + m.ID + " " + m.Hostname + "\n")
		}
	}
	return b.String()
}

// parseName sets the zone or host name of one of the peers, if a line of nodes.conf has it.
func parseName(line string, peers []Member) {
	rest, isZone := strings.CutPrefix(line, zoneLine)
	rest, isHostname := strings.CutPrefix(rest, hostnameLine)
	id, name, _ := strings.Cut(rest, " ")
	for i := range peers {
		switch {
		case peers[i].ID != id:
		case isZone && validZone(name):
			peers[i].Zone = name
		case isHostname:
			peers[i].Hostname = asHostname(name)
		}
	}
}
