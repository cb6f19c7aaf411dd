package report

import (
	"errors"
	"fmt"
	"html"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// The layout of the timeline, in pixels.
const (
	svgWidth   = 960
	margin     = 24
	plotLeft   = 160 // room for the names of faults
	plotRight  = svgWidth - 36
	plotTop    = 104
	plotBottom = plotTop + 220
	rowsTop    = plotBottom + 34
	rowHeight  = 22
)

const (
	pointsMax = 380 // of a line; more samples are averaged
	rowsMax   = 12  // rows of faults; the last one takes the rest
)

// The picture paints its own background, so it is readable also where the viewer's
// colour scheme differs from the page's. Lines differ in dash as well as in colour.
const svgStyle = `<style>
text { font: 12px system-ui, -apple-system, "Segoe UI", sans-serif; fill: #57606a }
.page { fill: #ffffff } .title { font-size: 16px; font-weight: 600; fill: #1f2328 }
.passed { fill: #1a7f37 } .failed, .error, .fault { fill: #cf222e } .band { fill: #cf222e; fill-opacity: .12 }
.grid { stroke: #d8dee4 } .sent, .delivered { fill: none; stroke-linejoin: round }
.sent { stroke: #57606a; stroke-width: 1.5; stroke-dasharray: 5 3 } .delivered { stroke: #0969da; stroke-width: 2 }
@media (prefers-color-scheme: dark) {
  text { fill: #9da7b3 } .page { fill: #0d1117 } .title { fill: #e6edf3 }
  .passed { fill: #3fb950 } .failed, .error, .fault { fill: #ff7b72 } .band { fill: #ff7b72; fill-opacity: .16 }
  .grid { stroke: #30363d } .sent { stroke: #c9d1d9 } .delivered { stroke: #58a6ff }
}
</style>
`

// WriteSVG draws the throughput of t over time, with its faults. The picture has no
// scripts and refers to nothing outside itself.
func WriteSVG(w io.Writer, t *Test) error {
	if t.Timeline == nil || t.Timeline.Interval <= 0 {
		return errors.New("the test has no timeline")
	}
	c := newChart(t.Timeline)
	rows := faultRows(t.Timeline.Faults)
	footer := rowsTop + len(rows)*rowHeight + 20
	c.printf(`<svg xmlns="http://www.w3.org/2000/svg" width="%[1]d" height="%[2]d" viewBox="0 0 %[1]d %[2]d" role="img">`, svgWidth, footer+18)
	c.printf(`<title>%s: faults and throughput</title>`, svgText(t.Name, 200))
	c.printf(`%s<rect class="page" width="100%%" height="100%%" rx="6"/>`, svgStyle)
	c.heading(t)
	c.axes()
	c.faults(rows)
	c.line("delivered", func(p point) float64 { return p.delivered })
	c.line("sent", func(p point) float64 { return p.sent })
	if len(c.points) == 0 {
		c.text((plotLeft+plotRight)/2, (plotTop+plotBottom)/2-8, "middle", "no throughput was recorded")
	}
	var repeat []string
	if t.Seed != nil {
		repeat = append(repeat, fmt.Sprint("seed ", *t.Seed))
	}
	if t.Replay != "" {
		repeat = append(repeat, "replay: "+t.Replay)
	}
	c.text(margin, float64(footer), "start", svgText(strings.Join(repeat, " · "), 140))
	c.printf(`</svg>`)
	_, err := io.WriteString(w, c.out.String())
	return err
}

// point is the mean rates of a period, in events per second.
type point struct {
	end             time.Duration
	sent, delivered float64
}

// chart maps times and rates to pixels, and collects the drawing.
type chart struct {
	out      strings.Builder
	points   []point
	end      time.Duration // of the time axis
	rateStep float64       // between grid lines
	rateMax  float64
}

func newChart(l *Timeline) *chart {
	c := &chart{end: max(time.Duration(len(l.Samples))*l.Interval, l.Interval)}
	for _, f := range l.Faults {
		c.end = max(c.end, f.Start, f.End)
	}
	var start time.Duration
	peak := 1.0
	for group := range slices.Chunk(l.Samples, max(1, (len(l.Samples)+pointsMax-1)/pointsMax)) {
		length := time.Duration(len(group)) * l.Interval
		p := point{end: start + length}
		for _, s := range group {
			p.sent += float64(s.Sent) / length.Seconds()
			p.delivered += float64(s.Delivered) / length.Seconds()
		}
		c.points, start, peak = append(c.points, p), p.end, max(peak, p.sent, p.delivered)
	}
	c.rateStep = max(1, roundStep(peak/5))
	c.rateMax = math.Ceil(peak*1.02/c.rateStep) * c.rateStep
	return c
}

// roundStep is the smallest of 1, 2 and 5 times a power of ten that is at least x.
func roundStep(x float64) float64 {
	power := math.Pow(10, math.Floor(math.Log10(x)))
	for _, factor := range []float64{1, 2, 5} {
		if factor*power >= x {
			return factor * power
		}
	}
	return 10 * power
}

// timeStep divides the time axis into at most 12 round parts.
func timeStep(end time.Duration) time.Duration {
	for _, unit := range []time.Duration{100 * time.Millisecond, time.Second, time.Minute} {
		for _, factor := range []time.Duration{1, 2, 5, 10, 30} {
			if step := factor * unit; end <= 12*step && step != 3*time.Second {
				return step
			}
		}
	}
	return (end/12 + time.Hour).Truncate(time.Hour)
}

func (c *chart) x(at time.Duration) float64 {
	return plotLeft + (plotRight-plotLeft)*float64(max(at, 0))/float64(c.end)
}

func (c *chart) y(rate float64) float64 { return plotBottom - (plotBottom-plotTop)*rate/c.rateMax }

func (c *chart) printf(format string, args ...any) { fmt.Fprintf(&c.out, format+"\n", args...) }

// text draws markup that is already escaped.
func (c *chart) text(x, y float64, anchor, markup string) {
	c.printf(`<text x="%.1f" y="%.1f" text-anchor="%s">%s</text>`, x, y, anchor, markup)
}

func (c *chart) heading(t *Test) {
	class, word := Errored, statusWord(t.Status)
	switch t.Status {
	case Passed:
		class, word = Passed, "PASS"
	case Failed:
		class = Failed
	}
	c.printf(`<text class="title" x="%d" y="34"><tspan class="%s">%s</tspan> %s</text>`, margin, class, word, svgText(t.Name, 88))
	if t.Counts != nil {
		totals := countsText(t.Counts)
		if recovery := recoveryText(t.Counts); recovery != "" {
			totals += " · recovery: " + recovery
		}
		c.text(margin, 56, "start", totals)
	}
	const y = plotTop - 18
	c.text(plotLeft-8, y, "end", "events/s")
	for i, name := range []string{"sent", "delivered"} {
		x := plotRight - 256 + 84*i
		c.printf(`<path class="%s" d="M%d %dh24"/>`, name, x, y-4)
		c.text(float64(x+30), y, "start", name)
	}
	c.printf(`<rect class="fault" x="%d" y="%d" width="20" height="10" rx="2"/>`, plotRight-58, y-9)
	c.text(plotRight-32, y, "start", "fault")
}

func (c *chart) axes() {
	for rate := 0.0; rate <= c.rateMax; rate += c.rateStep {
		c.printf(`<path class="grid" d="M%d %.1fH%d"/>`, plotLeft, c.y(rate), plotRight)
		c.text(plotLeft-8, c.y(rate)+4, "end", humanize.Comma(int64(rate)))
	}
	for at, step := time.Duration(0), timeStep(c.end); at <= c.end; at += step {
		label := strings.NewReplacer("h0m0s", "h", "m0s", "m").Replace(at.String())
		c.printf(`<path class="grid" d="M%.1f %dv5"/>`, c.x(at), plotBottom)
		c.text(c.x(at), plotBottom+19, "middle", label)
	}
}

// line draws a rate as steps: a slope would show traffic during an outage.
func (c *chart) line(class string, rate func(point) float64) {
	if len(c.points) == 0 {
		return
	}
	var path strings.Builder
	fmt.Fprintf(&path, "M%d %.1f", plotLeft, c.y(rate(c.points[0])))
	for _, p := range c.points {
		fmt.Fprintf(&path, "V%.1fH%.1f", c.y(rate(p)), c.x(p.end))
	}
	c.printf(`<path class="%s" d="%s"/>`, class, path.String())
}

// faultRow is a row under the plot: the faults of one kind and target.
type faultRow struct {
	name   string
	faults []FaultSpan
}

// label is the name as markup that fits beside the plot. Of an actor's path, the end tells most.
func (l faultRow) label() string {
	const limit = 23
	kind, target, _ := strings.Cut(l.name, " ")
	if i := strings.LastIndexByte(target, '/'); i >= 0 && len(l.name) > limit {
		return svgText(kind+" …"+target[i:], limit)
	}
	return svgText(l.name, limit)
}

func faultRows(faults []FaultSpan) []faultRow {
	var rows []faultRow
	for _, f := range faults {
		i := slices.IndexFunc(rows, func(l faultRow) bool { return l.name == f.name() })
		switch {
		case i >= 0:
		case len(rows) < rowsMax:
			i, rows = len(rows), append(rows, faultRow{name: f.name()})
		default:
			i = rowsMax - 1
			rows[i].name = "other faults"
		}
		rows[i].faults = append(rows[i].faults, f)
	}
	return rows
}

func (c *chart) faults(rows []faultRow) {
	for i, l := range rows {
		top := rowsTop + i*rowHeight
		c.printf(`<path class="grid" d="M%d %dH%d"/>`, plotLeft, top+7, plotRight)
		c.text(plotLeft-8, float64(top+11), "end", l.label())
		for _, f := range l.faults {
			x := c.x(f.Start)
			width := max(c.x(f.End)-x, 2) // an instant must show too
			c.printf(`<rect class="band" x="%.1f" y="%d" width="%.1f" height="%d"/>`, x, plotTop, width, plotBottom-plotTop)
			c.printf(`<rect class="fault" x="%.1f" y="%d" width="%.1f" height="14" rx="2"><title>%s</title></rect>`,
				x, top, width, svgText(f.description(), 200))
		}
	}
}

// svgText is s as markup of at most limit characters.
func svgText(s string, limit int) string {
	runes := []rune(xmlLine(s))
	if len(runes) > limit {
		runes = append(runes[:limit-1], '…')
	}
	return html.EscapeString(string(runes))
}
