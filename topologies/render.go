package topologies

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/text/textfile"
	"github.com/sluicehq/sluice/topologies/internal/redact"
)

// snippetMax bounds a line shown in a snippet; a longer one is cut around the
// place of the fault.
const snippetMax = 120 // runes

// lineMax bounds how much of a line is looked at.
const lineMax = 8 << 10

// RenderFaults writes faults for people, in the order given: what is wrong, the
// place with the line before it, what to do, and what Flume would have done.
// source gives the text of a file by the name its places carry, nil when it is
// not at hand. The values of secrets are not shown.
func RenderFaults(w io.Writer, faults []Fault, source func(file string) []byte) error {
	lines := map[string]redact.Source{}
	for i, f := range faults {
		if i > 0 {
			if _, err := io.WriteString(w, "\n"); err != nil {
				return err
			}
		}
		if _, seen := lines[f.Pos.File]; !seen && source != nil {
			lines[f.Pos.File] = redact.NewSource(splitLines(source(f.Pos.File)))
		}
		if _, err := io.WriteString(w, renderFault(f.redacted(), lines[f.Pos.File])); err != nil {
			return err
		}
	}
	return nil
}

func renderFault(f Fault, lines redact.Source) string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s[%s]: %s\n", f.Severity, f.Code, printable(f.Message))
	if place := f.Pos.String(); place != "" {
		fmt.Fprintf(&b, "  --> %s\n", printable(place))
	}
	hinted := writeSnippet(&b, f, lines)
	if f.Hint != "" && !hinted {
		fmt.Fprintf(&b, "   = %s\n", printable(f.Hint))
	}
	for _, r := range f.Related {
		fmt.Fprintf(&b, "   = %s: %s\n", printable(r.Pos.String()), printable(r.Text))
	}
	if f.Flume != "" {
		fmt.Fprintf(&b, "   = Flume would %s\n", printable(f.Flume))
	}
	fmt.Fprintf(&b, "   = docs: sluice explain %s\n", f.Code)
	return b.String()
}

// writeSnippet shows the line of the fault, the one before it, and carets below
// with the hint beside them. It says whether the hint has been written.
func writeSnippet(b *strings.Builder, f Fault, lines redact.Source) bool {
	n := f.Pos.Line
	if n < 1 || n > lines.Len() {
		return false
	}
	if f.Pos.Column > lineMax {
		return false
	}
	width := len(fmt.Sprint(n))
	if n > 1 {
		if before := lines.Line(n - 1); strings.TrimSpace(before) != "" {
			fmt.Fprintf(b, "   %*d | %s\n", width, n-1, cut(printable(before), 0))
		}
	}
	line, column := lines.Line(n), max(f.Pos.Column, 1)
	from := runesBefore(line, column-1)
	start := max(0, from-snippetMax*2/3)
	fmt.Fprintf(b, "   %*d | %s\n", width, n, cut(printable(line), start))
	if f.Pos.Column == 0 {
		return false
	}
	carets := 1
	if f.End > column {
		carets = max(1, runesBefore(line, f.End-1)-from)
	}
	carets = min(carets, snippetMax-(from-start))
	pad := strings.Repeat(" ", from-start)
	if start > 0 {
		pad += " " // below the mark of what was cut
	}
	fmt.Fprintf(b, "   %*s | %s%s", width, "", pad, strings.Repeat("^", carets))
	if f.Hint != "" {
		b.WriteString(" " + printable(f.Hint))
	}
	b.WriteString("\n")
	return true
}

// runesBefore counts the runes in the first n bytes of line.
func runesBefore(line string, n int) int {
	return utf8.RuneCountInString(line[:min(max(n, 0), len(line))])
}

// cut is at most snippetMax runes of line from rune start on, with marks where
// something was left out.
func cut(line string, start int) string {
	runes := []rune(line)
	if start == 0 && len(runes) <= snippetMax {
		return line
	}
	end := min(len(runes), start+snippetMax)
	out := string(runes[min(start, end):end])
	if start > 0 {
		out = "…" + out
	}
	if end < len(runes) {
		out += "…"
	}
	return out
}

// printable replaces what could move a terminal's cursor, one rune for one.
func printable(s string) string {
	return strings.Map(func(r rune) rune {
		if r == '\t' {
			return ' '
		}
		if r == utf8.RuneError || !unicode.IsPrint(r) {
			return '�'
		}
		return r
	}, s)
}

// IsSecret says whether the value of the property called name is likely one
// that no message may show.
func IsSecret(name string) bool { return redact.IsSecret(name) }

// Redact hides the secrets in a message: credentials in URLs, assignments such as
// password=..., private keys, and secrets that were substituted into other properties.
func Redact(message string) string { return redact.Text(message) }

// splitLines splits at LF, CR and CRLF.
func splitLines(text []byte) []string {
	if text == nil {
		return nil
	}
	return strings.Split(string(textfile.Clean(text)), "\n")
}
