package redaction

import (
	"bytes"
	"slices"
	"unicode"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/internal/text/textfile"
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
	field   bool // it replaces the whole value of a named field
}

// search collects the edits of one body or header, in ascending order.
type search struct {
	detectors []detector
	fields    *fieldSet
	replace   *replacer

	// Of the whole event.
	hidden   hiddenValues
	unparsed bool       // parse has marked it
	repeats  repetition // the widest among its fields

	levels     [levelsMax]level
	place      place
	exact      bool // matches are not normalised, so that different texts stay different
	quotesLost bool // see fieldSet.assignments
	matches    []match
	plain      []byte
	uncoloured []byte
	edits      []edit
	texts      []byte
	tooMany    bool // matches; the edits are incomplete
}

// level is the state of the search in the body (0), in a string of it (1), and so on.
type level struct {
	*search
	depth   int
	scanner jsonscan.Scanner
	text    []byte
	decoded []byte
	path    []byte     // the member names down to the current value, each after a dot
	open    []int      // len(path) before each open member or element
	hiding  int        // len(open) of the named field that is being skipped, or 0
	member  repetition // of the current one
	role    role       // of the current member or element
	// announced is len(open) of the string that has just named a field, such as "--password", or 0.
	announced int
}

// repetition is what a field that parse makes holds of the others.
type repetition int

const (
	nothing repetition = iota
	requestFields
	allFields
)

func newSearch(detectors []detector, fields *fieldSet, replace *replacer) *search {
	s := &search{detectors: detectors, fields: fields, replace: replace}
	for i := range s.levels {
		l := &s.levels[i]
		l.search, l.depth, l.scanner.Visitor = s, i, l
	}
	return s
}

func (s *search) resetEvent() {
	s.hidden.reset()
	s.unparsed, s.repeats = false, nothing
}

// reset begins a body or header.
func (s *search) reset(at place) {
	s.edits, s.texts = s.edits[:0], s.texts[:0]
	s.place, s.exact, s.tooMany = at, false, false
}

// changesTypes reports whether the edits make a string of a value that was none.
func (s *search) changesTypes() bool {
	return s.tooMany || slices.ContainsFunc(s.edits, func(e edit) bool { return e.quoted && e.strings == 0 })
}

