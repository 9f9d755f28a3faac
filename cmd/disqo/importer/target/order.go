package target

import (
	"errors"
	"slices"
	"strings"
)

// MayBeOrdered reports whether a queue is ORDERED, or the user cannot find that out. Call Flush first.
func (w *Writer) MayBeOrdered(queue string) bool {
	v, err := w.broker.Ask("QGET", queue)
	fields, _ := v.([]any)
	return err != nil || slices.Contains(fields[min(2, len(fields)):], any("ordered")) // the pattern comes first
}

// Withdraw deletes a job that the broker has accepted after it refused an earlier one of the same pipeline and queue. The next run would
// add that one behind it. Call Flush first.
//
// It reports whether the next run must add the job again, and says so in case of doubt. That is not needed if a worker has finished
// the job, or if the user may not delete it.
func (w *Writer) Withdraw(id string) (again bool) {
	count, err := w.broker.Ask("DELJOB", id, "CLUSTER")
	no, refused := errors.AsType[ReplyError](err)
	forbidden := refused && strings.HasPrefix(string(no), "NOPERM")
	return !forbidden && count != int64(0)
}
