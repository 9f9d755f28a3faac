package page

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// The data file has the part "redis" of package compare under these names.
const (
	redisPart     = "redis"
	redisPopsPart = "redis-pops"
)

// ratioTable returns the part "redis" in Markdown: the rates of the first system as multiples of the others. It returns "" if
// the results do not have that part.
func ratioTable(results []Result) (string, error) {
	var systems []string
	var rows []row
	var last Result
	ratios := map[cell]float64{}
	for _, r := range results {
		if !strings.HasPrefix(r.Part, redisPart) || r.Metric != "ratio" {
			continue
		}
		ratio, err := strconv.ParseFloat(r.Median, 64)
		if err != nil {
			return "", fmt.Errorf("the ratio to %s: %w", r.System, err)
		}
		at := rowOf(r)
		if !slices.Contains(rows, at) {
			rows = append(rows, at)
		}
		if !slices.Contains(systems, r.System) {
			systems = append(systems, r.System)
		}
		ratios[cell{at, r.System, r.Case}], last = ratio, r
	}
	if len(rows) == 0 {
		return "", nil
	}
	return markdown(systems, rows, ratios, "%.2f", "produce", "consume", "both") + origin(last), nil
}
