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

func rowOf(r Result) row {
	at := row{r.Log, r.Bytes, r.Depth}
	if r.Nodes != "1" {
		at.setup += ", " + r.Nodes + " nodes"
	}
	switch r.Part {
	case redisPopsPart:
		at.setup += ", LPUSH and BRPOP"
	case redisSortedPart:
		at.setup += ", ZADD and ZPOPMIN"
	case redisPrimaryPart:
		at.setup += ", clients at one"
	case beanstalkPart:
		at.setup += ", beanstalk-port"
	}
	return at
}

type cell struct {
	row
	system, phase string
}

// titles are the names of systems on the page, where they differ from those of package compare.
var titles = map[string]string{
	"disqo": "Disqo", "disque": "Disque", "list": "Redis list", "stream": "Redis stream", "redis": "Redis", "redis-wait": "Redis, `WAIT 1`",
}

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
		at := rowOf(r)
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
	return "Thousands of jobs per second, produced / consumed:\n\n" + markdown(s.systems, s.rows, s.rates, "%.1f", "produce", "consume") + origin(s.first)
}

// markdown returns a table with a column for each system. A cell has the value of each phase, in the given format.
func markdown(systems []string, rows []row, values map[cell]float64, format string, phases ...string) string {
	var b strings.Builder
	b.WriteString("| setup | bytes | batch |")
	for _, system := range systems {
		fmt.Fprintf(&b, " %s |", title(system))
	}
	b.WriteString("\n|---|" + strings.Repeat("--:|", 2+len(systems)) + "\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| %s | %s | %s |", r.setup, r.bytes, r.depth)
		for _, system := range systems {
			var texts []string
			for _, phase := range phases {
				if value, measured := values[cell{r, system, phase}]; measured {
					texts = append(texts, fmt.Sprintf(format, value))
				}
			}
			fmt.Fprintf(&b, " %s |", cmp.Or(strings.Join(texts, " / "), "–"))
		}
		b.WriteString("\n")
	}
	return b.String()
}

// origin returns a paragraph that says when and where a result was measured.
func origin(r Result) string {
	day, _, _ := strings.Cut(r.Began, "T")
	return fmt.Sprintf("\nMeasured on %s at commit %s: %s.\n", day, r.Commit, r.Machine)
}
