//go:build integration

package cli_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// stepsPage has the parts of one program in its blocks.
const stepsPage = "docs/develop/steps.md"

// runStepsTasks runs the tasks of that page with the test helpers, because one of them sleeps for days.
const runStepsTasks = `
import disqo.testing

with disqo.testing.capture(app) as tasks:
    for task in fulfil, reindex, publish:
        task.enqueue(2)
        tasks.run()
`

func TestStepsPage(t *testing.T) {
	t.Parallel()
	program := strings.Join(blocksOf(t, stepsPage, "python", ""), "\n") + runStepsTasks
	out, err := pythonIn(t, t.TempDir(), "-c", program).CombinedOutput()
	require.NoError(t, err, "%s", out)
	require.Equal(t, "ask for a review of 2 ch_1\nindexing 0\nindexing 1\n2 of 2 images are ready\n", string(out))
}
