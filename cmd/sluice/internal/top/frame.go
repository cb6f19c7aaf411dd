package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/text/plural"
	"github.com/sluicehq/sluice/internal/text/terminal"
	"github.com/sluicehq/sluice/runtime/admin"
)

// style is the parameter of an SGR escape sequence.
type style string

const (
	heading style = "1"
	faint   style = "2"
	failing style = "31"
	warning style = "33"
)

// line is safe to print.
type line struct {
	text  string
	style style
}

func summary(o *admin.Overview) []line {
	t, l, up := o.Totals, o.Ledger, 0
	for _, n := range o.Nodes {
		if n.Up {
			up++
		}
	}
	first := fmt.Sprintf("%s  %s", o.At.Local().Format(time.TimeOnly), terminal.Escape(o.Node))
	if o.Cluster != "" {
		first += fmt.Sprintf("  nodes %d/%d  %s  %s  in %s/s  out %s/s  lag %s", up, len(o.Nodes),
			plural.Count(t.Topics, "topic"), plural.Count(t.Groups, "group"), rate(t.WriteRate).text, rate(t.ReadRate).text, number(t.Lag).unless(t.LagUnknown).text)
	}
	if o.Fleet != nil {
		first += fmt.Sprintf("  hosts %d/%d", o.Fleet.Connected, o.Fleet.Hosts)
	}
	if t.Moves > 0 {
		first += fmt.Sprintf("  moving %d", t.Moves)
	}
	lines := []line{{text: first}}
	if len(o.Agents) > 0 {
		ledger := line{text: fmt.Sprintf("received %d  delivered %d  held %d  dropped %d  dead %d  unaccounted %d",
			l.Received, l.Delivered, l.Held, l.Dropped, l.DeadLettered, l.Unaccounted)}
		if l.Unaccounted != 0 {
			ledger.style = failing
		}
		lines = append(lines, ledger)
	}
	return lines
}

// section is a view's rows in their order.
type section struct {
	view
	rows  []row
	order order
	// wrapWidth is what a printed frame fits by giving a row several lines; 0: each row has one.
	wrapWidth int
}

// sections returns the chosen view, or all that have rows with the failures first.
func sections(o *admin.Overview, s *selection) (list []section) {
	for i, v := range views {
		if s.tab != 0 && s.tab != i+1 {
			continue
		}
		next := section{view: v, rows: v.rows(o, s.filter), order: s.orders[i]}
		switch next.sort(); {
		case s.tab == 0 && len(next.rows) == 0:
		case v.name == failuresView:
			list = slices.Insert(list, 0, next)
		default:
			list = append(list, next)
		}
	}
	return list
}

func (s section) sort() {
	if at := s.order.column; at >= 0 {
		slices.SortStableFunc(s.rows, func(a, b row) int {
			if s.columns[at].numeric {
				return cmp.Compare(b.cells[at].value, a.cells[at].value)
			}
			return strings.Compare(a.cells[at].text, b.cells[at].text)
		})
	}
	if !s.order.chosen {
		severity := func(r row) int { return slices.Index([]style{warning, failing}, r.style) }
		slices.SortStableFunc(s.rows, func(a, b row) int { return cmp.Compare(severity(b), severity(a)) })
	}
	if s.order.reversed {
		slices.Reverse(s.rows)
	}
}

// table lays out at most n rows from first on, with a last line for those after them.
// A screenWidth of 0 is no screen.
func (s section) table(first, n, screenWidth int) []line {
	if len(s.rows) == 0 {
		return []line{{s.empty, faint}}
	}
	shown := s.rows[first:min(first+n, len(s.rows))]
	columns := make([]terminal.Column, len(s.columns))
	for i, c := range s.columns {
		columns[i] = terminal.Column{Title: c.title, Right: c.numeric}
		for _, r := range shown {
			columns[i].Cells = append(columns[i].Cells, terminal.Escape(r.cells[i].text))
		}
	}
	if screenWidth > 0 {
		columns = s.forScreen(columns, screenWidth)
	}
	titles, rows := terminal.FitTable(columns, s.wrapWidth)
	lines := []line{{titles, heading}}
	for i, texts := range rows {
		for _, text := range texts {
			lines = append(lines, line{text, shown[i].style})
		}
	}
	if more := len(s.rows) - first - len(shown); more > 0 {
		lines = append(lines, line{fmt.Sprintf("and %d more", more), faint})
	}
	return lines
}

