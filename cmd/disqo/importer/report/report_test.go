package report

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReportSumsUp(t *testing.T) {
	t.Parallel()
	var out, errOut strings.Builder
	r := New("import", true, &out, &errOut)
	for i := range 1000 {
		r.Done("job", 2)
		r.Skip("key", "a hash", fmt.Sprint(i/2), 1)
		r.Warn("only %s", "once")
	}
	r.Done("schedule", 1)
	require.NoError(t, r.Finish())
	require.Equal(t, "2000 jobs, 1 schedule to import; this dry run has changed nothing\n1000 keys skipped: a hash (such as 0, 1, 2)\n", out.String())
	require.Equal(t, "disqo: import: warning: only once\n", errOut.String())
}

func TestReportLimitsReasons(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	r := New("import", false, &out, &out)
	for i := range reasonsMax + 7 {
		r.Fail("job", fmt.Sprint("size ", i), "", 1)
	}
	require.EqualError(t, r.Finish(), "57 jobs left behind")
	require.Contains(t, out.String(), "size 49\n7 jobs left behind: other reasons\n")
}
