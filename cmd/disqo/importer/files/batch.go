package files

import (
	"fmt"

	"github.com/disqo/disqo/cmd/disqo/importer/archive"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/dump"
)

// Limits of one IMPORT command. A larger record is sent alone.
const (
	batchRecords = 2000
	batchBytes   = 1 << 20
)

// nouns name the types of records in the report.
var nouns = [dump.End]string{
	dump.Settings: "queue setting", dump.Job: "job", dump.Result: "kept result", dump.Key: "unique key",
	dump.List: "list option", dump.Schedule: "schedule", dump.Pause: "pause",
}

// skipReasons explain the outcomes that are neither a success nor a failure.
var skipReasons = map[dump.Outcome]string{
	dump.Present:    "already in the cluster",
	dump.Finished:   "finished since the backup",
	dump.KeyTaken:   "another job has the same unique key",
	dump.AtMostOnce: "RETRY 0 needs --at-most-once",
}

// batch has the records of one IMPORT command. They have the same type, so a pause cannot overtake a job that must be sent again.
type batch struct {
	kind    dump.Type
	waits   bool // see archive.Entry
	lines   []byte
	records []batchRecord
}

type batchRecord struct {
	queue string
	size  int // of its line
}

func (b *batch) fits(e archive.Entry) bool {
	if len(b.records) == 0 {
		return true
	}
	return e.Type == b.kind && e.Waits == b.waits && len(b.records) < batchRecords && len(b.lines)+len(e.Line) <= batchBytes
}

func (b *batch) add(e archive.Entry) {
	b.kind = e.Type
	b.waits = e.Waits
	b.lines = append(b.lines, e.Line...)
	b.records = append(b.records, batchRecord{e.Queue, len(e.Line)})
}

// remove takes out the records for which gone returns true, and returns their number.
func (b *batch) remove(gone func(i int, queue string) bool) int64 {
	lines := b.lines
	records := b.records
	b.lines = lines[:0]
	b.records = records[:0]
	for i, r := range records {
		if !gone(i, r.queue) {
			b.lines = append(b.lines, lines[:r.size]...)
			b.records = append(b.records, r)
		}
		lines = lines[r.size:]
	}
	return int64(len(records) - len(b.records))
}

// settle moves all records but the busy ones into the report, and returns their number.
func (b *batch) settle(result target.Imported, out *report.Report) int64 {
	noun := nouns[b.kind]
	refusals := result.Refusals
	return b.remove(func(i int, queue string) bool {
		switch outcome := result.Outcomes[i]; outcome {
		case dump.Busy:
			return false
		case dump.Added:
			out.Done(noun, 1)
		case dump.Refused:
			out.Fail(noun, refusals[0].Error(), example(queue), 1)
			refusals = refusals[1:]
		case dump.AtMostOnce:
			out.Warn("jobs with RETRY 0 are skipped, because they may have run since the backup; --at-most-once imports them")
			fallthrough
		case dump.Present, dump.Finished, dump.KeyTaken:
			reason := skipReasons[outcome]
			if b.kind == dump.List {
				reason += ", or the list has changed since the backup"
			}
			out.Skip(noun, reason, example(queue), 1)
		default:
			out.Fail(noun, fmt.Sprintf("unknown outcome %q; use the broker's version of disqo", outcome), example(queue), 1)
		}
		return true
	})
}

func example(queue string) string { return fmt.Sprintf("in %.100q", queue) }
