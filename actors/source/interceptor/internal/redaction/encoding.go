package redaction

import "bytes"

// marks says which searches a text needs.
type marks uint8

const (
	assigns marks = 1 << iota // it may give a value to a name
	encoded                   // it may have escapes
	nested                    // it may be JSON
	tagged                    // it may have an XML tag
	dashed                    // it may have an option of a command
)

var marksByByte = [256]marks{
	'=': assigns, ':': assigns, '>': assigns,
	'%': encoded, '+': encoded, '&': encoded, '\\': encoded,
	'{': nested, '[': nested,
	'<': tagged, '-': dashed,
}

func marksOf(text []byte) (all marks) {
	for _, c := range text {
		all |= marksByByte[c]
	}
	return all
}

// appendDecoded appends text without the escapes of URLs, HTML and web servers' logs.
func appendDecoded(dst, text []byte) []byte {
	for len(text) > 0 {
		c, size := text[0], 1
		if marksByByte[c] == encoded {
			c, size = decodeByte(text)
		}
		dst, text = append(dst, c), text[size:]
	}
	return dst
}

// decodeByte returns the first byte that text stands for, and the length of its spelling.
// Every plus sign is a space, since a URL's query may mean either.
func decodeByte(text []byte) (c byte, size int) {
	c, size = text[0], 1
	switch {
	case c == '%':
		for c == '%' && isHexPair(text[size:]) { // %2520 was encoded twice
			c, size = hexPair(text[size:]), size+2
		}
	case c == '\\' && byteAt(text, 1) == 'x' && isHexPair(text[2:]):
		c, size = hexPair(text[2:]), 4
	case c == '&':
		c, size = entityAt(text)
	}
	if c == '+' {
		c = ' '
	}
	return c, size
}

var entities = []struct {
	text string
	c    byte
}{
	{"&amp;", '&'}, {"&lt;", '<'}, {"&gt;", '>'}, {"&quot;", '"'}, {"&#34;", '"'},
	{"&apos;", '\''}, {"&#39;", '\''}, {"&#039;", '\''}, {"&#x27;", '\''},
}

func entityAt(text []byte) (c byte, size int) {
	for _, e := range entities {
		if len(text) >= len(e.text) && string(text[:len(e.text)]) == e.text {
			return e.c, len(e.text)
		}
	}
	return '&', 1
}

func isHexPair(text []byte) bool { return len(text) >= 2 && isHex(text[0]) && isHex(text[1]) }

func hexPair(text []byte) byte { return hexDigit(text[0])<<4 | hexDigit(text[1]) }

func hexDigit(c byte) byte {
	if isDigit(c) {
		return c - '0'
	}
	return (c | 0x20) - 'a' + 10
}

// moveToEncoded turns ascending matches in the decoded text into matches in text.
func moveToEncoded(found []match, text []byte) {
	raw, decoded := 0, 0
	offset := func(to int) int {
		for ; decoded < to; decoded++ {
			_, size := decodeByte(text[raw:])
			raw += size
		}
		return raw
	}
	for i := range found {
		found[i].start = offset(found[i].start)
		found[i].end = offset(found[i].end)
	}
}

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
