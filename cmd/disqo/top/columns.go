package top

import (
	"cmp"
	"slices"
)

// column is a column of the table of queues, after the name.
type column struct {
	title string
	width int
	by    order // the order that sorts by this column; 0 if none
	rank  int   // a narrow terminal loses the columns with the highest ranks, but none of rank 0
	text  func(r *row) string
}

// as returns the column with another title.
func (c column) as(title string) column {
	c.title = title
	c.width = max(c.width, 1+len(title))
	return c
}

var (
	queuedColumn     = column{"QUEUED", 8, byLength, 0, func(r *row) string { return formatCount(r.length) }}
	failingColumn    = column{"FAILING", 8, byFailing, 0, func(r *row) string { return dashUnless(r.failingSince != 0, formatAge(r.failingFor)) }}
	waitsColumn      = column{"WAITS", 8, 0, 1, func(r *row) string { return cmp.Or(printable(r.waitsFor), "-") }}
	retryingColumn   = column{"RETRYING", 9, 0, 2, func(r *row) string { return formatCount(r.retrying) }}
	deadColumn       = column{"DEAD", 7, byDead, 3, func(r *row) string { return formatCount(r.dead) }}
	failedColumn     = column{"FAILED/S", 9, 0, 4, func(r *row) string { return formatRate(r.failedRate) }}
	doneColumn       = column{"DONE/S", 7, 0, 5, func(r *row) string { return formatRate(r.doneRate) }}
	pauseColumn      = column{"PAUSE", 6, 0, 6, func(r *row) string { return dashUnless(r.pause != "none", r.pause) }}
	leasedColumn     = column{"LEASED", 7, 0, 7, func(r *row) string { return formatCount(r.active) }}
	delayedColumn    = column{"DELAYED", 8, 0, 8, func(r *row) string { return formatCount(r.delayed - r.retrying) }}
	allDelayedColumn = column{"DELAYED", 8, 0, 8, func(r *row) string { return formatCount(r.delayed) }}
	oldestColumn     = column{"OLDEST", 8, 0, 9, func(r *row) string { return dashUnless(r.length > 0, formatAge(r.age)) }}
	memoryColumn     = column{"MEMORY", 8, byMemory, 7, func(r *row) string { return dashUnless(r.bytes > 0, formatBytes(r.bytes)) }}
	inColumn         = column{"IN/S", 7, byIn, 10, func(r *row) string { return formatRate(r.inRate) }}
	outColumn        = column{"OUT/S", 7, byOut, 11, func(r *row) string { return formatRate(r.outRate) }}
)

func dashUnless(applies bool, text string) string {
	if applies {
		return text
	}
	return "-"
}

// scriptColumns are those of a file or a pipe. Scripts rely on their titles and places, so new ones go to the end.
var scriptColumns = []column{
	queuedColumn.as("LENGTH"), inColumn, outColumn, leasedColumn.as("ACTIVE"), allDelayedColumn, deadColumn, oldestColumn, pauseColumn, waitsColumn,
	retryingColumn, delayedColumn.as("SCHEDULED"), doneColumn, failedColumn, failingColumn, memoryColumn,
}

// Widths of the column for the name, in characters.
const (
	nameMin    = 12
	nameWanted = 20 // other columns give way to names of up to this length
)

// columnsFor returns the columns for a width. The one that the queues are sorted by is always among them.
func (p *display) columnsFor(width int) []column {
	if p.forScript {
		return scriptColumns
	}
	forName := nameMin
	for _, r := range p.rows {
		_, used := truncate(name(r.name), nameWanted)
		forName = max(forName, used)
	}
	rank := func(c column) int {
		explainsRefusal := c.by == byMemory && p.now.refuses()
		if c.by == p.by || explainsRefusal {
			return 0
		}
		return c.rank
	}
	list := p.usefulColumns()
	for widthOf(list)+forName > width {
		last := slices.MaxFunc(list, func(a, b column) int { return rank(a) - rank(b) })
		if rank(last) == 0 {
			break
		}
		list = slices.DeleteFunc(list, func(c column) bool { return c.title == last.title })
	}
	return list
}

// usefulColumns returns the columns that say something about the present queues.
func (p *display) usefulColumns() []column {
	leased := leasedColumn
	if !p.now.seesAllJobs() {
		leased = leasedColumn.as("ACTIVE") // it includes copies of the jobs of other nodes
	}
	list := []column{queuedColumn, leased, retryingColumn, delayedColumn, deadColumn, inColumn, outColumn, doneColumn, failedColumn, oldestColumn}
	addIfAny := func(c column, has func(r row) bool) {
		if slices.ContainsFunc(p.rows, has) {
			list = append(list, c)
		}
	}
	addIfAny(memoryColumn, func(r row) bool { return r.bytes > 0 })
	addIfAny(pauseColumn, func(r row) bool { return r.pause != "none" })
	addIfAny(waitsColumn, func(r row) bool { return r.hasSettings || r.waitsFor != "" })
	addIfAny(failingColumn, func(r row) bool { return r.failingSince != 0 })
	return list
}

func widthOf(columns []column) (width int) {
	for _, c := range columns {
		width += c.width
	}
	return width
}
