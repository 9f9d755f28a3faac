package page

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

const (
	rateMetric = "jobs_per_second"
	systemsMax = 3 // columns of the table; the data file has the other systems
)

// summary is what the page shows: the throughput of the first systems, with the first size of body of each setup.
type summary struct {
	first   Result // names the commit and the machine
	systems []string
	rows    []row
	rates   map[cell]float64 // thousands of jobs per second
}

// row is a row of the table, and a group of bars in the chart.
type row struct{ setup, bytes, depth string }

type cell struct {
	row
	system, phase string
}

// titles are the names of systems on the page, where they differ from those of package compare.
var titles = map[string]string{"disqo": "Disqo", "disque": "Disque", "list": "Redis list", "stream": "Redis stream"}

func title(system string) string { return cmp.Or(titles[system], system) }

func summarize(results []Result) (*summary, error) {
	s := &summary{rates: map[cell]float64{}}
	if len(results) > 0 {
		s.first = results[0]
	}
	sizes := map[string]string{} // by setup
	for _, r := range results {
		if r.Part != "throughput" || r.Metric != rateMetric {
			continue
		}
		if len(s.systems) < systemsMax && !slices.Contains(s.systems, r.System) {
			s.systems = append(s.systems, r.System)
		}
		at := row{r.Log, r.Bytes, r.Depth}
		if r.Nodes != "1" {
			at.setup += ", " + r.Nodes + " nodes"
		}
		sizes[at.setup] = cmp.Or(sizes[at.setup], r.Bytes)
		if r.Bytes != sizes[at.setup] || !slices.Contains(s.systems, r.System) {
			continue
		}
		rate, err := strconv.ParseFloat(r.Median, 64)
		if err != nil {
			return nil, fmt.Errorf("the throughput of %s: %w", r.System, err)
		}
		if !slices.Contains(s.rows, at) {
			s.rows = append(s.rows, at)
		}
		s.rates[cell{at, r.System, r.Case}] = rate / 1000
	}
	return s, nil
}

// table returns the rates of the phases "produce" and "consume" in Markdown, and where they were measured.
func (s *summary) table() string {
	var b strings.Builder
	b.WriteString("Thousands of jobs per second, produced / consumed:\n\n| setup | bytes | batch |")
	for _, system := range s.systems {
		fmt.Fprintf(&b, " %s |", title(system))
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", 2+len(s.systems)) + "\n")
	for _, r := range s.rows {
		fmt.Fprintf(&b, "| %s | %s | %s |", r.setup, r.bytes, r.depth)
		for _, system := range s.systems {
			if produced, measured := s.rates[cell{r, system, "produce"}]; measured {
				fmt.Fprintf(&b, " %.1f / %.1f |", produced, s.rates[cell{r, system, "consume"}])
			} else {
				b.WriteString(" – |")
			}
		}
		b.WriteString("\n")
	}
	day, _, _ := strings.Cut(s.first.Began, "T")
	fmt.Fprintf(&b, "\nMeasured on %s at commit %s: %s.\n", day, s.first.Commit, s.first.Machine)
	return b.String()
}
