package lineparse

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
)

var (
	errNoObject = errors.New("the line is not a JSON object")
	errNotUTF8  = errors.New("the line is not UTF-8")
)

// jsonLines passes objects on. It rewrites only the event's time and the fields that have a type
// in the settings.
type jsonLines struct {
	scanner jsonscan.Scanner
	members []jsonMember
	found   []jsonMember // in the current line
	text    []byte
}

type jsonMember struct {
	*field
	wanted  int // see jsonscan.Scanner.Want
	hasType bool
	span    jsonscan.Span
}

func newJSONLines(c *config) format {
	j, known := new(jsonLines), c.namedFields()
	for _, name := range slices.Sorted(maps.Keys(known)) {
		_, hasType := c.types[name]
		if path, err := jsonscan.ParsePath(name); err == nil { // else the settings have failed
			j.members = append(j.members, jsonMember{field: known[name], wanted: j.scanner.Want(path), hasType: hasType})
		}
	}
	return j
}

func (j *jsonLines) parse(w *writer, line []byte) error {
	switch {
	case !j.scanner.Scan(line), line[j.scanner.Top().Start] != '{':
		return errNoObject
	case !utf8.Valid(line):
		return errNotUTF8
	}
	j.found = j.found[:0]
	for _, m := range j.members {
		m.span = j.scanner.Field(m.wanted)
		if first := line[m.span.Start]; m.span.End > 0 && first != 'n' && (first != '{' && first != '[' || m.hasType && m.typ != typeAuto) {
			j.found = append(j.found, m)
		}
	}
	slices.SortFunc(j.found, func(a, b jsonMember) int { return cmp.Compare(a.span.Start, b.span.Start) })
	j.found = slices.CompactFunc(j.found, func(a, b jsonMember) bool { return a.span == b.span })
	done := j.scanner.Top().Start
	for _, m := range j.found {
		if m.span.Start < done { // inside an object that has a type itself
			continue
		}
		w.buf, done = append(w.buf, line[done:m.span.Start]...), m.span.End
		j.write(w, m, line[m.span.Start:m.span.End])
	}
	w.buf = append(w.buf, line[done:j.scanner.Top().End]...)
	return nil
}

func (j *jsonLines) write(w *writer, m jsonMember, value []byte) {
	text := value
	if value[0] == '"' {
		j.text = jsonscan.Unescape(j.text[:0], value[1:len(value)-1])
		text = j.text
	}
	if m.hasType {
		w.value(m.field, text)
	} else if !w.time(m.field, text) {
		w.buf = append(w.buf, value...)
	}
}