// add replaces [start, end), whose meaning is value.
func (s *search) add(start, end int, value []byte, as form, quoted bool) {
	if s.tooMany = s.tooMany || len(s.edits) == matchesMax; s.tooMany {
		return
	}
	if s.exact && as != named {
		as = verbatim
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

// appendWithoutFields appends body without the values of its named fields to dst.
func (s *search) appendWithoutFields(dst, body []byte) []byte {
	done := 0
	for _, e := range s.edits {
		if e.field {
			dst, done = append(dst, body[done:e.start]...), e.end
		}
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
	if t := bytes.TrimSpace(textfile.TrimBOM(text)); len(t) == 0 || t[0] != '{' && t[0] != '[' {
		return false
	}
	l, before := &s.levels[depth], len(s.edits)
	l.text, l.path, l.open, l.hiding = text, l.path[:0], l.open[:0], 0
	l.announced = 0
	if !l.scanner.Scan(text) {
		s.edits = s.edits[:before]
		return false
	}
	return true
}

// Enter implements jsonscan.Visitor.
func (l *level) Enter(quoted jsonscan.Span, name []byte, index int) {
	l.open = append(l.open, len(l.path))
	l.member = nothing
	if l.hiding == 0 && !l.fields.empty() {
		l.followAnnouncement(name, index)
	}
	if index >= 0 || l.hiding > 0 {
		return
	}
	if !l.fields.empty() {
		l.enterField(name)
	}
	if len(l.detectors) > 0 || l.hidden.searching && l.hiding == 0 {
		l.inString(quoted, inName)
	}
}

func (l *level) enterField(name []byte) {
	switch string(name) {
	case "_parse_error":
		l.unparsed = true
	case "_line":
		l.member = allFields
	case "request":
		l.member = requestFields
	}
	start := len(l.path) + 1
	l.path = appendLower(append(l.path, '.'), name)
	if l.fields.covers(l.path, start) {
		l.hiding = len(l.open)
	}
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
		l.noteHidden(raw)
	case raw[0] == '"' && l.member != nothing:
		l.inRepetition(value)
	case raw[0] == '"':
		l.noteAnnouncement(raw[1 : len(raw)-1])
		l.inString(value, l.place)
	case isDigit(raw[0]) || raw[0] == '-':
		l.inNumber(value)
	}
	if l.announced > len(l.open) { // its object or array has ended
		l.announced = 0
	}
	last := len(l.open) - 1
	l.path, l.open = l.path[:l.open[last]], l.open[:last]
}

// inRepetition searches a string that repeats other fields. A line in which a hidden value cannot
// be found is replaced whole: parse may have made 42 of 0042, or moved a time to UTC.
func (l *level) inRepetition(quoted jsonscan.Span) {
	l.repeats = max(l.repeats, l.member)
	if l.member == allFields && l.hidden.searching {
		l.decoded = jsonscan.Unescape(l.decoded[:0], l.text[quoted.Start+1:quoted.End-1])
		if !l.hidden.hasAllFields(l.decoded) {
			l.add(quoted.Start+1, quoted.End-1, l.decoded, verbatim, false)
			return
		}
	}
	l.inString(quoted, inCopy)
}

func (l *level) inNumber(value jsonscan.Span) {
	raw := l.text[value.Start:value.End]
	if (len(raw) >= numberMin || l.place == inCopy) && l.hidden.has(raw) {
		l.add(value.Start, value.End, raw, verbatim, true)
		return
	}
	raw = bytes.TrimSuffix(raw, []byte(".0")) // an integer that has been through a float
	if len(l.detectors) == 0 || bytes.ContainsAny(raw, "-.eE") {
		return
	}
	if found := l.joined(l.detect(l.matches[:0], raw)); len(found) > 0 {
		l.add(value.Start, value.End, raw, found[0].form, true)
	}
}

// hide replaces the value of a named field with a string. null stays.
func (l *level) hide(value jsonscan.Span) {
	raw := l.text[value.Start:value.End]
	l.noteHidden(raw)
	switch raw[0] {
	case 'n':
		return
	case '"':
		l.add(value.Start+1, value.End-1, l.decoded, named, false)
		if l.member == requestFields {
			l.hidden.note(requestTarget(l.decoded))
		}
	default:
		l.add(value.Start, value.End, raw, named, true)
	}
	if !l.tooMany {
		l.edits[len(l.edits)-1].field = true
	}
}

// noteHidden notes a string or number in a named field. It leaves a string in l.decoded.
func (l *level) noteHidden(raw []byte) {
	switch raw[0] {
	case '{', '[': // its items have been noted
	case '"':
		l.decoded = jsonscan.Unescape(l.decoded[:0], raw[1:len(raw)-1])
		l.hidden.noteField(l.decoded)
	default:
		l.hidden.noteField(raw)
	}
}

// requestTarget returns the path of an HTTP request line, which parse makes a field of its own.
func requestTarget(line []byte) []byte {
	_, rest, _ := bytes.Cut(line, []byte(" "))
	target, _, _ := bytes.Cut(rest, []byte(" HTTP/"))
	if !bytes.HasPrefix(target, []byte("/")) && len(target) == len(rest) {
		return nil
	}
	return target
}

func (l *level) inString(quoted jsonscan.Span, at place) {
	text := l.text[quoted.Start+1 : quoted.End-1]
	if len(l.detectors) == 0 && !l.hidden.searching && marksOf(text) == 0 {
		return
	}
	before, outer := len(l.edits), l.place
	l.place = at
	l.inText(text, l.depth)
	l.place = outer
	for i := before; i < len(l.edits); i++ {
		l.edits[i].start += quoted.Start + 1
		l.edits[i].end += quoted.Start + 1
	}
}

// inPlain searches text that is not JSON. Escapes are decoded there too: a line may be JSON
// after a prefix, or JSON that was cut off.
func (s *search) inPlain(text []byte, depth int) {
	outer := s.quotesLost
	s.quotesLost = outer || !s.fields.empty() && bytes.Contains(text, []byte(`\"`))
	s.inText(text, depth)
	s.quotesLost = outer
}

// isHiddenValue reports whether text as a whole is a copy.
func (s *search) isHiddenValue(text []byte) bool {
	return s.hidden.has(text) && isCopy(text, 0, len(text), s.place)
}

// inText searches plain text or the contents of a string.
func (s *search) inText(text []byte, depth int) {
	l, decoded := &s.levels[depth], text
	if bytes.IndexByte(text, '\\') >= 0 {
		l.decoded = jsonscan.Unescape(l.decoded[:0], text)
		decoded = l.decoded
	}
	before := len(s.edits)
	switch {
	case s.hidden.searching && s.isHiddenValue(decoded): // it may look like JSON
		s.add(0, len(text), decoded, verbatim, false)
		return
	case len(decoded) == len(text) && (depth+1 == levelsMax || !s.inJSON(text, depth+1)):
		for _, m := range s.matchesIn(text) {
			s.add(m.start, m.end, text[m.start:m.end], m.form, false)
		}
		return
	case len(decoded) == len(text): // an array of numbers
	case depth+1 == levelsMax:
		s.add(0, len(text), text, verbatim, false)
		return
	case !s.inJSON(decoded, depth+1):
		s.inPlain(decoded, depth+1)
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

// appendLower is bytes.ToLower without its allocation.
func appendLower(dst, text []byte) []byte {
	for len(text) > 0 {
		c := text[0]
		if c >= utf8.RuneSelf {
			r, size := utf8.DecodeRune(text)
			dst, text = utf8.AppendRune(dst, unicode.ToLower(r)), text[size:]
			continue
		}
		if isLetter(c) {
			c |= 0x20
		}
		dst, text = append(dst, c), text[1:]
	}
	return dst
}
