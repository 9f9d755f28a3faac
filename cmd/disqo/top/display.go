package top

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// display has all that is drawn. It is a value: a copy keeps what was shown at that time, for the pause key.
type display struct {
	*options
	now    *sample // the latest sample; nil before the first
	rows   []row   // the queues of the latest sample
	gap    bool    // samples failed since the latest sample, so the next rates would be wrong
	away   string  // why the latest attempt failed; "" if it succeeded
	by     order
	paused bool

	forScript bool // the output goes to a file or a pipe, so its words and columns are fixed
}

// setSample shows a new sample.
func (p *display) setSample(s *sample) {
	before := p.now
	if p.gap {
		before = nil
	}
	p.now = s
	p.rows = rows(before, s)
	p.gap = false
	p.away = ""
}

// setError shows that the broker did not answer. The latest sample stays visible. wait is the time before the next
// attempt.
func (p *display) setError(err error, wait time.Duration) {
	p.gap = true
	p.away = fmt.Sprintf("away: %v; next try in %s", err, wait)
}

// lines draws the display for a terminal of this size. If height is 0, it returns all lines and leaves out the line
// with the keys.
func (p *display) lines(width, height int) []line {
	list := p.head(width)
	foot := p.now.gaps()
	if height > 0 {
		foot = append(foot, p.keys())
		const titles = 4 // two blank lines and two headers
		list = append(list, p.nodes(max(1, (height-len(list)-len(foot)-titles)/2))...)
		list = append(list, p.queues(width, max(0, height-len(list)-len(foot)-2))...)
		for len(list)+len(foot) < height {
			list = append(list, line{})
		}
		list = append(list[:max(0, height-len(foot))], foot...)
		return list[:min(height, len(list))]
	}
	list = append(list, p.nodes(len(p.now.nodes))...)
	list = append(list, p.queues(width, len(p.rows))...)
	return append(list, foot...)
}

// head returns the lines about the broker itself.
func (p *display) head(width int) []line {
	s := p.now
	id := "-"
	if len(s.nodes) > 0 && s.nodes[0].self {
		id = fmt.Sprintf("%.8s", s.nodes[0].id)
	}
	first := line{{strong, "disqo " + s.info["disqo_version"]}}
	if s.info["loading"] == "1" {
		first = append(first, span{warn, " loading, " + s.info["loading_loaded_perc"] + " %,"})
	}
	if p.paused {
		first = append(first, span{warn, " paused"})
	}
	first = append(first, span{plain, fmt.Sprintf(" at %s   node %s   up %s   every %s", p.Addr, id, formatAge(s.number("uptime_in_seconds")), p.interval)})
	if p.away != "" {
		first = line{{bad, p.away}}
	}
	return slices.Concat([]line{first, p.memory(width)}, p.health(width), p.refusal(), []line{
		{{plain, p.jobs()}},
		append(line{{plain, fmt.Sprintf("clients %s, %s blocked   ops/s %s   aof ", formatCount(s.number("connected_clients")),
			formatCount(s.number("blocked_clients")), formatCount(s.number("instantaneous_ops_per_sec")))}}, p.log()...),
	})
}

// jobs returns the numbers of jobs by state.
func (p *display) jobs() string {
	s := p.now
	hasTotals := s.cluster || s.seesAllJobs() && !s.more
	detailed := hasTotals && !p.forScript
	if !s.cluster && !detailed {
		return fmt.Sprintf("jobs    %s queued, %s active, %s delayed, %s dead, %s wait-repl", formatCount(s.number("jobs_queued")),
			formatCount(s.number("jobs_active")), formatCount(s.number("jobs_delayed")), formatCount(s.number("jobs_dead")), formatCount(s.number("jobs_wait_repl")))
	}
	var sum queue
	for _, q := range s.queues {
		sum.length += q.length
		sum.active += q.active
		sum.delayed += q.delayed
		sum.dead += q.dead
		sum.retrying += q.retrying
	}
	if detailed {
		scope := "jobs   "
		if s.cluster {
			scope = "cluster"
		}
		return fmt.Sprintf("%s %s queued, %s leased, %s retrying, %s delayed, %s dead", scope, formatCount(sum.length),
			formatCount(sum.active), formatCount(sum.retrying), formatCount(sum.delayed-sum.retrying), formatCount(sum.dead))
	}
	return fmt.Sprintf("cluster %s queued, %s active, %s delayed, %s dead", formatCount(sum.length), formatCount(sum.active),
		formatCount(sum.delayed), formatCount(sum.dead))
}

// gaps returns a warning for each way in which the sample is incomplete.
func (s *sample) gaps() (list []line) {
	add := func(format string, a ...any) { list = append(list, line{{warn, fmt.Sprintf(format, a...)}}) }
	switch {
	case s.refused:
		add("incomplete: this node cannot report the queues")
	case len(s.queues) == 0 || !s.more:
	case s.cluster:
		add("only %d queues of the cluster were looked at and counted", len(s.queues))
	default:
		add("%d of %s queues were looked at", len(s.queues), s.info["registered_queues"])
	}
	if len(s.silent) > 0 {
		short := make([]string, len(s.silent))
		for i, id := range s.silent {
			short[i] = fmt.Sprintf("%.8s", id)
		}
		add("incomplete: no answer from %s", strings.Join(short, ", "))
	}
	return list
}

// log returns the state of the append-only file.
func (p *display) log() line {
	l := line{{plain, p.now.info["aof_state"]}}
	if p.now.info["aof_rewrite_in_progress"] == "1" {
		l = append(l, span{plain, ", rewriting"})
	}
	if p.now.info["aof_last_write_status"] == "err" {
		l = append(l, span{bad, ", last write failed"})
	}
	return l
}

// keys returns the last line, which lists the keys.
func (p *display) keys() line {
	var l line
	for _, o := range orders {
		text := span{plain, string(rune(o.by)) + " " + o.name}
		if o.by == p.by {
			text = span{strong, "[" + text.text + "]"}
		}
		l = append(l, text, span{plain, "  "})
	}
	return append(l, span{plain, "  p pause  q quit"})
}
