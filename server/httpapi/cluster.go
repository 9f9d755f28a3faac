package httpapi

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// With cluster=true, a route runs its command with the option CLUSTER. If a node does not answer, the route answers with
// what the others have said, and lists the silent nodes in the field incomplete.

// withCluster adds CLUSTER to a command if the parameter cluster is true.
func withCluster(cmd [][]byte, p map[string]string) ([][]byte, error) {
	cluster, err := boolParameter(p, "cluster", false)
	if cluster {
		cmd = append(cmd, []byte("CLUSTER"))
	}
	return cmd, err
}

// silentNodes has the ids of the nodes that did not answer.
type silentNodes []string

// noAnswer comes before the ids of silent nodes in a reply.
const noAnswer = "no answer from "

// add adds the nodes that the text of a reply names.
func (s *silentNodes) add(text string) {
	_, ids, _ := strings.Cut(text, noAnswer)
	*s = append(*s, strings.Fields(ids)...)
	slices.Sort(*s)
	*s = slices.Compact(*s)
}

// addFrom reports whether an error says that nodes did not answer, and adds them.
func (s *silentNodes) addFrom(err error) bool {
	var fault Fault
	if !errors.As(err, &fault) || !strings.HasPrefix(string(fault), "INCOMPLETE ") {
		return false
	}
	s.add(string(fault))
	return true
}

// cut returns the elements of an array, without the last one if that names silent nodes.
func (s *silentNodes) cut(reply any) []any {
	list, _ := reply.([]any)
	if len(list) == 0 {
		return list
	}
	if text, _ := list[len(list)-1].([]byte); strings.HasPrefix(string(text), "incomplete: "+noAnswer) {
		s.add(string(text))
		return list[:len(list)-1]
	}
	return list
}

// mark adds the field incomplete to an answer if there are silent nodes.
func (s silentNodes) mark(answer map[string]any) map[string]any {
	if len(s) > 0 {
		answer["incomplete"] = s
	}
	return answer
}

// partlyDone finds how many jobs have changed in the error of a command that has not reached all nodes.
var partlyDone = regexp.MustCompile(`^INCOMPLETE [^;0-9]*([0-9]+)`)

// change runs a command whose reply is the number of jobs that it has changed.
func (g gateway) change(r *http.Request, cmd [][]byte, silent *silentNodes) (changed int64, err error) {
	v, err := g.callOne(r, cmd)
	if silent.addFrom(err) {
		if m := partlyDone.FindStringSubmatch(err.Error()); m != nil {
			return strconv.ParseInt(m[1], 10, 64)
		}
	}
	changed, _ = v.(int64)
	return changed, err
}
