package redaction

import (
	"bytes"
	"cmp"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

// levelsMax is how often a text is unescaped, for JSON in a string of JSON. What has escapes
// left after that is replaced whole.
const levelsMax = 8

// edit replaces [start, end) of a text with search.texts[from:to].
type edit struct {
	start, end int
	from, to   int
	// quoted is set where the replacement stands for a value that was no string. Its quotes are
	// escaped once for each string that they are in.
	quoted  bool
	strings int
}

// search collects the edits of one body, in ascending order.
type search struct {
	detectors []detector
	fields    map[string]bool // in lower case
	longest   int             // of fields
	replace   *replacer

	levels  [levelsMax]level
	matches []match
	edits   []edit
	texts   []byte
	tooMany bool // matches; the edits are incomplete
}

// level is the state of the search in the body (0), in a string of it (1), and so on.
type level struct {
	*search
	depth   int
	scanner jsonscan.Scanner
	text    []byte
	decoded []byte
	path    []byte // the member names down to the current value, each after a dot
	open    []int  // len(path) before each open member or element
	hiding  int    // len(open) of the named field that is being skipped, or 0
}

func newSearch(detectors []detector, fields map[string]bool, replace *replacer) *search {
	s := &search{detectors: detectors, fields: fields, replace: replace}
	for name := range fields {
		s.longest = max(s.longest, len(name))
	}
	for i := range s.levels {
		l := &s.levels[i]
		l.search, l.depth, l.scanner.Visitor = s, i, l
	}
	return s
}

func (s *search) reset() { s.edits, s.texts, s.tooMany = s.edits[:0], s.texts[:0], false }

// add replaces [start, end), whose meaning is value.
func (s *search) add(start, end int, value []byte, as form, quoted bool) {
	if s.tooMany = s.tooMany || len(s.edits) == matchesMax; s.tooMany {
		return
	}
	from := len(s.texts)
	s.texts = s.replace.append(s.texts, value, as)
	s.edits = append(s.edits, edit{start: start, end: end, from: from, to: len(s.texts), quoted: quoted})
}

// apply appends body with all edits to dst.
func (s *search) apply(dst, body []byte) []byte {
	done := 0
	for _, e := range s.edits {
		dst = e.appendQuote(append(dst, body[done:e.start]...))
		dst, done = e.appendQuote(append(dst, s.texts[e.from:e.to]...)), e.end
	}
	return append(dst, body[done:]...)
}

func (e *edit) appendQuote(dst []byte) []byte {
	if !e.quoted {
		return dst
	}
	for range 1<<e.strings - 1 {
		dst = append(dst, '\\')
	}
	return append(dst, '"')
}

// inJSON searches text if it is a JSON object or array, and reports whether it is.
func (s *search) inJSON(text []byte, depth int) bool {
	if t := bytes.TrimSpace(bytes.TrimPrefix(text, []byte("\ufeff"))); len(t) == 0 || t[0] != '{' && t[0] != '[' {
		return false
	}
	l, before := &s.levels[depth], len(s.edits)
	l.text, l.path, l.open, l.hiding = text, l.path[:0], l.open[:0], 0
	if !l.scanner.Scan(text) {
		s.edits = s.edits[:before]
		return false
	}
	return true
}

// Enter implements jsonscan.Visitor.
func (l *level) Enter(quoted jsonscan.Span, name []byte, index int) {
	l.open = append(l.open, len(l.path))
	if index >= 0 || l.hiding > 0 {
		return
	}
	l.inString(quoted)
	if len(l.fields) == 0 {
		return
	}
	start := len(l.path) + 1
	l.path = appendLower(append(l.path, '.'), name)
	for end := start; end <= len(l.path); end++ { // the member "user.email" lies within user
		if (end == len(l.path) || l.path[end] == '.') && l.endsInField(l.path[:end]) {
			l.hiding = len(l.open)
			return
		}
	}
}

func (s *search) endsInField(path []byte) bool {
	for i := len(path) - 1; i >= max(0, len(path)-1-s.longest); i-- {
		if path[i] == '.' && s.fields[string(path[i+1:])] {
			return true
		}
	}
	return false
}

// Leave implements jsonscan.Visitor.
func (l *level) Leave(value jsonscan.Span) {
	if len(l.open) == 0 {
		return
	}
	raw := l.text[value.Start:value.End]
	switch {
	case l.hiding == len(l.open):
		l.hiding = 0
		l.hide(value)
	case l.hiding > 0:
	case raw[0] == '"':
		l.inString(value)
	case isDigit(raw[0]):
		raw = bytes.TrimSuffix(raw, []byte(".0")) // an integer that has been through a float
		if bytes.ContainsAny(raw, ".eE") {
			break
		}
		if found := l.detect(raw); len(found) > 0 {
			l.add(value.Start, value.End, raw, found[0].form, true)
		}
	}
	last := len(l.open) - 1
	l.path, l.open = l.path[:l.open[last]], l.open[:last]
}

// hide replaces the value of a named field with a string. null stays.
func (l *level) hide(value jsonscan.Span) {
	switch raw := l.text[value.Start:value.End]; raw[0] {
	case 'n':
	case '"':
		l.decoded = jsonscan.Unescape(l.decoded[:0], raw[1:len(raw)-1])
		l.add(value.Start+1, value.End-1, l.decoded, named, false)
	default:
		l.add(value.Start, value.End, raw, named, true)
	}
}

func (l *level) inString(quoted jsonscan.Span) {
	before := len(l.edits)
	l.inText(l.text[quoted.Start+1:quoted.End-1], l.depth)
	for i := before; i < len(l.edits); i++ {
		l.edits[i].start += quoted.Start + 1
		l.edits[i].end += quoted.Start + 1
	}
}

// inText searches plain text or the contents of a string. Escapes are decoded in both: a line
// may be JSON after a prefix, or JSON that was cut off.
func (s *search) inText(text []byte, depth int) {
	l, decoded := &s.levels[depth], text
	if bytes.IndexByte(text, '\\') >= 0 {
		l.decoded = jsonscan.Unescape(l.decoded[:0], text)
		decoded = l.decoded
	}
	before := len(s.edits)
	switch {
	case len(decoded) == len(text) && (depth+1 == levelsMax || !s.inJSON(text, depth+1)):
		for _, m := range s.detect(text) {
			s.add(m.start, m.end, text[m.start:m.end], m.form, false)
		}
		return
	case len(decoded) == len(text): // an array of numbers
	case depth+1 == levelsMax:
		s.add(0, len(text), text, verbatim, false)
		return
	case !s.inJSON(decoded, depth+1):
		s.inText(decoded, depth+1)
	}
	offsets := rawOffsets{text: text}
	for i := before; i < len(s.edits); i++ {
		e := &s.edits[i]
		e.start = offsets.of(e.start)
		e.end = offsets.of(e.end)
		e.strings++
	}
}

// rawOffsets translates ascending offsets in the unescaped text to offsets in text.
type rawOffsets struct {
	text         []byte
	raw, decoded int
}

func (o *rawOffsets) of(decoded int) int {
	for o.decoded < decoded {
		if r, size := jsonscan.Escape(o.text[o.raw:]); size > 0 {
			o.raw, o.decoded = o.raw+size, o.decoded+utf8.RuneLen(r)
		} else {
			o.raw, o.decoded = o.raw+1, o.decoded+1
		}
	}
	return o.raw
}

// detect returns the matches in text in ascending order. Overlapping ones are joined, so that no
// part of either shows. The result is valid until the next call.
func (s *search) detect(text []byte) []match {
	all := s.matches[:0]
	for _, d := range s.detectors {
		all = d(all, text)
	}
	s.matches, s.tooMany = all, s.tooMany || len(all) > matchesMax
	if len(all) < 2 {
		return all
	}
	slices.SortFunc(all, func(a, b match) int { return cmp.Or(a.start-b.start, b.end-a.end, int(a.form-b.form)) })
	joined := all[:1]
	for _, m := range all[1:] {
		switch last := &joined[len(joined)-1]; {
		case m.start >= last.end:
			joined = append(joined, m)
		case m.end > last.end:
			last.end, last.form = m.end, verbatim
		}
	}
	return joined
}

// appendLower is bytes.ToLower without its allocation.
func appendLower(dst, text []byte) []byte {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		dst, text = utf8.AppendRune(dst, unicode.ToLower(r)), text[size:]
	}
	return dst
}
