// Package jsonscan validates a JSON text (RFC 8259) and finds fields in it, in one pass and
// without allocating. encoding/json/jsontext can do that too, at twice the CPU. Readers with a
// grammar of their own, such as the http source, use its functions for strings.
package jsonscan

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/sluicehq/sluice/internal/text/textfile"
)

// DepthMax is how deeply arrays and objects may nest.
const DepthMax = 512

// Span is where a value stands in the text, with its quotes if it is a string. The zero Span
// is a value that is not there.
type Span struct{ Start, End int }

// Visitor is told of the parts of a text while it is scanned, so also of a text that turns out
// to be invalid.
type Visitor interface {
	// Enter precedes the value of a member, whose name is given with its quotes and decoded,
	// or of an array element, whose step has an index.
	Enter(quoted Span, name []byte, index int)
	// Leave follows every value, the outermost one too.
	Leave(value Span)
}

// Scanner scans one text at a time. The zero value only validates.
type Scanner struct {
	// Visitor may be nil.
	Visitor Visitor

	root    node
	wanted  [][]int // for each path, the fields of its spellings
	fields  []Span
	text    []byte
	name    []byte // the last member name that had escapes, decoded
	top     Span
	errAt   int
	tooDeep bool
}

// Want adds a path to look for in all its Spellings, and returns its number for Field.
func (s *Scanner) Want(path []Step) int {
	var fields []int
	for _, spelling := range Spellings(path) {
		fields = append(fields, s.want(spelling))
	}
	at := slices.IndexFunc(s.wanted, func(other []int) bool { return other[0] == fields[0] })
	if at < 0 {
		at, s.wanted = len(s.wanted), append(s.wanted, fields)
	}
	return at
}

func (s *Scanner) want(path []Step) int {
	n := &s.root
	var above []*node
	for _, step := range path {
		above, n = append(above, n), n.child(step)
	}
	if n.field < 0 {
		n.field, s.fields = len(s.fields), append(s.fields, Span{})
		for _, a := range above {
			a.below = append(a.below, n.field)
		}
	}
	return n.field
}

// Field is the value at a wanted path in the last valid text. Of duplicate members the last
// one counts, as in Java's parsers.
func (s *Scanner) Field(n int) Span {
	for _, field := range s.wanted[n] {
		if span := s.fields[field]; span.End > 0 {
			return span
		}
	}
	return Span{}
}

// Top is the outermost value of the last valid text.
func (s *Scanner) Top() Span { return s.top }

// Scan reports whether text is one JSON value. A leading byte order mark is skipped, and
// strings need not be UTF-8.
func (s *Scanner) Scan(text []byte) bool {
	clear(s.fields)
	s.text, s.tooDeep, s.root.field = text, false, -1
	start := skipSpace(text, len(text)-len(textfile.TrimBOM(text)))
	end := s.value(start, &s.root, 0)
	if end < 0 {
		return false
	}
	s.top, s.errAt = Span{start, end}, skipSpace(text, end)
	return s.errAt == len(text)
}

// Valid is a faster json.Valid: unlike Scan it refuses a byte order mark, and goes beyond DepthMax.
func Valid(text []byte) bool {
	var s Scanner
	if s.Scan(text) {
		return len(textfile.TrimBOM(text)) == len(text)
	}
	return s.tooDeep && json.Valid(text)
}

// Problem says why the last text was invalid, without quoting it.
func (s *Scanner) Problem() string {
	switch {
	case s.tooDeep:
		return fmt.Sprintf("JSON is nested more than %d levels deep", DepthMax)
	case s.errAt >= len(s.text):
		return "invalid JSON: unexpected end of the body"
	}
	return fmt.Sprintf("invalid JSON at byte %d", s.errAt+1)
}

// The methods below take the offset of a value and return the offset after it, or -1.

func (s *Scanner) fail(at int) int {
	s.errAt = at
	return -1
}

// value scans any value. n is its node, or nil if no path leads here.
func (s *Scanner) value(i int, n *node, depth int) int {
	if i >= len(s.text) {
		return s.fail(i)
	}
	if n != nil {
		for _, f := range n.below {
			s.fields[f] = Span{} // of an earlier member with the same name
		}
	}
	var end int
	switch c := s.text[i]; c {
	case '"':
		end, _ = s.quoted(i)
	case '{', '[':
		if depth == DepthMax {
			s.tooDeep = true
			return -1
		}
		if c == '{' {
			end = s.object(i, n, depth+1)
		} else {
			end = s.array(i, n, depth+1)
		}
	case 't':
		end = s.literal(i, "true")
	case 'f':
		end = s.literal(i, "false")
	case 'n':
		end = s.literal(i, "null")
	default:
		end = s.number(i)
	}
	if end < 0 {
		return -1
	}
	if n != nil && n.field >= 0 {
		s.fields[n.field] = Span{i, end}
	}
	if s.Visitor != nil {
		s.Visitor.Leave(Span{i, end})
	}
	return end
}

