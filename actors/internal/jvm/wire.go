package jvm

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/encoding/binread"
	"github.com/sluicehq/sluice/persistence/record"
)

// A frame is a header and a payload. Numbers are big-endian. Bytes and strings (UTF-8)
// follow their length as an int32.
//
//	payload length uint32 | kind uint8 | operation uint8 | call id uint32 | object uint32
//
// Either side may call the other, with several calls under way. The host is embedded in the
// binary that talks to it, so the protocol has no versions.
const (
	headerSize = 14
	// FrameMax is the size of the largest call or reply, in bytes.
	FrameMax = 256 << 20
)

// The kinds of frames.
const (
	frameCall     = 1
	frameReply    = 2
	frameFailure  = 3 // in the place of a reply
	frameLog      = 4
	frameFatal    = 5 // the JVM cannot go on
	frameThreads  = 6 // the answer to a byte on standard input
	frameCounters = 7 // sent each second in which one has changed
)

// The operations of object 0, the host itself.
const (
	opHello  = 1
	opNew    = 2
	opClose  = 3
	opStatus = 4
	opExit   = 5
)

// ErrTooLarge is the error of a call that exceeds FrameMax.
var ErrTooLarge = fmt.Errorf("a batch of more than %d MiB cannot be passed to Java; lower the batch size", FrameMax>>20)

var errMalformed = errors.New("malformed frame from the JVM")

type frame struct {
	kind, op   byte
	id, object uint32
	payload    []byte // from record.GetBuffer
}

func readFrame(r io.Reader, header *[headerSize]byte) (frame, error) {
	if _, err := io.ReadFull(r, header[:]); err != nil {
		return frame{}, err
	}
	size := binary.BigEndian.Uint32(header[:])
	f := frame{kind: header[4], op: header[5], id: binary.BigEndian.Uint32(header[6:]), object: binary.BigEndian.Uint32(header[10:])}
	if size > FrameMax || f.kind < frameCall || f.kind > frameCounters {
		return frame{}, errMalformed
	}
	f.payload = record.GetBuffer(int(size))[:size]
	_, err := io.ReadFull(r, f.payload)
	return f, err
}

// Encoder builds the payload of a frame, which the host reads with its Decoder.
type Encoder struct{ buf []byte }

func newEncoder() *Encoder { return &Encoder{buf: record.GetBuffer(headerSize)[:headerSize]} }

func (e *Encoder) release() { record.PutBuffer(e.buf) }

// seal fills in the header and returns the whole frame.
func (e *Encoder) seal(f frame) ([]byte, error) {
	if len(e.buf) > FrameMax {
		return nil, ErrTooLarge
	}
	binary.BigEndian.PutUint32(e.buf, uint32(len(e.buf)-headerSize))
	e.buf[4], e.buf[5] = f.kind, f.op
	binary.BigEndian.PutUint32(e.buf[6:], f.id)
	binary.BigEndian.PutUint32(e.buf[10:], f.object)
	return e.buf, nil
}

// grow makes room for n bytes, from the pool.
func (e *Encoder) grow(n int) {
	if cap(e.buf)-len(e.buf) < n {
		old := e.buf
		e.buf = append(record.GetBuffer(max(len(old)+n, 2*cap(old))), old...)
		record.PutBuffer(old)
	}
}

// Byte appends one byte.
func (e *Encoder) Byte(b byte) {
	e.grow(1)
	e.buf = append(e.buf, b)
}

// Bool appends a boolean.
func (e *Encoder) Bool(b bool) {
	if b {
		e.Byte(1)
	} else {
		e.Byte(0)
	}
}

// Int appends n as a Java int.
func (e *Encoder) Int(n int) {
	e.grow(4)
	e.buf = binary.BigEndian.AppendUint32(e.buf, uint32(n))
}

// Long appends n as a Java long.
func (e *Encoder) Long(n int64) {
	e.grow(8)
	e.buf = binary.BigEndian.AppendUint64(e.buf, uint64(n))
}

// Bytes appends b with its length.
func (e *Encoder) Bytes(b []byte) {
	e.grow(4 + len(b))
	e.buf = append(binary.BigEndian.AppendUint32(e.buf, uint32(len(b))), b...)
}

// Text appends a string with its length.
func (e *Encoder) Text(s string) {
	e.grow(4 + len(s))
	e.buf = append(binary.BigEndian.AppendUint32(e.buf, uint32(len(s))), s...)
}

// Map appends the number of entries, and each key and value.
func (e *Encoder) Map(m map[string]string) {
	e.Int(len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		e.Text(key)
		e.Text(m[key])
	}
}

// Decoder reads a payload that the host has built with its Encoder. Past the end it returns
// zero values, and the call fails.
type Decoder struct {
	in      binread.Reader
	process *Process // of a reply
}

// Byte reads one byte.
func (d *Decoder) Byte() byte { return d.in.Uint8() }

// Bool reads a boolean.
func (d *Decoder) Bool() bool { return d.Byte() != 0 }

// Int reads a Java int.
func (d *Decoder) Int() int { return int(int32(d.in.Uint32())) }

// Long reads a Java long.
func (d *Decoder) Long() int64 { return int64(d.in.Uint64()) }

// Bytes reads a byte array. It is valid only until the function that was given d returns.
func (d *Decoder) Bytes() []byte { return d.in.Take(d.Int()) }

// Text reads a string.
func (d *Decoder) Text() string { return string(d.Bytes()) }
