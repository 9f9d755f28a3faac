package cluster

import (
	"regexp"
	"strings"
)

// validZone reports whether a text is the name of a zone, or empty. The directive zone accepts the same.
var validZone = regexp.MustCompile(`^[A-Za-z0-9._-]{0,63}$`).MatchString

// nodes.conf has a line "vars zone <id> <name>" for each peer with a zone. So a node that starts knows the zones before
// gossip reports them, also those of nodes that are down. Other versions ignore lines that begin with vars.
const zoneLine = "vars zone "

// formatZones returns these lines.
func formatZones(peers []Member) string {
	var b strings.Builder
	for _, m := range peers {
		if m.Zone != "" {
			b.WriteString(zoneLine + m.ID + " " + m.Zone + "\n")
		}
	}
	return b.String()
}

// parseZone sets the zone of one of the peers, if a line of nodes.conf has it.
func parseZone(line string, peers []Member) {
	rest, isZone := strings.CutPrefix(line, zoneLine)
	id, zone, _ := strings.Cut(rest, " ")
	for i := range peers {
		if isZone && peers[i].ID == id && validZone(zone) {
			peers[i].Zone = zone
		}
	}
}
