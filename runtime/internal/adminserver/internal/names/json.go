package names

import (
	"bytes"
	"encoding/json/jsontext"
	"strings"
)

// JSON hides the names in an answer. It goes by the API's conventions:
//
//   - The fields topic and group hold a name.
//   - The fields topics and groups hold names, or are keyed by them. Hidden ones are left out.
//   - An id or a path is topic:NAME, group:NAME, or the same with a slash.
//   - Lists hold partitions as NAME-INDEX.
//   - A string with a space is a text. Any other is left alone: a state may be spelled like a topic.
func (f *Filter) JSON(answer []byte) ([]byte, error) {
	if f == nil {
		return answer, nil
	}
	var out bytes.Buffer
	c := copier{f, jsontext.NewDecoder(bytes.NewReader(answer)), jsontext.NewEncoder(&out, jsontext.EscapeForHTML(true))}
	err := c.value(place{})
	return bytes.TrimSuffix(out.Bytes(), []byte("\n")), err
}

// place is where a value stands.
type place struct {
	parent, field string // the names of the two innermost fields
	lists         int    // arrays inside field
}

type copier struct {
	*Filter
	in  *jsontext.Decoder
	out *jsontext.Encoder
}

func (c copier) value(at place) error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	kind := token.Kind()
	if kind == jsontext.KindString {
		text := token.String()
		if at.lists == 1 && c.leavesOut(at.field, text) {
			return nil
		}
		return c.out.WriteToken(jsontext.String(c.hide(at, text)))
	}
	if err := c.out.WriteToken(token); err != nil {
		return err
	}
	switch kind {
	case jsontext.KindBeginArray:
		at.lists++
		return c.until(jsontext.KindEndArray, func() error { return c.value(at) })
	case jsontext.KindBeginObject:
		return c.until(jsontext.KindEndObject, func() error { return c.member(at) })
	}
	return nil
}

// until calls next for each element of an array or an object, and copies its end.
func (c copier) until(end jsontext.Kind, next func() error) error {
	for c.in.PeekKind() != end {
		if err := next(); err != nil {
			return err
		}
	}
	return c.value(place{})
}

func (c copier) member(of place) error {
	token, err := c.in.ReadToken()
	if err != nil {
		return err
	}
	key := token.String()
	if of.lists == 0 && c.leavesOut(of.field, key) {
		return c.in.SkipValue()
	}
	if err := c.out.WriteToken(jsontext.String(key)); err != nil {
		return err
	}
	return c.value(place{parent: of.field, field: key})
}

func (f *Filter) leavesOut(field, name string) bool {
	return field == "topics" && !f.Topic(name) || field == "groups" && !f.namesGroup(name)
}

func (f *Filter) hide(at place, text string) string {
	visible := true
	switch {
	case text == "":
	case at.field == "topic":
		visible = f.Topic(text)
	case at.field == "group" && at.parent != "sinks": // a sink's is its sink group
		visible = f.namesGroup(text)
	case at.field == "name" || at.field == "groups": // what has it was filtered as a whole
	default:
		return f.hideOther(at, text)
	}
	if !visible {
		return Hidden
	}
	return text
}

func (f *Filter) hideOther(at place, text string) string {
	for _, prefix := range []string{"group:", "group/"} {
		if group, ok := strings.CutPrefix(text, prefix); ok && f.namesGroup(group) {
			return text
		} else if ok {
			return prefix + Hidden
		}
	}
	_, index := splitPartition(text)
	isPartition := index != "" && (at.lists > 0 || at.field == "partition")
	if isPartition || strings.ContainsAny(text, " \n") || strings.HasPrefix(text, "topic:") || strings.HasPrefix(text, "topic/") || strings.Contains(text, "partition/") {
		return f.Text(text)
	}
	return text
}
