package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const (
	largestNamed = 3   // queues in the warning
	warnShare    = 0.8 // of the limit for new jobs; as in the alert DisqoMemoryNearlyFull
)

// causeTexts explains the values of refusal_cause in INFO.
var causeTexts = map[string]string{
	"memory":       "the memory of this node is full",
	"large-queues": "memory is nearly full, so only small queues may grow",
	"peers":        "too few other nodes have room for the copies",
	"leader":       "the leader's memory is full (lists, sets, tubes, ORDERED)",
	"disk":         "the disk of the append-only file is full",
}

func (s *sample) refuses() bool { return s.info["refuses_new_jobs"] == "1" }

// memory draws a bar that is full when refusals begin.
func (p *display) memory(width int) line {
	s := p.now
	used := s.number("used_memory")
	most := s.number("maxmemory")
	if most <= 0 {
		return line{{plain, "memory  " + formatBytes(used) + ", no limit"}}
	}
	counted := s.number("admission_used")
	limit := max(1, s.number("admission_limit"))
	share := float64(counted) / float64(limit)
	words := formatShare(counted, limit) + " (maxmemory " + formatBytes(most) + ")"
	if p.forScript {
		words = formatShare(used, most)
	}
	style := good
	switch {
	case share >= 1, s.number("memory_level") > 1:
		style = bad
	case share > warnShare:
		style = warn
	}
	cells := min(30, max(0, width-max(40, len("memory  [] ")+len(words))))
	full := int(float64(cells)*min(1, share) + 0.5)
	return line{{plain, "memory  ["}, {style, strings.Repeat("|", full)}, {plain, strings.Repeat(" ", cells-full) + "] "}, {plain, words}}
}

func formatShare(used, most int64) string {
	return fmt.Sprintf("%s of %s, %.0f %%", formatBytes(used), formatBytes(most), 100*float64(used)/float64(most))
}

// refusal says why the node refuses new jobs and what to do. It is empty while the node accepts them.
func (p *display) refusal() []line {
	if !p.now.refuses() {
		return nil
	}
	cause := p.now.info["refusal_cause"]
	list := []line{{{bad, "refuses new jobs: " + cmp.Or(causeTexts[cause], cause)}}}
	if largest := p.largestQueues(); largest != "" {
		if p.now.cluster {
			largest += " (with all copies)"
		}
		list = append(list, line{{warn, "largest queues: " + largest}})
	}
	remedy := "raise maxmemory"
	if cause == "disk" {
		remedy = "free disk space"
	}
	return append(list, line{{warn, "start workers, delete jobs with QPURGE, or " + remedy}})
}

func (p *display) largestQueues() string {
	sorted := slices.Clone(p.rows)
	byMemory.sort(sorted)
	var named []string
	for _, r := range sorted[:min(len(sorted), largestNamed)] {
		if r.bytes > 0 {
			named = append(named, name(r.name)+" "+formatBytes(r.bytes))
		}
	}
	return strings.Join(named, ", ")
}
