package page

import (
	"fmt"
	"html"
	"strings"
)

const chartTitle = "Thousands of jobs per second, producing and consuming at once"

// The layout of the chart, in pixels.
const (
	chartWidth = 760
	barsLeft   = 200 // the labels of the rows are to the left
	barsTop    = 64  // the title and the legend are above
	barMax     = 500
	barHeight  = 14
	rowGap     = 12
)

// colours can be told apart with colour blindness.
var colours = [systemsMax]string{"#0072b2", "#e69f00", "#999999"}

// chart returns a bar chart of the phase "both" in SVG. Its background is white, so it is readable on dark pages too.
func (s *summary) chart() string {
	highest := 1.0
	for at, rate := range s.rates {
		if at.phase == "both" {
			highest = max(highest, rate)
		}
	}
	var b strings.Builder
	text := func(x, y int, anchor, words string) {
		fmt.Fprintf(&b, `<text x="%d" y="%d" text-anchor="%s">%s</text>`+"\n", x, y+barHeight-3, anchor, html.EscapeString(words))
	}
	bar := func(x, y, width, system int) {
		fmt.Fprintf(&b, `<rect x="%d" y="%d" width="%d" height="%d" fill="%s"/>`+"\n", x, y, width, barHeight-1, colours[system])
	}
	text(barsLeft, 10, "start", chartTitle)
	for i, system := range s.systems {
		x := barsLeft + i*barMax/systemsMax
		bar(x, barsTop/2, barHeight, i)
		text(x+barHeight+6, barsTop/2, "start", title(system))
	}
	y := barsTop
	for _, r := range s.rows {
		text(barsLeft-10, y, "end", r.setup+", batch "+r.depth)
		for i, system := range s.systems {
			if rate, measured := s.rates[cell{r, system, "both"}]; measured {
				width := int(rate / highest * barMax)
				bar(barsLeft, y, width, i)
				text(barsLeft+width+6, y, "start", fmt.Sprintf("%.1f", rate))
				y += barHeight
			}
		}
		y += rowGap
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" font-family="sans-serif" font-size="13">
<rect width="100%%" height="100%%" fill="white"/>
%s</svg>
`, chartWidth, y, &b)
}
