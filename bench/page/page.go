package page

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The text between these two lines of the page is replaced.
const (
	begin = "<!-- what was measured begins here; disqo-bench page writes it -->"
	end   = "<!-- what was measured ends here -->"
)

const chartFile = "throughput.svg"

// Update replaces the table and the chart in the page at path. It writes the chart to a directory beside the page, which
// has the name of the page without the extension.
func Update(path string, results []Result) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return fmt.Errorf("page: %w", err)
	}
	before, rest, found := strings.Cut(string(text), begin)
	_, after, closed := strings.Cut(rest, end)
	if !found || !closed {
		return fmt.Errorf("page: %s has no place for the table; give it the lines\n%s\n%s", path, begin, end)
	}
	s, err := summarize(results)
	if err != nil {
		return fmt.Errorf("page: %w", err)
	}
	dir := strings.TrimSuffix(path, filepath.Ext(path))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("page: %w", err)
	}
	if err := os.WriteFile(filepath.Join(dir, chartFile), []byte(s.chart()), 0o644); err != nil {
		return fmt.Errorf("page: %w", err)
	}
	middle := fmt.Sprintf("\n\n![%s](%s/%s)\n\n%s\n", chartTitle, filepath.Base(dir), chartFile, s.table())
	if err := os.WriteFile(path, []byte(before+begin+middle+end+after), 0o644); err != nil {
		return fmt.Errorf("page: %w", err)
	}
	return nil
}
