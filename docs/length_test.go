package docs

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// wordsMax keeps the manual short enough to be read. To make room for a new feature, cut something else.
const wordsMax = 24_000

// notCounted has the generated page, and the pages for contributors.
var notCounted = []string{"docs/configuration.md", "docs/architecture.md", "docs/testing.md"}

// The manual is the README and the pages below docs, except those in notCounted. Words are counted like wc -w does.
func TestManualIsShort(t *testing.T) {
	t.Parallel()
	total, byPage := 0, map[string]int{}
	for page, text := range markdown(t) {
		page = filepath.ToSlash(page)
		inManual := page == "README.md" || strings.HasPrefix(page, "docs/")
		if inManual && !slices.Contains(notCounted, page) {
			byPage[page] = len(strings.Fields(text))
			total += byPage[page]
		}
	}
	require.Contains(t, byPage, "docs/commands.md")
	require.Less(t, total, wordsMax, "words by page: %v", byPage)
	t.Logf("%d words", total)
}
