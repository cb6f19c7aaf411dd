package jvm

import (
	"bytes"
	"context"
	"encoding/binary"

	"github.com/sluicehq/sluice/persistence/record"
)

// A list of events is its length, then each event's body, number of headers, and their names
// and values. Two abbreviations take the place of a length:
//
//   - repeated, for a header's name or value: the last one at the same position among an event's headers.
//   - -1-i, for a body in the reply of an interceptor: the body of event i of the call.
const repeated = -1

// Events appends the records of views as one list.
func (e *Encoder) Events(views ...record.View) {
	count, size := 0, 0
	for _, v := range views {
		count += v.Count
		for i := v.First; i < v.First+v.Count; i++ {
			size += len(v.Slab.Body(i)) + 16
		}
	}
	e.grow(size + 256)
	e.Int(count)
	type header struct {
		name  string
		value []byte
	}
	last := make([]header, 0, 8)
	for _, v := range views {
		for i := v.First; i < v.First+v.Count; i++ {
			e.Bytes(v.Slab.Body(i))
			countAt, n := len(e.buf), 0
			e.Int(0)
			for name, value := range v.Slab.Headers(i) {
				known := n < len(last)
				if !known {
					last = append(last, header{})
				}
				if known && last[n].name == name {
					e.Int(repeated)
				} else {
					e.Text(name)
				}
				if known && bytes.Equal(last[n].value, value) {
					e.Int(repeated)
				} else {
					e.Bytes(value)
				}
				last[n] = header{name, value}
				n++
			}
			binary.BigEndian.PutUint32(e.buf[countAt:], uint32(n))
		}
	}
}

// Events reads a list of events into a new slab, which the caller releases.
func (d *Decoder) Events() *record.Slab {
	batch := record.NewSlab(d.in.Len())
	if d.checkEvents(0) {
		d.appendEvents(batch, nil)
	}
	return batch
}

// ReplaceEvents reads the list that an interceptor has made of batch, and puts it in the
// place of batch's records. A malformed list leaves batch as it is.
func (d *Decoder) ReplaceEvents(batch *record.Slab) {
	if !d.checkEvents(batch.Len()) {
		return
	}
	bodies := make([]span, batch.Len())
	for i := range bodies {
		bodies[i].start, bodies[i].end = batch.Span(i)
	}
	// Only an empty record shows all the headers that records have in common.
	batch.Truncate(0)
	batch.Mark(0, 0)
	var common []string
	for name := range batch.Headers(0) {
		common = append(common, name)
	}
	batch.Truncate(0)
	for _, name := range common {
		batch.RemoveHeader(name)
	}
	d.appendEvents(batch, bodies)
}

// span is a range of a slab's buffer.
type span struct{ start, end int }

// checkEvents reports whether a well-formed list comes next, without consuming it.
func (d *Decoder) checkEvents(bodies int) bool {
	ahead, positions := *d, 0
	for count := ahead.Int(); count > 0 && !ahead.in.Failed(); count-- {
		if size := ahead.Int(); size >= 0 || -1-size >= bodies {
			ahead.in.Take(size)
		}
		for at, texts := 0, 2*ahead.Int(); at < texts && !ahead.in.Failed(); at++ {
			if size := ahead.Int(); size != repeated || at >= positions {
				ahead.in.Take(size)
			}
			positions = max(positions, at+1)
		}
	}
	if ahead.in.Failed() {
		d.in.Fail()
	}
	return !d.in.Failed()
}

// appendEvents reads a list that checkEvents has accepted.
func (d *Decoder) appendEvents(batch *record.Slab, bodies []span) {
	type header struct {
		name  string
		value span
	}
	last := make([]header, 0, 8)
	for range d.Int() {
		if size := d.Int(); size >= 0 {
			batch.Append(d.in.Take(size))
		} else {
			batch.Mark(bodies[-1-size].start, bodies[-1-size].end)
		}
		for n := range d.Int() {
			if n == len(last) {
				last = append(last, header{})
			}
			h := &last[n]
			if size := d.Int(); size != repeated {
				h.name = string(d.in.Take(size))
			}
			if size := d.Int(); size != repeated {
				h.value.start = len(batch.Buffer())
				batch.Advance(copy(batch.Tail(size), d.in.Take(size)))
				h.value.end = h.value.start + size
			}
			batch.MarkHeader(batch.Len()-1, h.name, h.value.start, h.value.end)
		}
	}
}

type singleKey struct{}

// Single marks the context of a put that Flume would make with processEvent, so that Java
// interceptors get its event through intercept(Event), and not intercept(List).
func Single(ctx context.Context) context.Context { return context.WithValue(ctx, singleKey{}, true) }

// IsSingle reports whether ctx comes from Single.
func IsSingle(ctx context.Context) bool { return ctx.Value(singleKey{}) != nil }
