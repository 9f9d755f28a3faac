package files

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/cmd/disqo/importer/archive"
	"github.com/disqo/disqo/cmd/disqo/importer/report"
	"github.com/disqo/disqo/cmd/disqo/importer/target"
	"github.com/disqo/disqo/server/dump"
)

// fakeBroker takes lines that begin with the letter of their outcome. It adds the busy ones from a certain time on.
type fakeBroker struct {
	ready time.Time
	added []string
}

func (*fakeBroker) MayBeOrdered(string) bool    { return false }
func (*fakeBroker) Send(context.Context) error  { return nil }
func (*fakeBroker) Flush(context.Context) error { return nil }

func (b *fakeBroker) WriteRecords(_ context.Context, _ []string, lines []byte, _ int, result *target.Imported) error {
	*result = target.Imported{Silent: "no answer from n3"}
	for line := range strings.FieldsSeq(string(lines)) {
		outcome := dump.Outcome(line[0])
		if outcome == dump.Busy && time.Now().After(b.ready) {
			outcome = dump.Added
		}
		if outcome == dump.Added {
			b.added = append(b.added, line)
		}
		if outcome == dump.Refused {
			result.Refusals = append(result.Refusals, target.ReplyError("NOPERM "+line))
		}
		result.Outcomes = append(result.Outcomes, outcome)
	}
	return nil
}

func jobs(queue string, n int) (entries []archive.Entry) {
	for i := range n {
		entries = append(entries, archive.Entry{Type: dump.Job, Queue: queue, Line: fmt.Appendf(nil, "%s%05d\n", queue, i)})
	}
	return entries
}

func (b *fakeBroker) imports(t *testing.T, groups ...[]archive.Entry) (output string, err error) {
	var text strings.Builder
	out := report.New("import", false, &text, &text)
	require.NoError(t, newSender(b, nil, out, 0).sendAll(t.Context(), func(yield func(archive.Entry) error) error {
		for _, entries := range groups {
			for _, e := range entries {
				require.NoError(t, yield(e))
			}
		}
		return nil
	}))
	err = out.Finish()
	return text.String(), err
}

func TestNothingOvertakesBusyRecords(t *testing.T) {
	for _, n := range []int{1, batchRecords + 1} {
		synctest.Test(t, func(t *testing.T) {
			b := &fakeBroker{ready: time.Now().Add(target.BusyTimeout / 2)}
			_, err := b.imports(t, jobs("b", n), []archive.Entry{{Type: dump.Pause, Queue: "b", Line: []byte("a-pause\n")}})
			require.NoError(t, err)
			require.IsIncreasing(t, b.added[:n])
			require.Equal(t, []string{"a-pause"}, b.added[n:])
		})
	}
}

func TestStuckQueuesDoNotStopOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		b := &fakeBroker{ready: start.Add(time.Hour)}
		out, err := b.imports(t, jobs("b", 5000), jobs("b2", 5000), jobs("a", 3))
		require.EqualError(t, err, "10000 jobs left behind")
		require.Len(t, b.added, 3)
		require.Less(t, time.Since(start), target.BusyTimeout+2*busyAgainTimeout)
		require.Equal(t, 1, strings.Count(out, "warning: no answer from n3"))
	})
}

func TestEachOutcomeIsReported(t *testing.T) {
	out, err := new(fakeBroker).imports(t, jobs("r", 2), jobs("p", 2), jobs("f", 1), jobs("k", 1), jobs("o", 1), jobs("z", 1), jobs("a", 2))
	require.EqualError(t, err, "3 jobs left behind")
	require.Contains(t, out, `2 jobs imported
2 jobs skipped: already in the cluster (such as in "p")
1 job skipped: finished since the backup (in "f")
1 job skipped: another job has the same unique key (in "k")
1 job skipped: RETRY 0 needs --at-most-once (in "o")
1 job left behind: NOPERM r00000 (in "r")
1 job left behind: NOPERM r00001 (in "r")
1 job left behind: unknown outcome 'z'`)
}
