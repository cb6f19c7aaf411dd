package lineparse

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
)

// field is one value that a format finds in a line.
type field struct {
	name string // dotted
	typ  valueType
	// verbatim keeps "-", which otherwise stands for no value.
	verbatim bool
	// declared says that the settings state typ.
	declared bool
	// clock is set if the text is first tried as a time.
	clock       *eventtime.Reader
	isEventTime bool

	// text is the value in the current line, or nil.
	text []byte
}

func (f *field) present() bool {
	return f.text != nil && (f.verbatim || len(f.text) != 1 || f.text[0] != '-')
}

// layout is the object that a format with known fields writes.
type layout struct {
	fields []*field
	root   member
}

// member is a nested object, or the fields that have one name.
type member struct {
	name     string
	key      []byte // quoted, with its colon
	fields   []*field
	children []*member
}

func newLayout(fields []*field) (*layout, error) {
	if len(fields) > fieldsMax {
		return nil, fmt.Errorf("there are more than %d fields; capture fewer", fieldsMax)
	}
	l := &layout{fields: fields}
	names := map[string]bool{}
	for _, f := range fields {
		names[f.name] = true
	}
	for _, f := range fields {
		if f.name == "" {
			return nil, errors.New("a field has no name; give it one")
		}
		path := strings.Split(f.name, ".")
		if len(path) > depthMax {
			return nil, fmt.Errorf("the name %q has more than %d parts; shorten it", f.name, depthMax)
		}
		if slices.Contains(path, "") {
			path = []string{f.name}
		}
		at := &l.root
		for i, part := range path {
			// Beside a field a, a.b cannot be nested. It keeps its dot.
			if names[strings.Join(path[:i+1], ".")] {
				at = at.child(strings.Join(path[i:], "."))
				break
			}
			at = at.child(part)
		}
		at.fields = append(at.fields, f)
	}
	return l, nil
}

func (m *member) child(name string) *member {
	for _, c := range m.children {
		if c.name == name {
			return c
		}
	}
	c := &member{name: name, key: append(appendString(nil, []byte(name)), ':')}
	m.children = append(m.children, c)
	return c
}

// write writes the fields' current texts.
func (l *layout) write(w *writer) {
	if !l.root.writeObject(w) {
		w.buf = append(w.buf, "{}"...)
	}
}

// writeObject writes nothing, and returns false, if no member has a value.
func (m *member) writeObject(w *writer) bool {
	start := len(w.buf)
	for _, c := range m.children {
		before := len(w.buf)
		w.buf = append(append(w.buf, ','), c.key...)
		if !c.write(w) {
			w.buf = w.buf[:before]
		}
	}
	if len(w.buf) == start {
		return false
	}
	w.buf[start] = '{'
	w.buf = append(w.buf, '}')
	return true
}

// write writes m's value. Different texts under one name become an array.
func (m *member) write(w *writer) bool {
	if m.fields == nil {
		return m.writeObject(w)
	}
	var first *field
	several := false
	for _, f := range m.fields {
		switch {
		case !f.present():
		case first == nil:
			first = f
		case !bytes.Equal(f.text, first.text):
			several = true
		}
	}
	if !several {
		if first != nil {
			w.value(first, first.text)
		}
		return first != nil
	}
	start := len(w.buf)
	for _, f := range m.fields {
		if f.present() {
			w.buf = append(w.buf, ',')
			w.value(f, f.text)
		}
	}
	w.buf[start] = '['
	w.buf = append(w.buf, ']')
	return true
}
