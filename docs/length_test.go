package docs

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// wordsMax keeps the manual short enough to be read. To make room for a new feature, cut something else.
const wordsMax = 24_000

// The manual is the README, CONTRIBUTING and the pages below docs, except the generated one. Words are counted like wc -w does.
func TestManualIsShort(t *testing.T) {
	t.Parallel()
	total, byPage := 0, map[string]int{}
	for page, text := range markdown(t) {
		page = filepath.ToSlash(page)
		inManual := page == "README.md" || page == "CONTRIBUTING.md" || strings.HasPrefix(page, "docs/")
		if inManual && page != "docs/configuration.md" {
			byPage[page] = len(strings.Fields(text))
			total += byPage[page]
		}
	}
	require.Contains(t, byPage, "docs/commands.md")
	require.Less(t, total, wordsMax, "words by page: %v", byPage)
	t.Logf("%d words", total)
}
