package requeststats

import (
	"bytes"
	"reflect"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Outcome is one error code of a response, with what the response says about it.
type Outcome struct {
	Code    int16
	Message string
	Topic   string
	TopicID [16]byte
}

// EachOutcome calls visit for every error code, including 0, that resp has on the wire in its
// version. It finds them by the names of kmsg's fields, so a new API needs no code here.
// It allocates only for the first response of a type and version.
func EachOutcome(resp kmsg.Response, visit func(Outcome)) {
	value := reflect.ValueOf(resp)
	layoutOf(value.Type(), resp.GetVersion()).walk(value, Outcome{}, visit)
}

// layout says where a struct has error codes. Fields are given by index, or as noField.
type layout struct {
	topic, topicID int
	codes          []codeField
	nested         []nestedField // only those with codes
}

const noField = -1

type codeField struct{ code, message int }

// nestedField is a struct, or a pointer to or slice of structs.
type nestedField struct {
	index  int
	layout *layout
}

func (l *layout) walk(v reflect.Value, outer Outcome, visit func(Outcome)) {
	switch v = reflect.Indirect(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			l.walk(v.Index(i), outer, visit)
		}
	case reflect.Struct:
		l.walkStruct(v, outer, visit)
	}
}

func (l *layout) walkStruct(v reflect.Value, outcome Outcome, visit func(Outcome)) {
	if l.topic != noField {
		outcome.Topic = stringField(v, l.topic)
	}
	if l.topicID != noField {
		copy(outcome.TopicID[:], v.Field(l.topicID).Bytes())
	}
	for _, field := range l.codes {
		outcome.Code, outcome.Message = int16(v.Field(field.code).Int()), stringField(v, field.message)
		visit(outcome)
	}
	for _, field := range l.nested {
		field.layout.walk(v.Field(field.index), outcome, visit)
	}
}

// stringField reads a string or a nullable one.
func stringField(v reflect.Value, index int) string {
	if index == noField {
		return ""
	}
	if field := reflect.Indirect(v.Field(index)); field.Kind() == reflect.String {
		return field.String()
	}
	return ""
}

type layoutKey struct {
	response reflect.Type
	version  int16
}

var layouts sync.Map // layoutKey to *layout

func layoutOf(response reflect.Type, version int16) *layout {
	if known, ok := layouts.Load(layoutKey{response, version}); ok {
		return known.(*layout)
	}
	value := reflect.New(response.Elem())
	sample := value.Interface().(kmsg.Response)
	sample.SetVersion(version)
	l := newLayout(sample, value.Elem())
	layouts.Store(layoutKey{response, version}, l)
	return l
}

// newLayout describes the struct v, which is part of sample.
func newLayout(sample kmsg.Response, v reflect.Value) *layout {
	t := v.Type()
	l := &layout{topic: fieldIndex(t, "Topic"), topicID: fieldIndex(t, "TopicID")}
	for i := range t.NumField() {
		field := v.Field(i)
		if !field.CanSet() {
			continue
		}
		if prefix, isCode := strings.CutSuffix(t.Field(i).Name, "ErrorCode"); isCode && isEncoded(sample, field) {
			l.codes = append(l.codes, codeField{i, fieldIndex(t, prefix+"ErrorMessage")})
		} else if element := addElement(field); element.Kind() == reflect.Struct {
			if inner := newLayout(sample, element); len(inner.codes)+len(inner.nested) > 0 {
				l.nested = append(l.nested, nestedField{i, inner})
			}
		}
	}
	return l
}

func fieldIndex(t reflect.Type, name string) int {
	if field, ok := t.FieldByName(name); ok && len(field.Index) == 1 {
		return field.Index[0]
	}
	return noField
}

// isEncoded reports whether the version of sample has this code. Some handlers fill in the
// fields of all versions, and their errors must count once.
func isEncoded(sample kmsg.Response, code reflect.Value) bool {
	before := sample.AppendTo(nil)
	code.SetInt(1)
	return !bytes.Equal(before, sample.AppendTo(nil))
}

// addElement gives a slice or pointer one element and returns it. Any other field is returned itself.
func addElement(field reflect.Value) reflect.Value {
	switch field.Kind() {
	case reflect.Slice:
		field.Set(reflect.MakeSlice(field.Type(), 1, 1))
		return field.Index(0)
	case reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
		return field.Elem()
	}
	return field
}
