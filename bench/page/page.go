package page

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// The text between each pair of these lines of the page is replaced.
const (
	begin = "<!-- what was measured begins here; disqo-bench page writes it -->"
	end   = "<!-- what was measured ends here -->"

	beginRatios = "<!-- the ratios begin here; disqo-bench page writes them -->"
	endRatios   = "<!-- the ratios end here -->"
)

const chartFile = "throughput.svg"

// Update replaces those tables in the page at path for which there are results. It writes the chart to a directory beside the
// page, which has the name of the page without the extension.
func Update(path string, results []Result) error {
	if err := update(path, results); err != nil {
		return fmt.Errorf("page: %w", err)
	}
	return nil
}

func update(path string, results []Result) error {
	s, err := summarize(results)
	if err != nil {
		return err
	}
	ratios, err := ratioTable(results)
	if err != nil {
		return err
	}
	if ratios != "" {
		if err := replace(path, beginRatios, endRatios, ratios); err != nil || len(s.rows) == 0 {
			return err
		}
	}
	dir := strings.TrimSuffix(path, filepath.Ext(path))
	if err := replace(path, begin, end, fmt.Sprintf("![%s](%s/%s)\n\n%s", chartTitle, filepath.Base(dir), chartFile, s.table())); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, chartFile), []byte(s.chart()), 0o644)
}

// replace replaces the text between two lines of a page.
func replace(path, first, last, middle string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, found := strings.Cut(string(text), first)
	_, after, closed := strings.Cut(rest, last)
	if !found || !closed {
		return fmt.Errorf("%s has no place for the table; give it the lines\n%s\n%s", path, first, last)
	}
	return os.WriteFile(path, []byte(before+first+"\n\n"+middle+"\n"+last+after), 0o644)
}
