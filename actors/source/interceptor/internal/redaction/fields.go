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
// password=x, password: x, "password":"x", user[password]=x and name=password value=x.
// With quotesLost, a quote in text may have been an escaped one, and ends no value.
func (f *fieldSet) assignments(found []match, text []byte, quotesLost bool) []match {
	for i := 0; i < len(text); i++ {
		if marksByByte[text[i]] != assigns {
			continue
		}
		name := text[:i]
		if text[i] == '>' {
			if !bytes.HasSuffix(name, []byte(" -")) {
				continue
			}
			name = name[:i-1] // password -> x
		}
		name = bytes.TrimRight(name, " \t")
		quoted := isQuote(byteAt(name, len(name)-1))
		name = bytes.TrimRight(name, `"']`)
		if !f.endsText(name, quoted) && !f.endsAnnouncedValue(name) {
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
	if text[operator] == ':' && byteAt(text, start) == ':' { // a name in Rust or C++
		return start, start
	}
	if c := byteAt(text, start); c == '>' || c == '=' { // =>, == and :=
		start++
	}
	spaced := byteAt(text, start) == ' '
	start = len(text) - len(bytes.TrimLeft(text[start:], " \t"))
	if below, ok := lineBelow(text, start); ok {
		if end := endOfBlock(text, operator, below); end > below && !opensValue(text[below]) {
			return below, end
		}
		if startsEntry(text[below:]) { // the value is empty
			return start, start
		}
		start, spaced = below, true
	}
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

func opensValue(c byte) bool { return isQuote(c) || c == '{' || c == '[' }

// lineBelow returns where the text of the next line begins, if this line has nothing from
// start on but a backslash, or YAML's mark of a block.
func lineBelow(text []byte, start int) (below int, ok bool) {
	rest := text[start:]
	if c := byteAt(rest, 0); c == '|' || c == '>' || c == '\\' {
		rest = bytes.TrimLeft(rest[1:], "+- ")
	}
	if c := byteAt(rest, 0); c != '\n' && c != '\r' {
		return 0, false
	}
	return len(text) - len(bytes.TrimLeft(rest, whiteSpace)), true
}

const whiteSpace = " \t\r\n"

// endOfBlock returns the end of the lines from text[below] on that are indented more than the
// line of text[above], or below if there is none.
func endOfBlock(text []byte, above, below int) int {
	outer, end := indentation(text, above), below
	for next := below; next < len(text) && indentation(text, next) > outer; {
		end = endBefore(text, next, endsLine)
		next = len(text) - len(bytes.TrimLeft(text[end:], whiteSpace))
	}
	return end
}

// indentation is that of the line of text[i].
func indentation(text []byte, i int) int {
	line := text[bytes.LastIndexAny(text[:i], "\r\n")+1:]
	return len(line) - len(bytes.TrimLeft(line, " \t"))
}

// startsEntry reports whether text begins with name=value or name: value.
func startsEntry(text []byte) bool {
	n := endBefore(text, 0, func(rest []byte) bool { return !isNameByte(rest[0]) })
	return n > 0 && byteAt(text, n) == ':' && byteAt(text, n+1) <= ' ' || n > 0 && startsPair(text[n-1:])
}

func isNameByte(c byte) bool { return isWordByte(c) || c == '-' || c == '.' }

// endBefore returns the first offset from start on at which ends is true, or the end of text.
func endBefore(text []byte, start int, ends func(rest []byte) bool) int {
	for start < len(text) && !ends(text[start:]) {
		start++
	}
	return start
}

func endsLine(rest []byte) bool { return rest[0] == '\n' || rest[0] == '\r' }

func endsLineOrItem(rest []byte) bool {
	return endsLine(rest) || rest[0] == ',' && byteAt(rest, 1) == ' '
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

// startTag is what an XML or HTML start tag says about named fields.
type startTag struct {
	name  []byte
	end   int   // after the tag, or where it stops being one
	opens bool  // content follows
	named bool  // its name is a field, or its attribute name or key is
	value match // of the attribute value
}

// elements appends to found the values that XML gives to fields: <password Type="t">x</password>,
// <entry key="password">x</entry> and <input value="x" name="password">.
func (f *fieldSet) elements(found []match, text []byte) []match {
	for i := 0; ; {
		n := bytes.IndexByte(text[i:], '<')
		if n < 0 {
			return found
		}
		open := i + n
		tag := f.readTag(text, open)
		i = open + 1
		if !tag.named && !f.endsAnnouncedValue(text[:i+len(tag.name)]) {
			continue
		}
		if tag.value.start < tag.value.end {
			found = note(found, tag.value)
		}
		if !tag.opens {
			continue
		}
		if i = endOfElement(text, tag); i > tag.end {
			found = note(found, match{tag.end, i, named})
		}
	}
}

// readTag reads the tag at text[open]. It stops at the next <, so that a search stays linear.
func (f *fieldSet) readTag(text []byte, open int) (tag startTag) {
	if n := bytes.IndexByte(text[open+1:], '<'); n >= 0 {
		text = text[:open+1+n]
	}
	tag.end = endBefore(text, open+1, endsXMLName)
	tag.name = text[open+1 : tag.end]
	if len(tag.name) == 0 {
		return tag
	}
	tag.named = f.endsText(tag.name, false)
	for {
		start := skipSpace(text, tag.end)
		if byteAt(text, start) == '>' {
			tag.end, tag.opens = start+1, !isWord(tag.name, "input") // which has no end tag
			return tag
		}
		end := endBefore(text, start, endsXMLName)
		equals := skipSpace(text, end)
		if end == start || byteAt(text, equals) != '=' {
			return tag
		}
		var value match
		value, tag.end = attributeValue(text, skipSpace(text, equals+1))
		switch attribute := text[start:end]; {
		case isWord(attribute, "value"):
			tag.value = value
		case isAnnouncer(attribute):
			tag.named = tag.named || f.endsText(text[value.start:value.end], false)
		}
	}
}

// attributeValue returns the value at text[start] without its quotes, and the offset after it.
func attributeValue(text []byte, start int) (value match, next int) {
	quote := byteAt(text, start)
	if !isQuote(quote) {
		end := endBefore(text, start, func(rest []byte) bool { return rest[0] <= ' ' || rest[0] == '>' })
		return match{start, end, named}, end
	}
	end := endBefore(text, start+1, func(rest []byte) bool { return rest[0] == quote })
	return match{start + 1, end, named}, min(end+1, len(text))
}

func endsXMLName(rest []byte) bool {
	return !isNameByte(rest[0]) && rest[0] != ':' && rest[0] < utf8.RuneSelf
}

func skipSpace(text []byte, i int) int { return len(text) - len(bytes.TrimLeft(text[i:], whiteSpace)) }

// endOfElement returns the offset of the end tag, or the end of text.
func endOfElement(text []byte, tag startTag) int {
	return endBefore(text, tag.end, func(rest []byte) bool {
		return rest[0] == '<' && byteAt(rest, 1) == '/' && bytes.HasPrefix(rest[2:], tag.name) &&
			byteAt(rest, skipSpace(rest, 2+len(tag.name))) == '>'
	})
}
