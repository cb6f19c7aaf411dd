// Package terminal makes text from clients, files and brokers safe to print: such text
// must not move the cursor, change colours, reorder a line or forge a row. It also fits text and
// tables to a width.
package terminal

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Escape returns s as one line, with unsafe characters and invalid UTF-8 written
// as Go escapes (\n, \x1b, \u202e). All other text is unchanged.
func Escape(s string) string { return escape(s, "") }

// EscapeLines is Escape for text of several lines: line feeds and tabs stay.
func EscapeLines(s string) string { return escape(s, "\n\t") }

func escape(s, keep string) string {
	var b strings.Builder
	for len(s) > 0 {
		r, size := utf8.DecodeRuneInString(s)
		invalid := r == utf8.RuneError && size == 1
		if invalid || isUnsafe(r) && !strings.ContainsRune(keep, r) {
			quoted := strconv.QuoteToASCII(s[:size])
			b.WriteString(quoted[1 : len(quoted)-1])
		} else {
			b.WriteString(s[:size])
		}
		s = s[size:]
	}
	return b.String()
}

// EscapeJSON escapes the unsafe characters that encoding/json leaves raw: DEL, the C1
// controls and the bidirectional controls. The document decodes to the same value.
func EscapeJSON(document string) string {
	var b strings.Builder
	for _, r := range document {
		if r >= unicode.MaxASCII && isUnsafe(r) {
			_, _ = fmt.Fprintf(&b, `\u%04x`, r)
		} else {
			b.WriteRune(r)
		}
	}
	return b.String()
}

func isUnsafe(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Bidi_Control, unicode.Zl, unicode.Zp)
}
