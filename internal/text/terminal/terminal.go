// Package terminal makes text from clients, files and brokers safe to print: such text
// must not move the cursor, change colours, reorder a line or forge a row. It also fits text and
// tables to a width.
package terminal

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// IsTerminal reports whether stream is a file that is a terminal.
func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Columns returns the width of the terminal w, or otherwise if it has none.
func Columns(w io.Writer, otherwise int) int {
	if f, ok := w.(*os.File); ok {
		if width, _, err := term.GetSize(int(f.Fd())); err == nil && width > 0 {
			return width
		}
	}
	return otherwise
}

// WriteJSON writes v as a JSON document that is safe to print. An empty indent writes one line.
func WriteJSON(w io.Writer, v any, indent string) error {
	var document strings.Builder
	e := json.NewEncoder(&document)
	e.SetIndent("", indent)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}
	_, err := io.WriteString(w, EscapeJSON(document.String()))
	return err
}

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
