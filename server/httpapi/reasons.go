package httpapi

import (
	"bytes"
	"cmp"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/disqo/disqo/store/similar"
)

// This file groups and selects jobs by their reasons.

// reasonsMax is the number of groups after which a page ends.
const reasonsMax = 1000

// reasons handles GET /v1/queues/{q}/reasons. A reason may be on several pages; the client adds up its counts.
func (g gateway) reasons(w http.ResponseWriter, r *http.Request) {
	p := parameters(r)
	bySimilar, err := boolParameter(p, "similar", false)
	if err != nil {
		writeError(w, err)
		return
	}
	p["count"] = cmp.Or(p["count"], strconv.Itoa(pageMax))
	s, size, err := newScan(p, "JSCAN", newCommand("QUEUE", r.PathValue("queue"), "STATE", "dead", "REPLY", "reasons"))
	groups := reasonGroups{similar: bySimilar, byName: map[string]*reasonGroup{}}
	for clock, more := startPageClock(), err == nil; more; {
		var items []any
		items, s.cursor, err = g.step(r, s, size)
		for i := 0; i+1 < len(items); i += 2 {
			reason, _ := items[i].([]byte)
			n, _ := items[i+1].(int64)
			groups.add(reason, n)
		}
		more = err == nil && s.cursor != "0" && len(groups.byName) < reasonsMax && clock.allowsStep()
	}
	if err != nil {
		writeError(w, err)
		return
	}
	writeJSON(w, http.StatusOK, s.silent.mark(map[string]any{"cursor": s.cursor, "reasons": groups.objects()}))
}

// reasonGroups counts jobs by their reasons or, with similar, by the patterns of these.
type reasonGroups struct {
	similar bool
	byName  map[string]*reasonGroup
}

type reasonGroup struct {
	jobs    int64
	example []byte // the reason that sorts first, so that it stays the same between requests
	varies  bool   // the group has other reasons too
}

func (gs reasonGroups) add(reason []byte, jobs int64) {
	name := reason
	if gs.similar {
		name = similar.Pattern(reason)
	}
	group := gs.byName[string(name)]
	if group == nil {
		group = &reasonGroup{example: bytes.Clone(reason)}
		gs.byName[string(name)] = group
	}
	order := bytes.Compare(reason, group.example)
	if order < 0 {
		group.example = bytes.Clone(reason)
	}
	group.jobs += jobs
	group.varies = group.varies || order != 0
}

// objects returns the groups for JSON, the largest first.
func (gs reasonGroups) objects() []map[string]any {
	names := slices.SortedFunc(maps.Keys(gs.byName), func(a, b string) int {
		return cmp.Or(cmp.Compare(gs.byName[b].jobs, gs.byName[a].jobs), strings.Compare(a, b))
	})
	list := make([]map[string]any, len(names))
	for i, name := range names {
		group := gs.byName[name]
		list[i] = map[string]any{"count": group.jobs}
		putName(list[i], "reason", "reasonKey", []byte(name))
		if gs.similar {
			putName(list[i], "example", "exampleKey", group.example)
			list[i]["varies"] = group.varies
		}
	}
	return list
}

// withReason adds the option of JSCAN or KICK that the parameters reason and similar ask for.
func withReason(cmd [][]byte, r *http.Request) ([][]byte, error) {
	reason, given := exactParameters(r)["reason"]
	bySimilar, err := boolParameter(parameters(r), "similar", false)
	switch {
	case err != nil:
		return nil, err
	case bySimilar && !given:
		return nil, badRequest("similar needs the parameter reason: one error of the group, or its pattern")
	case bySimilar:
		return append(cmd, newCommand("SIMILAR", reason)...), nil
	case given:
		return append(cmd, newCommand("REASON", reason)...), nil
	}
	return cmd, nil
}
