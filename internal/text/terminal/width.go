package terminal

import (
	"strings"
	"unicode"

	"golang.org/x/text/width"
)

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
