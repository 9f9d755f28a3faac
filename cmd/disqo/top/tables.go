package top

import (
	"cmp"
	"fmt"
	"slices"
)

// nodes draws a blank line, a header and at most `most` lines about nodes.
func (p *display) nodes(most int) []line {
	list := []line{{}, {{header, alignLeft("NODE", 10) + alignLeft("ADDRESS", 32) + alignLeft("STATE", 20) + alignLeft("LINK", 6) + alignRight("ROUND TRIP", 12)}}}
	shown := p.now.nodes
	if len(shown) > most {
		shown = shown[:max(0, most-1)]
	}
	for _, n := range shown {
		link, style := "up", plain
		switch {
		case n.self:
			link = "-"
		case !n.linked:
			link = "down"
		}
		if !n.fine() {
			style = bad
		}
		list = append(list, line{{style, alignLeft(fmt.Sprintf("%.8s", printable(n.id)), 10) + alignLeft(printable(n.addr), 31) + " " +
			alignLeft(printable(n.state), 19) + " " + alignLeft(link, 6) + alignRight(formatRoundTrip(n.roundTrip), 12)}})
	}
	if rest := len(p.now.nodes) - len(shown); rest > 0 {
		list = append(list, line{{plain, fmt.Sprintf("and %d more", rest)}})
	}
	return list
}

// column is a column of the table of queues.
type column struct {
	title string
	width int
	by    order // the order that sorts by this column; 0 if none
	text  func(r *row) string
}

// columns are those that the table always has, except the name.
var columns = []column{
	{"LENGTH", 8, byLength, func(r *row) string { return formatCount(r.length) }},
	{"IN/S", 7, byIn, func(r *row) string { return formatRate(r.inRate) }},
	{"OUT/S", 7, byOut, func(r *row) string { return formatRate(r.outRate) }},
	{"ACTIVE", 7, 0, func(r *row) string { return formatCount(r.active) }},
	{"DELAYED", 8, 0, func(r *row) string { return formatCount(r.delayed) }},
	{"DEAD", 7, byDead, func(r *row) string { return formatCount(r.dead) }},
	{"OLDEST", 8, 0, func(r *row) string {
		if r.length == 0 {
			return "-"
		}
		return formatAge(r.age)
	}},
	{"PAUSE", 6, 0, func(r *row) string {
		if r.pause == "none" {
			return "-"
		}
		return r.pause
	}},
}

// waitsColumn says which limit holds the jobs of a queue back.
var waitsColumn = column{"WAITS", 8, 0, func(r *row) string { return cmp.Or(printable(r.waitsFor), "-") }}

// columnsFor returns the columns for a width. waitsColumn is among them if it fits, and if some queue has settings.
func (p *display) columnsFor(width int) []column {
	all := append(slices.Clone(columns), waitsColumn)
	for _, c := range all {
		width -= c.width
	}
	if width < nameMin || !slices.ContainsFunc(p.rows, func(r row) bool { return r.hasSettings }) {
		return columns
	}
	return all
}

// nameMin is the least width of the column for the name, in characters.
const nameMin = 12

// queues draws a blank line, a header and at most `most` queues.
func (p *display) queues(width, most int) []line {
	space, shown := width, p.columnsFor(width)
	title := line{}
	for _, c := range shown {
		space -= c.width
		style := header
		if c.by == p.by {
			style = header + ";" + strong
		}
		title = append(title, span{style, alignRight(c.title, c.width)})
	}
	space = max(nameMin, space)
	list := []line{{}, append(line{{header, alignLeft("QUEUE", space)}}, title...)}
	if p.options.rows > 0 {
		most = min(most, p.options.rows)
	}
	sorted := slices.Clone(p.rows)
	p.by.sort(sorted)
	for _, r := range sorted[:min(most, len(sorted))] {
		l := line{{plain, alignLeft(name(r.name), space)}}
		for _, c := range shown {
			l = append(l, span{p.styleOf(c.by, &r), alignRight(c.text(&r), c.width)})
		}
		list = append(list, l)
	}
	return list
}

// styleOf highlights dead jobs.
func (p *display) styleOf(column order, r *row) style {
	if column == byDead && r.dead > 0 {
		return bad
	}
	return plain
}
