package main

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// counters has what was counted until some time.
type counters struct {
	at    time.Time
	jobs  float64
	nodes []nodeCounters
}

type nodeCounters struct{ cpu, messages, bytes float64 }

// sample is one measurement. The costs are those of all nodes, for one job.
type sample struct {
	rate            float64
	messages, bytes float64
	microseconds    float64 // of CPU time
	busiest         float64 // the largest share of a node in the CPU time, in percent
}

func (c counters) since(before counters) sample {
	jobs := c.jobs - before.jobs
	s := sample{rate: jobs / c.at.Sub(before.at).Seconds()}
	var all, most float64
	for i, n := range c.nodes {
		used := n.cpu - before.nodes[i].cpu
		all += used
		most = max(most, used)
		s.messages += (n.messages - before.nodes[i].messages) / jobs
		s.bytes += (n.bytes - before.nodes[i].bytes) / jobs
	}
	s.microseconds = 1e6 * all / jobs
	s.busiest = 100 * most / all
	return s
}

func (s sample) String() string {
	return fmt.Sprintf("%.0f jobs a second; %.1f messages, %.0f bytes and %.0f us each; busiest node %.0f%%",
		s.rate, s.messages, s.bytes, s.microseconds, s.busiest)
}

// cell names a setup with a number of nodes.
type cell struct {
	setup string
	size  int
}

type report struct {
	sizes   []int
	setups  []setup
	samples map[cell][]sample
}

// String returns a table in Markdown for each figure, with the medians.
func (r *report) String() string {
	return strings.Join([]string{
		r.table("jobs per second", "%.0f", func(s sample) float64 { return s.rate }),
		r.table("messages between nodes for a job", "%.1f", func(s sample) float64 { return s.messages }),
		r.table("bytes between nodes for a job", "%.0f", func(s sample) float64 { return s.bytes }),
		r.table("microseconds of CPU for a job", "%.0f", func(s sample) float64 { return s.microseconds }),
		r.table("busiest node's share of the CPU time", "%.0f%%", func(s sample) float64 { return s.busiest }),
	}, "\n")
}

// table has a column for each size, and one that divides the last by the first.
func (r *report) table(title, format string, figure func(sample) float64) string {
	var b strings.Builder
	first := r.sizes[0]
	last := r.sizes[len(r.sizes)-1]
	fmt.Fprintf(&b, "| %s |", title)
	for _, size := range r.sizes {
		fmt.Fprintf(&b, " %d nodes |", size)
	}
	fmt.Fprintf(&b, " %d / %d |\n|---|%s\n", last, first, strings.Repeat("--:|", len(r.sizes)+1))
	for _, s := range r.setups {
		at := func(size int) float64 { return median(r.samples[cell{s.name, size}], figure) }
		fmt.Fprintf(&b, "| %s |", s.name)
		for _, size := range r.sizes {
			fmt.Fprintf(&b, " "+format+" |", at(size))
		}
		fmt.Fprintf(&b, " %.2f |\n", at(last)/at(first))
	}
	return b.String()
}

func median(samples []sample, figure func(sample) float64) float64 {
	var values []float64
	for _, s := range samples {
		values = append(values, figure(s))
	}
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}
