package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/disqo/disqo/bench/compare"
	"github.com/disqo/disqo/bench/page"
)

func makePage(args []string, stderr io.Writer) error {
	f := flags("page", "Replaces the table and the chart of a page with those of reports, or of a data file.", stderr)
	path := f.String("page", "docs/performance.md", "the page; the chart goes to a directory beside it that has its name")
	files := f.String("reports", "", "files that disqo-bench compare -json wrote, separated by commas")
	data := f.String("results", "", "the data file with all values: written with -reports, read without")
	keep := f.Bool("keep", false, "keep those values of the data file that the reports do not have")
	if err := parse(f, args); err != nil {
		return err
	}
	if *files == "" && *data != "" {
		results, err := page.Read(*data)
		if err != nil {
			return err
		}
		return page.Update(*path, results)
	}
	results, err := readReports(*files)
	if err != nil {
		return err
	}
	if *data != "" && *keep {
		old, err := page.Read(*data)
		if err != nil {
			return err
		}
		results = page.Merge(old, results)
	}
	if *data != "" {
		if err := page.Write(*data, results); err != nil {
			return err
		}
	}
	return page.Update(*path, results)
}

func readReports(files string) (results []page.Result, err error) {
	for file := range strings.SplitSeq(files, ",") {
		text, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		var r compare.Report
		if err := json.Unmarshal(text, &r); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
		results = append(results, page.Results(&r)...)
	}
	return results, nil
}
