// Package jsonheaders is the json interceptor: it checks that bodies are JSON and copies fields
// to headers.
package jsonheaders

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"
	"unsafe"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/actors/source/interceptor/internal/reject"
	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/internal/encoding/jsonscan"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
)

// headersMax bounds the headers of one interceptor.
const headersMax = 256

// Interceptor scans each body once and never changes it.
type Interceptor struct {
	scanner              jsonscan.Scanner
	headers              []header
	objectsOnly          bool
	preserve             bool
	onInvalid, onMissing reject.Policy
	times                eventtime.Context
}

// header is a header to set.
type header struct {
	name, path string
	field      int
	fallback   []byte      // nil: none
	time       *conversion // nil: the field is copied

	// The value for the current event: a part of the body if that is not empty, else text.
	set  bool
	part jsonscan.Span
	text []byte
	buf  []byte
}

type conversion struct {
	from    eventtime.Reader
	to      eventtime.Writer
	context *eventtime.Context
}

// New checks the settings and returns the interceptor.
func New(s topologies.Settings, letters reject.DeadLetters, now func() time.Time) (*Interceptor, error) {
	in := &Interceptor{
		objectsOnly: !strings.EqualFold(strings.TrimSpace(s.String("accept")), "any"),
		preserve:    s.Bool("preserveExisting"),
		onInvalid:   reject.Read(s, "onInvalid", letters),
		onMissing:   reject.Read(s, "onMissing", letters),
	}
	in.times.Now = now
	used := map[string]bool{}
	for _, name := range s.Keys("headers.") {
		if len(in.headers) == headersMax {
			s.Fail("headers."+name, fmt.Sprintf("one interceptor sets at most %d headers", headersMax))
			return nil, s.Err()
		}
		in.add(s, name, "headers."+name, nil)
		used[name] = true
	}
	if s.Has("time.field") {
		name := strings.TrimSpace(s.String("time.header"))
		if used[name] {
			s.Fail("headers."+name, "time.field sets the same header; remove one, or change time.header")
		}
		in.add(s, name, "time.field", newConversion(s, &in.times))
		used[name] = true
	} else if keys := s.Keys("time."); len(keys) > 0 {
		s.Fail("time."+keys[0], "needs time.field, the path of the field that holds the time")
	}
	for _, name := range s.Keys("defaults.") {
		if !used[name] {
			s.Fail("defaults."+name, fmt.Sprintf("no field is copied to this header; add headers.%s = PATH", name))
		}
	}
	return in, s.Err()
}

func (in *Interceptor) add(s topologies.Settings, name, property string, time *conversion) {
	h := header{name: name, path: s.String(property), time: time}
	steps, err := jsonscan.ParsePath(h.path)
	if err != nil {
		s.Fail(property, err.Error())
		return
	}
	if h.field = in.scanner.Want(steps); s.Has("defaults." + name) {
		h.fallback = []byte(s.String("defaults." + name))
	}
	in.headers = append(in.headers, h)
}

func newConversion(s topologies.Settings, context *eventtime.Context) *conversion {
	zone, err := eventtime.Zone(strings.TrimSpace(s.String("time.zone")))
	if err != nil {
		s.Fail("time.zone", err.Error())
		return nil
	}
	c := &conversion{context: context}
	if c.from, err = eventtime.NewReader(strings.TrimSpace(s.String("time.format")), zone); err != nil {
		s.Fail("time.format", err.Error())
	}
	if c.to, err = eventtime.NewWriter(strings.TrimSpace(s.String("time.output")), zone); err != nil {
		s.Fail("time.output", err.Error())
	}
	return c
}

// Intercept implements interceptor.Interceptor.
func (in *Interceptor) Intercept(batch *record.Slab) error {
	batch.Keep(func(i int) bool { return in.event(batch, i) })
	return nil
}

// event reports whether record i stays. A rejected event is left as it came.
func (in *Interceptor) event(batch *record.Slab, i int) bool {
	if recordfield.IsTombstone(batch, i) {
		in.setDefaults(batch, i)
		return true
	}
	in.times.Begin(batch, i)
	body := batch.Body(i)
	if !in.scanner.Scan(body) {
		return in.onInvalid.Apply(batch, i, "invalid_json", in.scanner.Problem)
	}
	if in.objectsOnly && body[in.scanner.Top().Start] != '{' {
		return in.onInvalid.Apply(batch, i, "invalid_json", func() string { return "the body is JSON, but not an object" })
	}
	for n := range in.headers {
		h := &in.headers[n]
		if in.preserve {
			if _, exists := batch.Header(i, h.name); exists {
				h.set = false
				continue
			}
		}
		code, problem := h.read(body, in.scanner.Field(h.field))
		if h.set = code == ""; !h.set && h.fallback != nil {
			h.set, h.part, h.text = true, jsonscan.Span{}, h.fallback
		}
		if !h.set && !in.onMissing.Apply(batch, i, code, func() string { return "the field " + h.path + problem }) {
			return false
		}
	}
	start, _ := batch.Span(i)
	for n := range in.headers {
		switch h := &in.headers[n]; {
		case !h.set:
		case h.part.End > 0:
			batch.MarkHeader(i, h.name, start+h.part.Start, start+h.part.End)
		default:
			batch.SetHeader(i, h.name, h.text)
		}
	}
	return true
}

// setDefaults gives a tombstone the headers that it lacks. Those that it has, such as its key, stay.
func (in *Interceptor) setDefaults(batch *record.Slab, i int) {
	for n := range in.headers {
		h := &in.headers[n]
		if _, exists := batch.Header(i, h.name); !exists && h.fallback != nil {
			batch.SetHeader(i, h.name, h.fallback)
		}
	}
}

// read takes h's value from a field. If it cannot, it returns a dead letter's code and reason.
func (h *header) read(body []byte, field jsonscan.Span) (code, problem string) {
	if field.End == 0 || body[field.Start] == 'n' {
		return "missing_field", " is missing or null"
	}
	if body[field.Start] == '"' {
		field = jsonscan.Span{Start: field.Start + 1, End: field.End - 1}
		if raw := body[field.Start:field.End]; bytes.IndexByte(raw, '\\') >= 0 {
			h.buf = jsonscan.Unescape(h.buf[:0], raw)
			h.part, h.text = jsonscan.Span{}, h.buf
			return h.convert()
		}
	}
	h.part, h.text = field, body[field.Start:field.End]
	return h.convert()
}

func (h *header) convert() (code, problem string) {
	if h.time == nil {
		return "", ""
	}
	t, err := h.time.from.Read(unsafe.String(unsafe.SliceData(h.text), len(h.text)), h.time.context)
	if errors.Is(err, eventtime.ErrZoneName) {
		return "invalid_time", " cannot be read: " + err.Error()
	}
	ok := err == nil
	if ok {
		h.buf, ok = h.time.to.Append(h.buf[:0], t)
	}
	if !ok {
		return "invalid_time", " is not a time in the format of time.format"
	}
	if !bytes.Equal(h.buf, h.text) || h.part.End == 0 { // else the body has the value already
		h.part, h.text = jsonscan.Span{}, h.buf
	}
	return "", ""
}