// forScreen marks the sorted column, shortens the first, and leaves out minor ones, from the right,
// until the table fits the screen. The sorted column stays.
func (s section) forScreen(columns []terminal.Column, screenWidth int) []terminal.Column {
	if at := s.order.column; at >= 0 {
		columns[at].Title += map[bool]string{true: "↓", false: "↑"}[s.columns[at].numeric != s.order.reversed]
	}
	for i, name := range columns[0].Cells {
		columns[0].Cells[i] = terminal.Clip(name, max(screenWidth*2/5, 12))
	}
	total := -2
	for _, c := range columns {
		total += c.Width() + 2
	}
	for i := len(columns) - 1; i >= 0 && total > screenWidth; i-- {
		if s.columns[i].minor && i != s.order.column {
			total -= columns[i].Width() + 2
			columns = slices.Delete(columns, i, i+1)
		}
	}
	return columns
}

// plainFrame has at most limit rows in each table; 0 is all. It shortens no name.
func plainFrame(o *admin.Overview, s *selection, limit, wrapWidth int) []line {
	lines := summary(o)
	for _, section := range sections(o, s) {
		section.wrapWidth = wrapWidth
		lines = append(append(lines, line{}), section.table(0, cmp.Or(limit, len(section.rows)), 0)...)
	}
	return lines
}

// screenFrame fills a screen. lost is why o is not current, or nil. It keeps s.scroll in range.
func screenFrame(o *admin.Overview, lost error, s *selection, columns, rows int) []line {
	lines := summary(o)
	if lost != nil {
		lines = append(lines, line{"reconnecting: " + cli.FirstLine(lost.Error()), failing})
	}
	lines = append(lines, tabBar(o, s.tab))
	list, room := sections(o, s), rows-len(lines)-1
	if s.tab == 0 {
		for i, n := range share(list, room) {
			lines = append(append(lines, line{}), list[i].table(0, n, columns)...)
		}
	} else {
		n := max(room-3, 1) // a blank line, the heading, and the count of the rest
		s.scroll = max(min(s.scroll, len(list[0].rows)-n), 0)
		lines = append(append(lines, line{}), list[0].table(s.scroll, n, columns)...)
	}
	for len(lines) < rows-1 {
		lines = append(lines, line{})
	}
	keys := "Tab or 1-6: view  q: quit"
	if s.tab > 0 {
		keys = "Tab or 1-6: view  s: sort  r: reverse  arrows: scroll  q: quit"
	}
	lines = append(lines[:max(rows-1, 0)], line{keys, faint})
	for i := range lines {
		lines[i].text = terminal.Clip(lines[i].text, columns)
	}
	return lines
}

func tabBar(o *admin.Overview, chosen int) line {
	names := []string{"all"}
	for _, v := range views {
		names = append(names, v.name)
	}
	if o.Totals.Failures > 0 {
		names[len(names)-1] += fmt.Sprintf(" (%d)", o.Totals.Failures)
	}
	for i, name := range names {
		if names[i] = fmt.Sprintf(" %d %s ", i+1, name); i == chosen {
			names[i] = fmt.Sprintf("[%d %s]", i+1, name)
		}
	}
	return line{strings.Join(names, " "), heading}
}

// share divides room lines among the sections, and returns the rows of each. Every one gets a row.
func share(list []section, room int) []int {
	rows := make([]int, len(list))
	cost := func(i, n int) int { // with a blank line, the heading, and the count of the rest
		return 2 + min(n+1, len(list[i].rows))
	}
	for i := range list {
		rows[i] = 1
		room -= cost(i, 1)
	}
	for grew := true; grew; {
		grew = false
		for i := range list {
			if extra := cost(i, rows[i]+1) - cost(i, rows[i]); rows[i] < len(list[i].rows) && (extra == 0 || extra <= room) {
				rows[i], room, grew = rows[i]+1, room-extra, true
			}
		}
	}
	return rows
}
