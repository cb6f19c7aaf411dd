package redaction

import "bytes"

// escapeSpellings are the escape character, and what rsyslog, shells and quoting write for it.
var escapeSpellings = []string{"\x1b", "#033", `\033`, `\x1b`, `\x1B`, `\e`, "^["}

// nextColour returns the first control sequence of a terminal in text[from:], such as ESC[1;31m.
// Without one, both offsets are the end of text.
func nextColour(text []byte, from int) (start, end int) {
	for bracket := from; ; bracket++ {
		n := bytes.IndexByte(text[bracket:], '[')
		if n < 0 {
			return len(text), len(text)
		}
		bracket += n
		end = bracket + 1
		for c := byteAt(text, end); isDigit(c) || c == ';' || c == ':'; c = byteAt(text, end) {
			end++
		}
		if c := byteAt(text, end); c != 'm' && c != 'K' { // grep erases the line after each colour
			continue
		}
		for _, escape := range escapeSpellings {
			if start = bracket - len(escape); start >= from && string(text[start:bracket]) == escape {
				return start, end + 1
			}
		}
	}
}

func appendUncoloured(dst, text []byte) []byte {
	for done := 0; done < len(text); {
		start, end := nextColour(text, done)
		dst, done = append(dst, text[done:start]...), end
	}
	return dst
}

// moveToColoured turns ascending matches in the uncoloured text into matches in text. The colours
// around a match stay outside it.
func moveToColoured(found []match, text []byte) {
	removed := 0
	start, end := nextColour(text, 0)
	offset := func(uncoloured int) int {
		for start < len(text) && start <= uncoloured+removed {
			removed += end - start
			start, end = nextColour(text, end)
		}
		return uncoloured + removed
	}
	for i := range found {
		found[i].start = offset(found[i].start)
		found[i].end = offset(found[i].end-1) + 1
	}
}
