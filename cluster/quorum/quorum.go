// Package quorum says which nodes are a majority under cluster-require-majority.
//
// Members come and go by gossip, and each node hears of that at another time. If nodes counted their members, a minority could become
// a majority by adding or forgetting some. So they count [Voters], which only a leader with a majority changes, in two steps as in
// Raft's joint consensus: between the two, a node needs a majority of the old voters and one of the new voters. A [Plan] says
// which changes are safe.
//
// By default, the rule is in force while there are voters. A leader names the first ones when three nodes run ([Voters.Found]). When
// fewer are left, it first takes the usual steps to those, and then lifts the rule ([Voters.Lift]). So a minority cannot lift it.
//
// The package has no I/O, no clock and no lock.
package quorum

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/disqo/disqo/store/nodeset"
	"github.com/disqo/disqo/store/unit"
)

// Rule says when a node needs a majority.
type Rule uint8

// The values of cluster-require-majority.
const (
	Never     Rule = iota // no
	FromThree             // auto
	Always                // yes
)

// Fewest is the smallest number of voters whose majority survives the loss of one.
const Fewest = 3

// Voters are the nodes whose majority counts. The lists are sorted, and never modified. They are empty before a leader has named
// voters, and after one has lifted the rule.
type Voters struct {
	Version  uint64       // grows with each step
	Term     unit.Millis  // of the leader that took the step
	Old, New []nodeset.ID // the same, except between the two steps of a change
}

// Of returns voters that no leader has named.
func Of(nodes []nodeset.ID) Voters {
	sorted := slices.SortedFunc(slices.Values(nodes), compareIDs)
	return Voters{Old: sorted, New: sorted}
}

func compareIDs(a, b nodeset.ID) int { return bytes.Compare(a[:], b[:]) }

// Exist reports whether there are any voters.
func (v Voters) Exist() bool { return len(v.New) > 0 }

// AreChanging reports whether the voters are between the two steps of a change.
func (v Voters) AreChanging() bool { return !slices.Equal(v.Old, v.New) }

// Has reports whether a node votes, before and after a change that is under way.
func (v Voters) Has(id nodeset.ID) bool {
	return slices.Contains(v.Old, id) && slices.Contains(v.New, id)
}

// IsMajority reports whether some different nodes are a majority.
func (v Voters) IsMajority(nodes []nodeset.ID) bool {
	return isMajorityOf(v.New, nodes) && (!v.AreChanging() || isMajorityOf(v.Old, nodes))
}

func isMajorityOf(voters, nodes []nodeset.ID) bool {
	votes := 0
	for _, id := range nodes {
		if _, found := slices.BinarySearchFunc(voters, id, compareIDs); found {
			votes++
		}
	}
	return 2*votes > len(voters)
}

// Replaces reports whether a node that has other must adopt v.
func (v Voters) Replaces(other Voters) bool {
	return cmp.Or(cmp.Compare(v.Version, other.Version), cmp.Compare(v.Term, other.Term), slices.CompareFunc(v.New, other.New, compareIDs)) > 0
}

// Step returns the leader's next step toward the wanted voters. informed are the nodes that have v. ok is false if no step is due, or if
// the informed nodes would be no majority after it.
func (v Voters) Step(wanted, informed []nodeset.ID, term unit.Millis) (next Voters, ok bool) {
	next = Voters{Version: v.Version + 1, Term: term, Old: v.New, New: v.New}
	if v.Term != term {
		next.Version++ // a new leader overrides the step that the last one may have taken when it was cut off
	} else if !v.AreChanging() {
		next.New = Of(wanted).New
		if len(wanted) == 0 || slices.Equal(next.New, v.New) {
			return v, false
		}
	}
	return next, v.IsMajority(informed) && next.IsMajority(informed)
}

// Repeat returns a step that changes no voter. The nodes that confirm it were alive after it was taken. ok is false if the last change
// is not complete.
func (v Voters) Repeat(informed []nodeset.ID, term unit.Millis) (next Voters, ok bool) {
	next = v
	next.Version++
	return next, v.Term == term && !v.AreChanging() && v.IsMajority(informed)
}

// Found returns the step that puts the rule in force. There is only one, because no node has relied on a majority before. ok is false
// if the founders are too few, or if the other members could found a second majority.
func (v Voters) Found(founders []nodeset.ID, members int, term unit.Millis) (next Voters, ok bool) {
	next = Of(founders)
	next.Version = v.Version + 1
	next.Term = term
	return next, len(founders) >= Fewest && 2*len(founders) > members
}

// Lift returns the step that ends the rule. ok is false unless a majority knows that one or two voters are left.
func (v Voters) Lift(informed []nodeset.ID, term unit.Millis) (next Voters, ok bool) {
	_, settled := v.Repeat(informed, term)
	return Voters{Version: v.Version + 1, Term: term}, settled && len(v.New) < Fewest
}

// overrideSteps is more steps than the lost nodes can have taken without the survivors.
const overrideSteps = 1 << 20

// Override returns voters that replace v without the consent of its majority.
func (v Voters) Override(survivors []nodeset.ID) Voters {
	next := Of(survivors)
	next.Version = v.Version + overrideSteps
	return next
}

const (
	format = "%d %d %s %s"
	nobody = "-"
)

// String returns one line for nodes.conf and for the peers.
func (v Voters) String() string {
	return fmt.Sprintf(format, v.Version, v.Term, formatIDs(v.Old), formatIDs(v.New))
}

func formatIDs(ids []nodeset.ID) string {
	names := make([]string, len(ids))
	for i, id := range ids {
		names[i] = hex.EncodeToString(id[:])
	}
	return cmp.Or(strings.Join(names, ","), nobody)
}

// Parse reads the result of String. An empty text has no voters.
func Parse(text string) (v Voters, err error) {
	if text == "" {
		return v, nil
	}
	var before, after string
	if _, err = fmt.Sscanf(text, format, &v.Version, &v.Term, &before, &after); err == nil {
		v.Old, err = parseIDs(before)
	}
	if err == nil {
		v.New, err = parseIDs(after)
	}
	if err != nil {
		return Voters{}, fmt.Errorf("voters: %w", err)
	}
	return v, nil
}

func parseIDs(list string) (ids []nodeset.ID, err error) {
	if list == nobody {
		return nil, nil
	}
	for name := range strings.SplitSeq(list, ",") {
		raw, err := hex.DecodeString(name)
		if err != nil || len(raw) != len(nodeset.ID{}) {
			return nil, fmt.Errorf("%.50q is not a node id", name)
		}
		ids = append(ids, nodeset.ID(raw))
	}
	return slices.Compact(Of(ids).New), nil
}
