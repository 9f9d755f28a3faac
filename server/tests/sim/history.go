package sim

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/disqo/disqo/store/wire"
)

// writeHistory writes a line if the history of this job is wanted.
func (c *clients) writeHistory(j *job, format string, a ...any) {
	s := c.s
	if s.o.History != nil && s.o.Job == j.number {
		fmt.Fprintf(s.o.History, "%9.3f s  %s\n", float64(s.now)/second, fmt.Sprintf(format, a...))
	}
}

// writeEvent writes a line about a node or a fault, while the job whose history is wanted exists.
func (c *clients) writeEvent(format string, a ...any) {
	if c.s.o.History == nil || c.s.o.Job < 1 || c.s.o.Job > len(c.jobs) {
		return
	}
	if j := c.jobs[c.s.o.Job-1]; c.isKnown(j) || !j.settled() && c.s.now <= j.expires {
		c.writeHistory(j, format, a...)
	}
}

// writeMessage writes a line about a message if it concerns the job whose history is wanted.
func (c *clients) writeMessage(l *link, data []byte, arrives bool) {
	if c.s.o.History == nil || l == nil {
		return
	}
	for _, m := range messagesIn(data) {
		switch j := c.byID[m.ID]; {
		case j == nil:
		case arrives:
			c.writeHistory(j, "node %d receives %v from node %d%s", l.to.num, m.Kind, l.from.num, details(m))
		case l.up:
			c.writeHistory(j, "node %d sends %v to node %d%s", l.from.num, m.Kind, l.to.num, details(m))
		default:
			c.writeHistory(j, "node %d cannot send %v to node %d, which is not connected", l.from.num, m.Kind, l.to.num)
		}
	}
}

// details returns the fields of a message that are set, without those that the history has anyway.
func details(m wire.Envelope) string {
	v := reflect.ValueOf(m.Message).Elem()
	var list []string
	for _, field := range reflect.VisibleFields(v.Type()) {
		switch value := v.FieldByIndex(field.Index); {
		case value.IsZero(), field.Name == "Node": // its number is not that of the simulation
		case value.Kind() == reflect.Bool:
			list = append(list, field.Name)
		case value.CanInt(), value.CanUint(), value.Kind() == reflect.String, value.Type() == reflect.TypeOf(m.ID) && field.Name != "ID":
			list = append(list, fmt.Sprint(field.Name, " ", value))
		}
	}
	if m.Token != 0 {
		list = append(list, fmt.Sprint("token ", m.Token))
	}
	return fmt.Sprintf(" (%s: %s)", v.Type().Name(), strings.Join(list, ", "))
}
