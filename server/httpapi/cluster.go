package httpapi

import (
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The parameters cluster and local become the options CLUSTER and LOCAL. Without them, the directive command-scope decides. If a node
// does not answer, the route answers with what the others have said, and lists the silent nodes in the field incomplete.

// reach is the option that says which nodes a command covers.
type reach string

const (
	usualNodes reach = "" // as command-scope says
	thisNode   reach = "LOCAL"
	allNodes   reach = "CLUSTER"
	broadcast  reach = "bcast" // allNodes for PAUSE and QPURGE
)

// reachOf returns what the parameters ask for. The route has checked which of them it takes.
func reachOf(p map[string]string) (reach, error) {
	asked := usualNodes
	first := ""
	for _, name := range [...]string{"cluster", "bcast", "local"} {
		if _, given := p[name]; !given {
			continue
		}
		on, err := boolParameter(p, name, false)
		if err != nil {
			return "", err
		}
		named := allNodes
		if on == (name == "local") {
			named = thisNode
		}
		switch {
		case asked == usualNodes, asked == named:
			asked = named
			first = name
		case name == "local":
			return "", badRequest("%s and local contradict each other; give one of them", first)
		default:
			return "", badRequest("cluster and bcast mean the same; give one of them")
		}
	}
	return asked, nil
}

// addTo returns a command with the option.
func (n reach) addTo(cmd [][]byte) [][]byte {
	if n == usualNodes {
		return cmd
	}
	return append(cmd, []byte(n))
}

// isUnified reports whether a request gets the answer that a single node with all jobs would give.
func (g gateway) isUnified(n reach) bool { return n != thisNode && g.broker.CoversCluster() }

// option returns the option for a command that may be forwarded. It leaves out a needless LOCAL.
func (g gateway) option(n reach) reach {
	if n == thisNode && !g.broker.CoversCluster() {
		return usualNodes
	}
	return n
}

// withReach adds the option that the parameters ask for to a scan.
func withReach(cmd [][]byte, p map[string]string) ([][]byte, error) {
	nodes, err := reachOf(p)
	return nodes.addTo(cmd), err
}

// callInScope runs a command at the nodes that the parameters ask for.
func (g gateway) callInScope(r *http.Request, cmd [][]byte) (any, error) {
	nodes, err := reachOf(parameters(r))
	if err != nil {
		return nil, err
	}
	return g.callOne(r, g.option(nodes).addTo(cmd))
}

// withCluster is withReach for a command that does not take LOCAL.
func withCluster(cmd [][]byte, p map[string]string) ([][]byte, error) {
	nodes, err := reachOf(p)
	if nodes == allNodes {
		cmd = nodes.addTo(cmd)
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
	fault, ok := errors.AsType[Fault](err)
	if !ok || !strings.HasPrefix(string(fault), "INCOMPLETE ") {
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

// cutFields is cut for names and values. With CLUSTER, an extra element names the silent nodes, and otherwise the last field does.
func (s *silentNodes) cutFields(reply any) any {
	list, _ := reply.([]any)
	if len(list)%2 == 1 {
		return s.cut(list)
	}
	if text, ok := valueOf(list, "incomplete").([]byte); ok {
		s.add(string(text))
		return list[:len(list)-2]
	}
	return reply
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
