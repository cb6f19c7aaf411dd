package redaction

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

// fieldSet holds the named fields, in lower case and with dots between the parts of a path.
type fieldSet struct {
	paths   map[string]bool
	leaves  map[string]bool // the last part of each
	longest int
	last    [256]bool // the bytes that a name can end with, in any case
	lower   []byte    // scratch
}

func newFieldSet(paths map[string]bool) *fieldSet {
	f := &fieldSet{paths: paths, leaves: map[string]bool{}}
	for path := range paths {
		f.leaves[path[strings.LastIndexByte(path, '.')+1:]] = true
		f.longest = max(f.longest, len(path))
		for _, spelling := range []string{path, strings.ToUpper(path)} {
			if spelling != "" {
				f.last[spelling[len(spelling)-1]] = true
			}
		}
	}
	return f
}

func (f *fieldSet) empty() bool { return len(f.paths) == 0 }

// covers reports whether a field ends within path[start:]. Each name in path follows a dot.
// The member "user.email" lies within user.
func (f *fieldSet) covers(path []byte, start int) bool {
	for end := max(start, 1); end <= len(path); end++ {
		if (end == len(path) || path[end] == '.') && f.last[path[end-1]] && f.endsPath(path[:end]) {
			return true
		}
	}
	return false
}

func (f *fieldSet) endsPath(path []byte) bool {
	for i := len(path) - 1; i >= max(0, len(path)-1-f.longest); i-- {
		if path[i] == '.' && f.paths[string(path[i+1:])] {
			return true
		}
	}
	return false
}

// endsText reports whether the last word of text is a field. A quoted word stands in JSON that
// could not be read, where its parents are unknown, so the last part of a path is enough.
func (f *fieldSet) endsText(text []byte, quoted bool) bool {
	if len(text) == 0 || !f.last[text[len(text)-1]] {
		return false
	}
	f.lower = appendLower(f.lower[:0], text[max(0, len(text)-f.longest-utf8.UTFMax):])
	for i := max(0, len(f.lower)-f.longest); i < len(f.lower); i++ {
		if isWordByte(byteAt(f.lower, i-1)) {
			continue
		}
		if f.paths[string(f.lower[i:])] || quoted && f.leaves[string(f.lower[i:])] {
			return true
		}
	}
	return false
}

func isWordByte(c byte) bool { return isAlnum(c) || c == '_' }

func isQuote(c byte) bool { return c == '"' || c == '\'' }

// assignments appends to found the values that text gives to fields, in ascending order:
// password=x, password: x, "password":"x", user[password]=x and <password>x</password>.
// With quotesLost, a quote in text may have been an escaped one, and ends no value.
func (f *fieldSet) assignments(found []match, text []byte, quotesLost bool) []match {
	for i := 0; i < len(text); i++ {
		if marksByByte[text[i]] != assigns {
			continue
		}
		name := bytes.TrimRight(text[:i], " \t")
		quoted := isQuote(byteAt(name, len(name)-1))
		name = bytes.TrimRight(name, `"']`)
		if !f.endsText(name, quoted) {
			continue
		}
		if start, end := valueAfter(text, i, quoted, quotesLost); start < end {
			found = note(found, match{start, end, named})
			i = end - 1
		}
	}
	return found
}

// valueAfter returns the value after the operator at text[operator]. Where its end is
// uncertain, it takes more.
func valueAfter(text []byte, operator int, quotedName, quotesLost bool) (start, end int) {
	start = operator + 1
	if text[operator] == '>' {
		return start, endOfElement(text, operator)
	}
	if text[operator] == ':' && byteAt(text, start) == ':' { // a name in Rust or C++
		return start, start
	}
	if c := byteAt(text, start); c == '>' || c == '=' { // =>, == and :=
		start++
	}
	spaced := byteAt(text, start) == ' '
	start = len(text) - len(bytes.TrimLeft(text[start:], " \t"))
	switch c := byteAt(text, start); {
	case isQuote(c) && quotesLost:
		return start + 1, len(text)
	case isQuote(c):
		return start + 1, closingQuote(text, start)
	case c == '{' || c == '[':
		return start, len(text)
	case quotedName:
		return start, endBefore(text, start, func(rest []byte) bool { return rest[0] <= ' ' || rest[0] == ',' || rest[0] == '}' })
	case text[operator] == ':' && spaced: // Authorization: Bearer x
		return start, endBefore(text, start, endsLineOrItem)
	case spaced && startsPair(text[start:]): // the value is empty
		return start, start
	}
	return start, endBefore(text, start, endsWord)
}

// endBefore returns the first offset from start on at which ends is true, or the end of text.
func endBefore(text []byte, start int, ends func(rest []byte) bool) int {
	for start < len(text) && !ends(text[start:]) {
		start++
	}
	return start
}

func endsLineOrItem(rest []byte) bool {
	return rest[0] == '\n' || rest[0] == '\r' || rest[0] == ',' && byteAt(rest, 1) == ' '
}

func endsWord(rest []byte) bool {
	return rest[0] <= ' ' || endsLineOrItem(rest) || rest[0] == '&' && startsPair(rest[1:])
}

// startsPair reports whether text begins with name=value. Base64 ends in equals signs too.
func startsPair(text []byte) bool {
	n := endBefore(text, 0, func(rest []byte) bool { return !isWordByte(rest[0]) })
	next := byteAt(text, n+1)
	return n > 0 && byteAt(text, n) == '=' && next > ' ' && next != '='
}

// closingQuote returns the offset of the quote that closes the one at text[open], or the end of text.
func closingQuote(text []byte, open int) int {
	for i := open + 1; i < len(text); i++ {
		if text[i] == text[open] && text[i-1] != '\\' && !isAlnum(byteAt(text, i+1)) {
			return i
		}
	}
	return len(text)
}

// endOfElement returns the offset of the end tag for the XML tag that ends at text[last], or the
// end of text. It returns 0 if no start tag ends there.
func endOfElement(text []byte, last int) int {
	start := last
	for start > 0 && (isWordByte(text[start-1]) || text[start-1] == ':' || text[start-1] == '-') {
		start--
	}
	if byteAt(text, start-1) != '<' {
		return 0
	}
	tag := text[start : last+1]
	return endBefore(text, last+1, func(rest []byte) bool {
		return rest[0] == '<' && byteAt(rest, 1) == '/' && bytes.HasPrefix(rest[2:], tag)
	})
}