func (s *Scanner) object(i int, n *node, depth int) int {
	text := s.text
	if i = skipSpace(text, i+1); at(text, i) == '}' {
		return i + 1
	}
	for {
		if at(text, i) != '"' {
			return s.fail(i)
		}
		end, escaped := shortString(text, i), false
		if end == 0 {
			if end, escaped = s.quoted(i); end < 0 {
				return -1
			}
		}
		var child *node
		if escaped || s.Visitor != nil {
			child = s.enterMember(n, Span{i, end}, escaped)
		} else if n != nil {
			child = n.member(text[i+1 : end-1])
		}
		if i = skipSpace(text, end); at(text, i) != ':' {
			return s.fail(i)
		}
		// Most values are strings that nobody wants: they are passed without a call.
		if i = skipSpace(text, i+1); child != nil || s.Visitor != nil || at(text, i) != '"' {
			end = s.value(i, child, depth)
		} else if end = shortString(text, i); end == 0 {
			end, _ = s.quoted(i)
		}
		if i = end; i < 0 {
			return -1
		}
		switch i = skipSpace(text, i); at(text, i) {
		case ',':
			i = skipSpace(text, i+1)
		case '}':
			return i + 1
		default:
			return s.fail(i)
		}
	}
}

func (s *Scanner) enterMember(n *node, quoted Span, escaped bool) *node {
	name := s.text[quoted.Start+1 : quoted.End-1]
	if escaped {
		s.name = Unescape(s.name[:0], name)
		name = s.name
	}
	if s.Visitor != nil {
		s.Visitor.Enter(quoted, name, -1)
	}
	if n == nil {
		return nil
	}
	return n.member(name)
}

func (s *Scanner) array(i int, n *node, depth int) int {
	text := s.text
	if i = skipSpace(text, i+1); at(text, i) == ']' {
		return i + 1
	}
	for index := 0; ; index++ {
		var child *node
		if n != nil {
			child = n.element(index)
		}
		if s.Visitor != nil {
			s.Visitor.Enter(Span{}, nil, index)
		}
		if i = s.value(i, child, depth); i < 0 {
			return -1
		}
		switch i = skipSpace(text, i); at(text, i) {
		case ',':
			i = skipSpace(text, i+1)
		case ']':
			return i + 1
		default:
			return s.fail(i)
		}
	}
}

func (s *Scanner) quoted(i int) (end int, escaped bool) {
	text := s.text
	for i++; ; {
		switch i = skipPlain(text, i); at(text, i) {
		case '"':
			return i + 1, escaped
		case '\\':
			_, size := Escape(text[i:])
			if size == 0 {
				return s.fail(i), false
			}
			i, escaped = i+size, true
		default:
			return s.fail(i), false
		}
	}
}

func (s *Scanner) literal(i int, word string) int {
	if end := i + len(word); end <= len(s.text) && string(s.text[i:end]) == word {
		return end
	}
	return s.fail(i)
}

func (s *Scanner) number(i int) int {
	text := s.text
	if text[i] == '-' {
		i++
	}
	if at(text, i) == '0' {
		i++
	} else if i = s.digits(i); i < 0 {
		return -1
	}
	if at(text, i) == '.' {
		if i = s.digits(i + 1); i < 0 {
			return -1
		}
	}
	if at(text, i)|0x20 != 'e' {
		return i
	}
	if i++; at(text, i) == '+' || at(text, i) == '-' {
		i++
	}
	return s.digits(i)
}

func (s *Scanner) digits(start int) int {
	i, text := start, s.text
	for i < len(text) && text[i]-'0' <= 9 {
		i++
	}
	if i == start {
		return s.fail(i)
	}
	return i
}

// at is text[i], or 0 at the end of the text.
func at(text []byte, i int) byte {
	if uint(i) < uint(len(text)) {
		return text[i]
	}
	return 0
}

func skipSpace(text []byte, i int) int {
	for i < len(text) && text[i] <= ' ' && (text[i] == ' ' || text[i] == '\n' || text[i] == '\r' || text[i] == '\t') {
		i++
	}
	return i
}
