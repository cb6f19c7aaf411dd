package redaction

import (
	"bytes"
	"unicode/utf8"
)

// A field is announced where its name is given as data: by an option such as --password, or by
// name=password before value=x.

// role is what a JSON string may announce.
type role int

const (
	noRole    role = iota
	argument       // an element of an array: "--password" announces the next one
	announcer      // the member name or key: "password" announces the member value
)

// followAnnouncement hides the member or element that is being entered, if it was announced.
func (l *level) followAnnouncement(name []byte, index int) {
	if l.announced == len(l.open) && (index >= 0 || isWord(name, "value")) {
		l.hiding, l.announced = len(l.open), 0
	}
	switch {
	case index >= 0:
		l.role = argument
	case isAnnouncer(name):
		l.role = announcer
	default:
		l.role = noRole
	}
}

func (l *level) noteAnnouncement(text []byte) {
	isOption := l.role == argument && byteAt(text, 0) == '-'
	if (isOption || l.role == announcer) && l.fields.endsText(text, false) && endOfName(text, 0) == len(text) {
		l.announced = len(l.open)
	}
}

func isAnnouncer(name []byte) bool { return isWord(name, "name") || isWord(name, "key") }

// isWord reports whether text is word, in any letter case.
func isWord(text []byte, word string) bool {
	return len(text) == len(word) && bytes.EqualFold(text, []byte(word))
}

func endOfName(text []byte, start int) int {
	return endBefore(text, start, func(rest []byte) bool { return !isNameByte(rest[0]) && rest[0] < utf8.RuneSelf })
}

// endsAnnouncedValue reports whether text ends like name="password" value, or like
// <name>password</name><value.
func (f *fieldSet) endsAnnouncedValue(text []byte) bool {
	const punctuation = whiteSpace + `"',;:=<>/`
	text, ok := cutWord(text, "value")
	if !ok {
		return false
	}
	text = bytes.TrimRight(text, punctuation)
	if rest, ok := cutAnnouncer(text); ok && bytes.HasSuffix(rest, []byte("</")) {
		text = bytes.TrimRight(rest, punctuation)
	}
	if !f.endsText(text, false) {
		return false
	}
	for len(text) > 0 && (isNameByte(text[len(text)-1]) || text[len(text)-1] >= utf8.RuneSelf) {
		text = text[:len(text)-1]
	}
	_, ok = cutAnnouncer(bytes.TrimRight(text, punctuation))
	return ok
}

func cutAnnouncer(text []byte) (rest []byte, ok bool) {
	if rest, ok = cutWord(text, "name"); ok {
		return rest, true
	}
	return cutWord(text, "key")
}

// cutWord returns text without its last word, if that is word.
func cutWord(text []byte, word string) (rest []byte, ok bool) {
	start := len(text) - len(word)
	if start < 0 || isAlnum(byteAt(text, start-1)) || !isWord(text[start:], word) {
		return text, false
	}
	return text[:start], true
}

// options appends to found the values that a command line gives to fields: --password x,
// -password x and '--password', 'x'.
func (f *fieldSet) options(found []match, text []byte, quotesLost bool) []match {
	for i := 0; ; {
		n := bytes.IndexByte(text[i:], '-')
		if n < 0 {
			return found
		}
		dash := i + n
		i = dash + 1
		if c := byteAt(text, dash-1); c > ' ' && !isQuote(c) && c != '[' && c != '(' {
			continue
		}
		i = endOfName(text, dash)
		if !f.endsText(text[dash:i], false) {
			continue
		}
		if start, end := argumentAfter(text, i, quotesLost); start < end {
			found, i = note(found, match{start, end, named}), end
		}
	}
}

// argumentAfter returns the argument after the option that ends before text[i].
func argumentAfter(text []byte, i int, quotesLost bool) (start, end int) {
	start = i
	if isQuote(byteAt(text, start)) {
		start++
	}
	if byteAt(text, start) == ',' {
		start++
	} else if byteAt(text, start) > ' ' {
		return i, i
	}
	start = len(text) - len(bytes.TrimLeft(text[start:], " \t"))
	if below, ok := lineBelow(text, start); ok && text[start] == '\\' {
		start = below
	}
	quoted := isQuote(byteAt(text, start))
	switch {
	case bytes.HasPrefix(text[start:], []byte("--")): // the option has no value
		return i, i
	case quoted && quotesLost:
		return start + 1, len(text)
	case quoted:
		return start + 1, closingQuote(text, start)
	}
	return start, endBefore(text, start, endsWord)
}
