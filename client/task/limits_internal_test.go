package task

import (
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDocumentedLimits(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/reference/limits.md")
	require.NoError(t, err)
	_, section, _ := strings.Cut(strings.ReplaceAll(string(page), ",", ""), "\n## Tasks\n")
	_, rows, _ := strings.Cut(section, "|---|--:|\n")
	rows, _, _ = strings.Cut(rows, "\n\n")
	require.Equal(t, []string{
		"| tasks in a batch | " + strconv.Itoa(MaxBatch) + " |",
		"| steps sleeps and cursors of a task | " + strconv.Itoa(entriesMax) + " |",
		"| saved state of a task's steps | " + strconv.Itoa(stateMax>>10) + " KiB |",
		"| name of a step | " + strconv.Itoa(nameMax) + " bytes |",
	}, strings.Split(rows, "\n"))
}
