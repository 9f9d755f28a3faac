package sim

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/disqo/disqo/replication"
	"github.com/disqo/disqo/store/wire"
)

// writeHistory writes a line if the history of this job is wanted.
func (c *clients) writeHistory(j *job, format string, a ...any) {
	s := c.s
	if s.o.History != nil && s.o.Job == j.number {
		fmt.Fprintf(s.o.History, "%9.3f s  %s\n", float64(s.now)/second, fmt.Sprintf(format, a...))
	}
}

// writeAll writes a line if the history of everything is wanted.
func (s *sim) writeAll(format string, a ...any) {
	if s.o.History != nil && s.o.Job < 0 {
		fmt.Fprintf(s.o.History, "%9.3f s  %s\n", float64(s.now)/second, fmt.Sprintf(format, a...))
	}
}

// writeEvent writes a line about a node or a fault, while the job whose history is wanted exists.
func (c *clients) writeEvent(format string, a ...any) {
	c.s.writeAll(format, a...)
	if c.s.o.History == nil || c.s.o.Job < 1 || c.s.o.Job > len(c.jobs) {
		return
	}
	if j := c.jobs[c.s.o.Job-1]; c.isKnown(j) || c.isExpected(j) {
		c.writeHistory(j, format, a...)
	}
}

// writeMessage writes a line about a message if it concerns the job whose history is wanted.
func (c *clients) writeMessage(l *link, data []byte, arrives bool) {
	if c.s.o.History == nil || c.s.o.Job == 0 || l == nil {
		return
	}
	if arrives && c.s.o.Job < 0 {
		c.s.writeFrame(l, data)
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

// writeFrame writes a line for each message that a node receives.
func (s *sim) writeFrame(l *link, data []byte) {
	write := func(what string) { s.writeAll("node %d receives %s from node %d", l.to.num, what, l.from.num) }
	switch payload := data[replication.FrameOverhead:]; frameKind(data) {
	case wire.KindLead:
		m, _ := wire.DecodeLead(payload)
		write(fmt.Sprintf("LEAD (%x, term %d, fitness %v, serves %t)", m.Leader[:4], m.Term, m.Fitness, m.Serves))
	case wire.KindGather:
		m, _ := wire.DecodeGather(payload)
		write(fmt.Sprintf("GATHER (step %v, round %d, %q, %v)", m.Step, m.Round, m.Names, m.IDs))
	case wire.KindForward:
		write(fmt.Sprintf("FORWARD %q", payload))
	}
	for _, m := range messagesIn(data) {
		write(fmt.Sprint(m.Kind, " ", m.ID, details(m)))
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
		case field.Name == "Queue":
			list = append(list, fmt.Sprintf("Queue %q", value))
		case value.CanInt(), value.CanUint(), value.Kind() == reflect.String, value.Type() == reflect.TypeOf(m.ID) && field.Name != "ID":
			list = append(list, fmt.Sprint(field.Name, " ", value))
		}
	}
	if m.Token != 0 {
		list = append(list, fmt.Sprint("token ", m.Token))
	}
	return fmt.Sprintf(" (%s: %s)", v.Type().Name(), strings.Join(list, ", "))
}
