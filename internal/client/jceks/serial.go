package jceks

import "github.com/sluicehq/sluice/internal/encoding/binread"

// A secret key and its envelope are serialized Java objects. This file reads the part of
// that format which they use: objects whose fields are strings, byte arrays and enums.

const (
	streamHeader = 0xaced0005
	firstHandle  = 0x7e0000
	maxDepth     = 16

	tcNull      = 0x70
	tcReference = 0x71
	tcClassDesc = 0x72
	tcObject    = 0x73
	tcString    = 0x74
	tcArray     = 0x75
	tcEndBlock  = 0x78
	tcEnum      = 0x7e
)

// value is a string or byte array (data), an object (fields) or a class (the rest).
type value struct {
	data   []byte
	fields map[string][]byte
	// names are the fields of a class in the order of their values: those of its superclass first.
	names []string
}

type decoder struct {
	r       *binread.Reader
	handles []*value
	bad     bool
}

// readObject reads a stream with one object, and returns its fields by name.
func readObject(r *binread.Reader) (fields map[string][]byte, ok bool) {
	if r.Uint32() != streamHeader {
		return nil, false
	}
	d := &decoder{r: r}
	v := d.value(0)
	return v.fields, d.ok() && v.fields != nil
}

func (d *decoder) ok() bool { return !d.bad && !d.r.Failed() }

func readUTF(r *binread.Reader) []byte { return r.Take(int(r.Uint16())) }

func (d *decoder) newHandle() *value {
	v := new(value)
	d.handles = append(d.handles, v)
	return v
}

func (d *decoder) value(depth int) *value {
	if d.bad = d.bad || depth > maxDepth; !d.ok() {
		return new(value)
	}
	switch d.r.Uint8() {
	case tcNull:
		return new(value)
	case tcReference:
		if i := d.r.Uint32() - firstHandle; uint64(i) < uint64(len(d.handles)) {
			return d.handles[i]
		}
	case tcString:
		v := d.newHandle()
		v.data = readUTF(d.r)
		return v
	case tcArray:
		d.value(depth + 1) // taken to be byte[]: anything else fails further on
		v := d.newHandle()
		v.data = d.r.Take(int(d.r.Uint32()))
		return v
	case tcEnum:
		d.value(depth + 1)
		v := d.newHandle()
		v.data = d.value(depth + 1).data
		return v
	case tcClassDesc:
		return d.class(depth)
	case tcObject:
		names := d.value(depth + 1).names
		v := d.newHandle()
		v.fields = map[string][]byte{}
		for _, name := range names {
			v.fields[name] = d.value(depth + 1).data
		}
		return v
	}
	d.bad = true
	return new(value)
}

const maxFields = 32

func (d *decoder) class(depth int) *value {
	readUTF(d.r) // name
	d.r.Take(8)  // serialVersionUID
	class := d.newHandle()
	d.r.Uint8() // flags
	var own []string
	for n := d.r.Uint16(); n > 0 && d.ok(); n-- {
		kind := d.r.Uint8()
		d.bad = kind != 'L' && kind != '['
		own = append(own, string(readUTF(d.r)))
		d.value(depth + 1) // the field's type
	}
	d.bad = d.r.Uint8() != tcEndBlock || d.bad
	inherited := d.value(depth + 1).names
	if d.bad = d.bad || len(inherited)+len(own) > maxFields; d.ok() {
		class.names = append(append(class.names, inherited...), own...)
	}
	return class
}
