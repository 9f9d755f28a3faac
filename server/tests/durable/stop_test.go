//go:build integration

package durable

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/disqo/disqo/server/tests/servertest"
)

// If a broker has no log, it says so at its start. At its end it logs how many jobs are lost.
func TestJobsInMemoryOnly(t *testing.T) {
	t.Parallel()
	for name, row := range map[string]struct {
		directives []string
		jobs       int
		told, lost bool
	}{
		"in memory":          {directives: []string{"--appendonly", "no"}, jobs: 3, told: true, lost: true},
		"in memory, no jobs": {directives: []string{"--appendonly", "no"}, told: true},
		"on disk":            {jobs: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := servertest.Exec(t, row.directives...)
			c := p.Dial(t)
			for range row.jobs {
				c.Job("q", "x")
			}
			require.Equal(t, 0, p.Terminate(t))
			told := `msg="jobs are kept in memory only`
			lost := `level=WARN msg="all jobs are lost, as they were kept in memory only; appendonly yes keeps them on disk" jobs=3`
			if row.told {
				require.Contains(t, p.Log(), told)
			} else {
				require.NotContains(t, p.Log(), told)
			}
			if row.lost {
				require.Contains(t, p.Log(), lost)
			} else {
				require.NotContains(t, servertest.WithoutMachineNotices(p.Log()), "level=WARN")
			}
		})
	}
}
