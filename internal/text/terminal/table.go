package terminal

import (
	"slices"
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

const (
	columnGap = "  "
	// wrapWidthMin is the least room in which wrapped text is still easy to read.
	wrapWidthMin = 30
)

// Column is a column of a table.
type Column struct {
	Title string
	Right bool     // aligned right, as numbers are
	Cells []string // escaped, and as many in every column of a table
}

// Width is that of the title or the widest cell.
func (c Column) Width() int {
	widest := Width(c.Title)
	for _, cell := range c.Cells {
		widest = max(widest, Width(cell))
	}
	return widest
}

// FitTable lays out a table in width columns, or in any number if width is 0. It returns the line
// of titles and the lines of each row.
//
// Nothing is truncated. If the table is too wide, the text of its last column wraps. If that is not
// enough, columns other than the first move to lines of "TITLE: cell" below their rows. Only a
// first cell or a single word can still exceed width.
func FitTable(columns []Column, width int) (titles string, rows [][]string) {
	l := layout{columns: columns, width: width}
	for i, c := range columns {
		l.widths, l.inline = append(l.widths, c.Width()), append(l.inline, i)
	}
	for width > 0 && len(l.inline) > 1 && l.leastWidth() > width {
		at := l.bestToMove()
		l.inline = slices.Delete(l.inline, at, at+1)
	}
	for row := range columns[0].Cells {
		lines := l.align(func(c Column) string { return c.Cells[row] })
		rows = append(rows, append(lines, l.below(row)...))
	}
	return l.align(func(c Column) string { return c.Title })[0], rows
}

type layout struct {
	columns []Column
	widths  []int // of each column
	inline  []int // the columns that have not moved, in order; it always has the first
	width   int
}

// wraps reports whether column i may take several lines.
func (l layout) wraps(i int) bool {
	return l.width > 0 && i > 0 && i == len(l.columns)-1 && !l.columns[i].Right
}

// leastWidth is the room that the inline columns need.
func (l layout) leastWidth() int {
	total := len(columnGap) * (len(l.inline) - 1)
	for _, i := range l.inline {
		if l.wraps(i) {
			total += min(l.widths[i], max(wrapWidthMin, widestWord(l.columns[i].Cells)))
		} else {
			total += l.widths[i]
		}
	}
	return total
}

func widestWord(cells []string) (n int) {
	for _, cell := range cells {
		for word := range strings.SplitSeq(cell, " ") {
			n = max(n, Width(word))
		}
	}
	return n
}

// bestToMove returns the position in inline of the column that frees the most room for each line
// that it adds.
func (l layout) bestToMove() (best int) {
	most := 0.0
	for at := 1; at < len(l.inline); at++ {
		i, added := l.inline[at], 0
		for row := range l.columns[i].Cells {
			if !l.blank(i, row) {
				added++
			}
		}
		if added == 0 {
			return at
		}
		if gain := float64(l.widths[i]) / float64(added); gain >= most {
			best, most = at, gain
		}
	}
	return best
}

// blank reports whether a cell says nothing. A dash in the last column means that there is no
// error or warning; elsewhere it may be an unknown number.
func (l layout) blank(i, row int) bool {
	cell := l.columns[i].Cells[row]
	return cell == "" || cell == "-" && l.wraps(i)
}

// align returns the inline part of a row.
func (l layout) align(cellOf func(Column) string) []string {
	line := ""
	for _, i := range l.inline {
		cell := cellOf(l.columns[i])
		switch pad := strings.Repeat(" ", l.widths[i]-Width(cell)); {
		case l.wraps(i) && cell != "":
			return Wrap(line, cell, l.width)
		case l.columns[i].Right:
			line += pad + cell + columnGap
		default:
			line += cell + pad + columnGap
		}
	}
	return []string{strings.TrimRight(line, " ")}
}

// below returns the moved cells of a row. They are indented beyond its first cell, which in a tree
// is indented itself.
func (l layout) below(row int) (lines []string) {
	first := l.columns[0].Cells[row]
	indent := strings.TrimSuffix(first, strings.TrimLeft(first, " ")) + "    "
	for i, c := range l.columns {
		if !slices.Contains(l.inline, i) && !l.blank(i, row) {
			lines = append(lines, Wrap(indent+c.Title+": ", c.Cells[row], l.width)...)
		}
	}
	return lines
}

// StandardWidth is the number of columns that help fits, and tables on a terminal of unknown size.
const StandardWidth = 100

// Width returns the number of columns that s takes on a terminal.
func Width(s string) (n int) {
	for _, r := range s {
		n += runeWidth(r)
	}
	return n
}

func runeWidth(r rune) int {
	switch kind := width.LookupRune(r).Kind(); {
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	case kind == width.EastAsianWide || kind == width.EastAsianFullwidth:
		return 2
	}
	return 1
}

// Clip shortens s to n columns, the last of them a tilde.
func Clip(s string, n int) string {
	if Width(s) <= n {
		return s
	}
	for i, r := range s {
		if n -= runeWidth(r); n < 1 {
			return s[:i] + "~"
		}
	}
	return s
}

// Wrap returns prefix and text, with text broken at spaces to fit columns. Further lines are
// indented by the width of prefix. A word is never broken, so that an id or a path can be copied.
func Wrap(prefix, text string, columns int) (lines []string) {
	indent := strings.Repeat(" ", Width(prefix))
	words := strings.Split(text, " ")
	line := prefix + words[0]
	for _, word := range words[1:] {
		if Width(line)+1+Width(word) > columns {
			lines, line = append(lines, line), indent+word
		} else {
			line += " " + word
		}
	}
	return append(lines, line)
}
