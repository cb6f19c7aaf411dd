package beside

import (
	"fmt"
	"html"
	"math"
	"strings"
)

// The chart's geometry, in pixels.
const (
	margin      = 16
	labelWidth  = 340
	cellWidth   = 156
	chartWidth  = labelWidth + 4*cellWidth + margin
	lineHeight  = 20
	perDoubling = 22 // of a bar's length
	doublings   = 3  // longer bars are clipped
)

// chartStyle paints its own background, so the chart is readable when the page's theme differs from the system's.
const chartStyle = `<style>
svg{--bg:#fff;--text:#1f2328;--muted:#59636e;--grid:#d8dee4;--sluice:#0b72c9;--Kafka:#d1610a;--neither:#9aa4ae}
@media (prefers-color-scheme:dark){svg{--bg:#0d1117;--text:#e6edf3;--muted:#9ba5b0;--grid:#2c333b;--sluice:#4da3f5;--Kafka:#f0923f;--neither:#69737e}}
text{font:12px system-ui,sans-serif;fill:var(--text)}.muted{fill:var(--muted)}.head{font-weight:600}.title{font-size:15px;font-weight:600}
.bg{fill:var(--bg)}.grid{stroke:var(--grid)}.axis{stroke:var(--muted)}.range{stroke:var(--text)}
.sluice{fill:var(--sluice)}.Kafka{fill:var(--Kafka)}.neither{fill:var(--neither)}
</style>
`

type canvas struct{ strings.Builder }

func (c *canvas) text(x, y float64, class, anchor, text string) {
	fmt.Fprintf(&c.Builder, `<text x="%.0f" y="%.0f" class="%s" text-anchor="%s">%s</text>`+"\n", x, y+4, class, anchor, html.EscapeString(text))
}

func (c *canvas) line(x1, y1, x2, y2 float64, class string) {
	fmt.Fprintf(&c.Builder, `<line x1="%.1f" y1="%.1f" x2="%.1f" y2="%.1f" class="%s"/>`+"\n", x1, y1, x2, y2, class)
}

func (c *canvas) bar(x1, x2, y float64, class string) {
	fmt.Fprintf(&c.Builder, `<rect x="%.1f" y="%.0f" width="%.1f" height="12" class="%s"/>`+"\n", min(x1, x2), y-6, math.Abs(x2-x1), class)
}

// chart draws the summary's ratios as bars that point right where sluice is better, whatever the measure's direction.
func (r report) chart() string {
	var c canvas
	c.text(margin, 22, "title", "start", "sluice ÷ Apache Kafka")
	c.text(margin, 44, "muted", "start", "Bars point right where sluice is better and left where Kafka is. A grid line is a factor of 2, up to 8. A thin line is the range of the rounds.")
	for i, entry := range [][2]string{{sluiceName, "sluice better in every round"}, {kafkaName, "Kafka better in every round"}, {"neither", "rounds disagree"}} {
		x := float64(labelWidth + 12 + 210*i)
		c.bar(x, x+12, 22, entry[0])
		c.text(x+18, 22, "", "start", entry[1])
	}
	y := 52.0
	for _, s := range sections {
		if rows := r.measured(s.rows); s.peer == kafkaName && table(s, s.keys, rows) != "" {
			y = r.drawSection(&c, s, rows, y+lineHeight*1.5)
		}
	}
	return fmt.Sprintf(`<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %.0[2]f" width="%[1]d" role="img">`+"\n"+
		"<title>Ratios of sluice to Apache Kafka</title>\n<desc>%[3]s</desc>\n%[4]s"+`<rect width="100%%" height="100%%" rx="6" class="bg"/>`+"\n%[5]s</svg>\n",
		chartWidth, y+lineHeight+margin/2, html.EscapeString(r.about), chartStyle, c.String())
}

// drawSection returns the middle of its last line.
func (r report) drawSection(c *canvas, s section, rows []pair, y float64) float64 {
	top, bottom := y+lineHeight/2, y+lineHeight/2+float64(len(rows)*lineHeight)
	c.text(margin, y, "head", "start", s.title)
	c.line(margin, top, chartWidth-margin, top, "grid")
	for i, row := range rows {
		c.text(margin, y+float64((i+1)*lineHeight), "", "start", row.title())
	}
	for column, key := range s.keys {
		m, axis := metricOf(key), labelWidth+cellWidth*(float64(column)+0.5)
		title, _, _ := strings.Cut(m.title, ",") // a ratio has no unit
		c.text(axis, y, "muted", "middle", title)
		for step := -doublings; step <= doublings; step++ {
			x := axis + float64(step*perDoubling)
			c.line(x, top, x, bottom, "grid")
		}
		c.line(axis, top, axis, bottom, "axis")
		for i, row := range rows {
			if o, ok := row.outcome(m); ok && !o.alone {
				c.outcome(o, axis, y+float64((i+1)*lineHeight))
			}
		}
	}
	return bottom - lineHeight/2
}

func (c *canvas) outcome(o outcome, axis, y float64) {
	x := func(ratio float64) float64 {
		return axis + perDoubling*max(-doublings, min(doublings, float64(o.better)*math.Log2(ratio)))
	}
	end, from, to := x(o.ratio.Median), x(o.ratio.Min), x(o.ratio.Max)
	c.bar(axis, end, y, [...]string{kafkaName, "neither", sluiceName}[o.wins()+1])
	c.line(from, y, to, y, "range")
	// The number stands on the side that the bar leaves free.
	if end >= axis {
		c.text(max(min(axis, from, to), axis-2*perDoubling)-4, y, "", "end", formatNumber(o.ratio.Median))
	} else {
		c.text(min(max(axis, from, to), axis+2*perDoubling)+4, y, "", "start", formatNumber(o.ratio.Median))
	}
}
