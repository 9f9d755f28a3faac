package quorum

import (
	"slices"

	"github.com/disqo/disqo/store/nodeset"
)

// Plan has the facts from which a leader chooses the next voters. A voter that is in none of the lists loses its vote.
type Plan struct {
	Staying []nodeset.ID // voters, also those that have just fallen silent
	Absent  []nodeset.ID // voters that a majority does not reach
	Leaving []nodeset.ID // voters that still run, and want to give up their vote
	Joining []nodeset.ID // living nodes that have no vote yet
	Living  []nodeset.ID // all nodes that work with the leader, and the leader itself
}

// Voters returns the voters after those changes that are safe now. The other changes wait.
//
//   - A joining node takes the vote of an absent one, which joins again if it returns. So the voters follow replacements at new addresses.
//   - While a voter is down, further nodes join only if the majority would survive the failure of one of them.
//   - A leaving node keeps its vote while the living nodes need it.
//   - It also keeps a vote that makes the number odd. Two of three nodes are easier to find than two of two, even if it stops.
func (p Plan) Voters() []nodeset.ID {
	voters := slices.Concat(p.Staying, p.Joining, p.Absent[min(len(p.Absent), len(p.Joining)):])
	if living := p.countLiving(voters); living < len(voters) && 2*(living-1) <= len(voters) {
		voters = voters[:len(p.Staying)+len(p.Absent)]
	}
	for _, id := range p.livingFirst(p.Leaving) {
		if len(voters)%2 == 0 || 2*p.countLiving(voters) <= len(voters) {
			voters = append(voters, id)
		}
	}
	return Of(voters).New
}

func (p Plan) countLiving(nodes []nodeset.ID) (count int) {
	for _, id := range nodes {
		if slices.Contains(p.Living, id) {
			count++
		}
	}
	return count
}

func (p Plan) livingFirst(nodes []nodeset.ID) []nodeset.ID {
	var living, silent []nodeset.ID
	for _, id := range nodes {
		if slices.Contains(p.Living, id) {
			living = append(living, id)
		} else {
			silent = append(silent, id)
		}
	}
	return append(living, silent...)
}
