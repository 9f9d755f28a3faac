// Package page turns the reports of package compare into a data file, and into the table and the chart of
// docs/performance.md. It is not part of the product. Start with Update in page.go.
//
//	results  the data file: one line for each measured value
//	summary  the values that the page shows, and its table
//	chart    the bar chart, in SVG
package page
