package main

import (
	"bufio"
	"fmt"
	"io"
	"path/filepath"
	"strings"
	"text/tabwriter"

	"github.com/disqo/disqo/aof"
	"github.com/disqo/disqo/store/record"
)

// kinds are the kinds of records in the order of the report.
var kinds = []string{record.KindPut, record.KindState, record.KindDel, record.KindQueue, record.KindFlush}

// print writes the report as text.
func (c *result) print(out *bufio.Writer) {
	if r := c.report; len(r.Segments) > 0 {
		c.segments(out)
		fmt.Fprintln(out)
		if c.partial {
			fmt.Fprint(out, "up to the damage: ")
		}
		fmt.Fprintf(out, "%d batches, %d records, %d bytes", r.Batches, r.Records, r.Bytes)
		sep := ": "
		for _, kind := range kinds {
			fmt.Fprintf(out, "%s%d %s", sep, c.kinds[kind], kind)
			sep = ", "
		}
		if n := c.kinds[record.KindClock]; n > 0 {
			fmt.Fprintf(out, ", %d clock", n)
		}
		if c.unreadable > 0 {
			fmt.Fprintf(out, ", %d unreadable", c.unreadable)
		}
		s := c.jobs.count()
		fmt.Fprintf(out, "\n%d jobs to load, %d of them acknowledged; %d whose TTL is over; %d paused queues\n", s.Jobs, s.Acked, s.Expired, s.Paused)
	}
	for _, name := range c.report.Stale {
		if c.state == stateCorrupt {
			break // the broker does not start, so it removes nothing
		}
		fmt.Fprintf(out, "%s is no part of the AOF: the broker removes it when it starts\n", name)
	}
	fmt.Fprintf(out, "%s: %s\n", c.state, c.explanation())
	if c.note != "" {
		fmt.Fprintln(out, c.note)
	}
	if c.salvage != nil {
		fmt.Fprintln(out)
		printDamage(out, c.salvage)
		fmt.Fprintf(out, "%s\n", repairAdvice(c.salvage, c.dir))
	}
}

// segments writes a line for each segment that was read.
func (c *result) segments(out io.Writer) {
	w := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	fmt.Fprintln(w, "segment\tfile\tepoch\tbatches\trecords\tused\tof bytes\tflags")
	for _, s := range c.report.Segments {
		flags := c.flags[s.Number].String()
		if s.Spare {
			flags = "spare"
		}
		line := fmt.Sprintf("%d\t%s\t%d\t%d\t%d\t%d\t%d\t%s", s.Number, s.Name, s.Epoch, s.Batches, s.Records, s.Used, s.Size, flags)
		fmt.Fprintln(w, strings.TrimRight(line, "\t"))
	}
	_ = w.Flush() // out keeps any error and returns it from later writes
}

// explanation says in a sentence what the state means.
func (c *result) explanation() string {
	switch c.state {
	case stateClean:
		return "the broker was stopped, nothing is missing"
	case stateNotClosed:
		if c.report.Always {
			return "the broker was killed or still runs; under appendfsync always nothing that was answered is missing"
		}
		return "the broker was killed or still runs; at-most-once jobs count as delivered when it starts"
	case stateOff:
		return "the AOF was switched off and holds nothing"
	case stateEmpty:
		return "there is no AOF, or none that was completed"
	}
	return c.why
}

// printDamage writes what a repair keeps and what it loses.
func printDamage(out io.Writer, s *aof.Salvage) {
	switch {
	case s.Off:
		fmt.Fprintln(out, "the AOF was switched off: a repair makes an empty one")
	case s.Partial:
		fmt.Fprintln(out, "no complete image is left: a repair keeps a part of one")
	}
	fmt.Fprintf(out, "a repair keeps %d batches, %d records, %d bytes of epoch %d\n", s.Batches, s.Records, s.Bytes, s.Epoch)
	for _, d := range s.Damaged {
		fmt.Fprintf(out, "damaged: %s from %d, %d bytes: %s\n", d.File, d.Offset, d.Length, d.Why)
	}
	for _, name := range s.Missing {
		fmt.Fprintf(out, "missing: %s\n", name)
	}
	if s.Lost > 0 {
		fmt.Fprintf(out, "batches lost: at least %d\n", s.Lost)
	}
}

// repairAdvice says how to repair the AOF.
func repairAdvice(s *aof.Salvage, dir string) string {
	text := fmt.Sprintf("To repair: disqo-check-aof --repair --yes %s\nThe old segments are kept in %s.", dir, filepath.Join(dir, s.Aside))
	if s.Torn {
		text = "The broker cuts a torn end by itself when it starts (unless aof-load-truncated is no), and drops what stands\n" +
			"behind the tear; a repair keeps that.\n" + text
	}
	return text
}
