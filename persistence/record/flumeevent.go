package record

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// A Flume event as one value is Avro's binary form of
//
//	record AvroFlumeEvent { map<string> headers; bytes body; }
//
// without a container (flume-ng-sdk's AvroFlumeEvent; the encoding is that of
// the Avro specification 1.11: zig-zag varints, a map in blocks that end with
// an empty one). Flume's Kafka channel, source and sink write and read it.

var errFlumeEvent = errors.New("not an Avro-encoded Flume event")

// What is not counted by its bytes is bounded: an event may be two of them.
const (
	flumeEventsMax  = 1 << 20 // in one array
	flumeHeadersMax = 1000    // of one event
)

// AppendFlumeEvent appends record i of s as a Flume event.
func (s *Slab) AppendFlumeEvent(dst []byte, i int) []byte {
	return s.AppendFlumeEventWithout(dst, i, nil)
}

// AppendFlumeEventWithout leaves out the headers for which omit, unless it is nil, is true.
func (s *Slab) AppendFlumeEventWithout(dst []byte, i int, omit func(header string) bool) []byte {
	n := 0
	for k := range s.Headers(i) {
		if omit == nil || !omit(k) {
			n++
		}
	}
	if n > 0 {
		dst = binary.AppendVarint(dst, int64(n))
		for k, v := range s.Headers(i) {
			if omit != nil && omit(k) {
				continue
			}
			dst = append(binary.AppendVarint(dst, int64(len(k))), k...)
			dst = append(binary.AppendVarint(dst, int64(len(v))), v...)
		}
	}
	body := s.Body(i)
	dst = append(dst, 0) // the end of the map
	return append(binary.AppendVarint(dst, int64(len(body))), body...)
}

// AddFlumeEvent adds the Flume event that value is, and answers the number of
// its record. Of an error no record is left in s.
func (s *Slab) AddFlumeEvent(value []byte) (i int, err error) {
	start := len(s.mem.buf)
	s.mem.append(value)
	i = s.Len()
	end, err := s.MarkFlumeEvent(start)
	if left := len(s.mem.buf) - end; err == nil && left > 0 {
		s.Truncate(i)
		err = fmt.Errorf("%w: %d trailing bytes", errFlumeEvent, left)
	}
	return i, err
}

// MarkFlumeEvent makes a record of the Flume event that begins at start of the
// buffer, without a copy, and answers where it ends. Of an error no record is left.
func (s *Slab) MarkFlumeEvent(start int) (end int, err error) {
	r := avroReader{buf: s.mem.buf, at: start}
	s.markFlumeEvent(&r)
	return r.at, r.err
}

// MarkFlumeEvents is MarkFlumeEvent for an array of them (Avro's array: blocks that
// end with an empty one). Of an error none of them is left.
func (s *Slab) MarkFlumeEvents(start int) (end int, err error) {
	before := s.Len()
	r := avroReader{buf: s.mem.buf, at: start}
	for n := r.block(); n > 0; n = r.block() {
		if int64(s.Len()-before)+n > flumeEventsMax {
			r.err = fmt.Errorf("%w: more than %d events at once", errFlumeEvent, flumeEventsMax)
			break
		}
		for ; n > 0 && r.err == nil; n-- {
			s.markFlumeEvent(&r)
		}
	}
	if r.err != nil {
		s.Truncate(before)
	}
	return r.at, r.err
}

func (s *Slab) markFlumeEvent(r *avroReader) {
	i, headers := s.Len(), int64(0)
	s.Mark(0, 0)
	for n := r.block(); n > 0; n = r.block() {
		if headers += n; headers > flumeHeadersMax {
			r.err = fmt.Errorf("%w: more than %d headers", errFlumeEvent, flumeHeadersMax)
			break
		}
		for ; n > 0 && r.err == nil; n-- {
			from, to := r.bytes()
			name := view(r.buf[from:to])
			from, to = r.bytes()
			if r.err == nil {
				s.markHeader(i, s.names.addView(name), from, to)
			}
		}
	}
	from, to := r.bytes()
	if r.err != nil {
		s.Truncate(i)
		return
	}
	s.recs[i].start, s.recs[i].end = uint32(from), uint32(to)
}

// avroReader reads values of a buffer; after an error all are empty.
type avroReader struct {
	buf []byte
	at  int
	err error
}

func (r *avroReader) long() int64 {
	v, n := binary.Varint(r.buf[r.at:])
	if n <= 0 {
		r.fail("a number")
		return 0
	}
	r.at += n
	return v
}

// bytes is where the next ones lie.
func (r *avroReader) bytes() (from, to int) {
	n := r.long()
	if r.err != nil || n < 0 || n > int64(len(r.buf)-r.at) {
		r.fail("a length")
		return 0, 0
	}
	from = r.at
	r.at += int(n)
	return from, r.at
}

// block is how many items the next block of a map or an array has; 0 at its end.
func (r *avroReader) block() int64 {
	n := r.long()
	if n < 0 { // a count that is followed by the size of the block
		n = -n
		r.long()
	}
	if n < 0 || n > int64(len(r.buf)-r.at) {
		r.fail("a count")
	}
	if r.err != nil {
		return 0
	}
	return n
}

func (r *avroReader) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("%w: %s is wrong %d bytes before its end", errFlumeEvent, what, len(r.buf)-r.at)
	}
}
