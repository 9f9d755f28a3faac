package target

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/server/dump"
	"github.com/disqo/disqo/server/resp"
)

const (
	// The records of an IMPORT are cut into fewChunks arguments, which even the lowest max-arguments allows. If they exceed max-job-size,
	// there are up to manyChunks, which is enough for 1 MiB at the lowest max-job-size.
	fewChunks, manyChunks = 8, 1024
	// BusyTimeout is how long an importer resends records that are dump.Busy. It is enough for a leader failover.
	BusyTimeout = 30 * time.Second
	// A busy broker is asked again after a quarter of the time that it has been busy, within these limits.
	resendMin, resendMax = 5 * time.Millisecond, 250 * time.Millisecond
)

// Imported is a reply to IMPORT.
type Imported struct {
	Outcomes []dump.Outcome // one for each record
	Refusals []ReplyError   // one for each dump.Refused
	Silent   string         // says which nodes have not answered, if any
	Err      error          // wraps a ReplyError if the broker has refused the whole command
}

// WriteRecords writes an IMPORT command for n lines of an export file. A later call of the Writer fills in the result.
func (w *Writer) WriteRecords(ctx context.Context, options []string, lines []byte, n int, result *Imported) error {
	var args [][]byte
	for _, word := range slices.Concat(options, []string{"RECORDS"}) {
		args = append(args, []byte(word))
	}
	args = slices.AppendSeq(args, slices.Chunk(lines, w.chunkSize(len(lines))))
	w.commands = resp.AppendArgs(w.commands, "IMPORT", args) // in place, because the broker is idle meanwhile
	return w.Write(ctx, nil, 1, func(replies []any) error {
		*result = Imported{}
		if no, refused := replies[0].(resp.ErrorReply); refused {
			*result = w.explainRefusal(no, n)
		} else if !result.parse(replies[0], n) {
			return fmt.Errorf("%s answers IMPORT with %.80q; is it Disqo?", w.broker.Addr, fmt.Sprint(replies[0]))
		}
		return nil
	})
}

func (w *Writer) chunkSize(bytes int) int {
	size := bytes/fewChunks + 1
	if w.argumentMax > 0 {
		size = min(size, w.argumentMax)
	}
	return max(size, (bytes+manyChunks-1)/manyChunks)
}

// explainRefusal translates an error reply to a whole IMPORT. It learns max-job-size from that, because CONFIG GET needs more rights.
func (w *Writer) explainRefusal(no resp.ErrorReply, n int) Imported {
	var size, limit int
	_, err := fmt.Sscanf(string(no), "ERR job of %d bytes exceeds max-job-size %d", &size, &limit)
	longChunk := err == nil
	tooLarge := longChunk || strings.HasPrefix(string(no), "ERR command of ")
	switch {
	case longChunk && limit != w.argumentMax:
		w.argumentMax = limit
		return Imported{Outcomes: slices.Repeat([]dump.Outcome{dump.Busy}, n)}
	case tooLarge && n == 1:
		return Imported{Outcomes: []dump.Outcome{dump.Refused}, Refusals: []ReplyError{"its line in the backup exceeds max-job-size"}}
	default:
		return Imported{Err: w.broker.WrapError("IMPORT at", no)}
	}
}

// parse reports whether a reply has the right form for n records.
func (im *Imported) parse(reply any, n int) bool {
	parts, _ := reply.([]any)
	if len(parts) < 2 {
		return false
	}
	letters, _ := parts[0].(string)
	im.Outcomes = []dump.Outcome(letters)
	texts, _ := parts[1].([]any)
	for _, text := range texts {
		im.Refusals = append(im.Refusals, ReplyError(fmt.Sprint(text)))
	}
	if len(parts) > 2 {
		im.Silent = strings.TrimPrefix(fmt.Sprint(parts[2]), "incomplete: ")
	}
	return len(letters) == n && len(texts) == strings.Count(letters, string(dump.Refused))
}

// AwaitResend waits until records that have been dump.Busy for a while should be sent again.
func AwaitResend(ctx context.Context, busy time.Duration) error {
	select {
	case <-ctx.Done():
		return report.ErrInterrupted
	case <-time.After(min(max(busy/4, resendMin), resendMax)):
		return nil
	}
}
