package record

import (
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"slices"
)

// Readers allocate per record and per header, so a compressed batch is bounded
// by their number as well as by its bytes.
const (
	compressedRecordsMax = 1 << 20
	compressedHeadersMax = 4 << 20
)

// Scanned is what Scan tells of one record.
type Scanned struct {
	OffsetDelta int32
	Timestamp   int64 // as the producer set it, in ms
	HasKey      bool
}

// Summary is what Scan tells of a whole batch.
type Summary struct {
	Bytes         int   // of the records, decompressed
	Headers       int   // of all records
	LargestRecord int   // bytes, decompressed, without the length prefix
	MaxTimestamp  int64 // -1 if no record has one
}

// Scan checks the records of b, which has passed Check: they are well formed, as
// many as the header says, with ascending offsets inside the header's range, and
// nothing follows them. Compressed records are streamed, never held; Scan may
// wait for memory in DecompressionPool. each, if not nil, sees every record.
//
// The error wraps ErrTooLarge if a compressed batch holds more than 64 MiB,
// 2^20 records or 2^22 headers, and otherwise ErrCorrupt.
func (b Batch) Scan(each func(Scanned)) (Summary, error) { return b.scan(each, nil, nil) }

func (b Batch) scan(each func(Scanned), keys, values *Prefixes) (Summary, error) {
	src := b[HeaderSize:]
	if b.Codec() == None || len(src) == 0 {
		s := scanner{buf: src, end: io.EOF, keys: keys, values: values}
		return s.records(b, each)
	}
	return b.scanCompressed(each, keys, values)
}

// CheckRecords is Scan for the records that Expand has decompressed.
func (b Batch) CheckRecords(records []byte) error {
	s := scanner{buf: records, end: io.EOF}
	_, err := s.records(b, nil)
	return err
}

func (b Batch) scanCompressed(each func(Scanned), keys, values *Prefixes) (sum Summary, err error) {
	err = b.Codec().stream(b[HeaderSize:], streamChunk, func(r io.Reader) (err error) {
		s := scanner{r: r, buf: GetBuffer(streamChunk), keys: keys, values: values}
		defer PutBuffer(s.buf)
		sum, err = s.records(b, each)
		return err
	})
	return sum, err
}

// scanner reads records through a window. After a failure it yields zeros.
type scanner struct {
	r      io.Reader // nil: buf is everything
	buf    []byte
	at     int   // in buf
	before int   // bytes that came before buf
	end    error // why r gives no more
	failed bool  // the input ended or a varint is malformed

	keys, values *Prefixes // may be nil
}

func (s *scanner) position() int { return s.before + s.at }

// refill moves the window on and reports whether it has any bytes.
func (s *scanner) refill() bool {
	if s.end != nil {
		return false
	}
	s.before, s.at = s.before+len(s.buf), 0
	var n int
	n, s.end = fill(s.r, s.buf[:cap(s.buf)])
	s.buf = s.buf[:n]
	return n > 0
}

func (s *scanner) skip(n int) {
	if n <= len(s.buf)-s.at {
		s.at += n
		return
	}
	s.skipFar(n)
}

func (s *scanner) skipFar(n int) {
	for n > len(s.buf)-s.at {
		n -= len(s.buf) - s.at
		if s.at = len(s.buf); !s.refill() {
			s.failed = true
			return
		}
	}
	s.at += n
}

// varint reads a zigzag varint of at most so many bits, as strictly as Kafka's
// clients do.
func (s *scanner) varint(bits uint) int64 {
	var u uint64
	for shift := uint(0); shift < bits; shift += 7 {
		if s.at >= len(s.buf) && !s.refill() {
			break
		}
		c := uint64(s.buf[s.at])
		s.at++
		u |= (c & 0x7f) << (shift & 63)
		if c < 0x80 {
			if bits-shift < 7 && c>>(bits-shift) != 0 {
				break
			}
			return int64(u>>1) ^ -int64(u&1)
		}
	}
	s.failed = true
	return 0
}

// field skips a length and its bytes, which must not reach past end.
func (s *scanner) field(end int, prefixes *Prefixes) (null, ok bool) {
	n := int(s.varint(32))
	if n < -1 || max(n, 0) > end-s.position() {
		return false, false
	}
	if prefixes != nil && n >= 0 && !prefixes.repeats(s.buf[s.at:], n) {
		n -= s.notePrefix(prefixes, n)
	}
	s.skip(max(n, 0))
	return n < 0, !s.failed
}

func (s *scanner) records(b Batch, each func(Scanned)) (Summary, error) {
	sum := Summary{MaxTimestamp: -1}
	count, base, last := b.Count(), b.BaseTimestamp(), b.LastOffsetDelta()
	previous, compressed := int32(-1), b.Codec() != None
	for i := range count {
		if s.at == len(s.buf) && !s.refill() {
			return sum, s.fault("the header counts %d records, the batch holds %d", count, i)
		}
		r, problem := s.record(&sum)
		switch {
		case problem != "":
			return sum, s.fault("record %d of %d: %s", i, count, problem)
		case r.OffsetDelta <= previous || r.OffsetDelta > last:
			return sum, corrupt("record %d of %d: offset delta %d, want %d to %d", i, count, r.OffsetDelta, int(previous)+1, last)
		case compressed && (i >= compressedRecordsMax || sum.Headers > compressedHeadersMax):
			return sum, fmt.Errorf("%w: a compressed batch may hold %d records and %d headers", ErrTooLarge, compressedRecordsMax, compressedHeadersMax)
		}
		previous = r.OffsetDelta
		r.Timestamp += base
		sum.MaxTimestamp = max(sum.MaxTimestamp, r.Timestamp)
		if each != nil {
			each(r)
		}
	}
	if s.at < len(s.buf) || s.refill() || s.end != io.EOF {
		return sum, s.fault("bytes follow the last of %d records", count)
	}
	sum.Bytes = s.position()
	return sum, nil
}

// record reads one record. Its Timestamp is still the delta.
func (s *scanner) record(sum *Summary) (r Scanned, problem string) {
	length := int(s.varint(32))
	if s.failed || length < recordBytesMin-1 || length > math.MaxInt32-s.position() {
		return r, "invalid length"
	}
	end := s.position() + length
	s.skip(1) // attributes
	r.Timestamp = s.varint(64)
	r.OffsetDelta = int32(s.varint(32))
	null, ok := s.field(end, s.keys)
	if !ok {
		return r, "invalid or truncated key"
	}
	r.HasKey = !null
	if _, ok := s.field(end, s.values); !ok {
		return r, "invalid or truncated value"
	}
	headers := int(s.varint(32))
	if s.failed || headers < 0 {
		return r, "invalid header count"
	}
	for range headers {
		start := s.position()
		null, ok := s.field(end, nil)
		s.keys.noteHeader(s, s.position()-start)
		s.values.noteHeader(s, s.position()-start)
		if _, valueOK := s.field(end, nil); null || !ok || !valueOK {
			return r, "invalid or truncated header"
		}
	}
	if s.position() != end {
		return r, "its length does not match its fields"
	}
	sum.Headers += headers
	sum.LargestRecord = max(sum.LargestRecord, length)
	return r, ""
}

// fault is the decoder's error if there was one, else the message.
func (s *scanner) fault(format string, args ...any) error {
	if s.end != nil && s.end != io.EOF {
		return s.end
	}
	return corrupt(format, args...)
}

// SetCreateTime marks the records' own timestamps as the ones that count, with
// newest as their maximum. It updates the CRC if that changes the header.
func SetCreateTime(batch []byte, newest int64) {
	if b := Batch(batch); b.MaxTimestamp() == newest && !b.LogAppendTime() {
		return
	}
	batch[atAttributes+1] &^= attributeLogTime
	binary.BigEndian.PutUint64(batch[atMaxTimestamp:], uint64(newest))
	SetCRC(batch)
}

// prefixBytes is the length of a schema id in front of a key or value.
const prefixBytes = 5

// Prefixes collects how the keys or the values of a batch begin. Null ones have no prefix.
type Prefixes struct {
	// Header takes the place of the prefix in a record that has it.
	Header string

	last       uint64 // the latest prefix, as repeats reads it
	seen       [8][prefixBytes]byte
	count      int
	incomplete bool
}

// All returns the distinct prefixes, unless there are many, one was too short, or a record may have Header.
func (p *Prefixes) All() (all [][prefixBytes]byte, ok bool) { return p.seen[:p.count], !p.incomplete }

// ScanPrefixes is Scan that fills keys and values, either of which may be nil.
func (b Batch) ScanPrefixes(keys, values *Prefixes) (Summary, error) {
	return b.scan(nil, keys, values)
}

// noteHeader follows the name of a header, which took size bytes with its length. It works on nil.
func (p *Prefixes) noteHeader(s *scanner, size int) {
	if p != nil && size > len(p.Header) && (s.at < len(p.Header) || string(s.buf[s.at-len(p.Header):s.at]) == p.Header) {
		p.incomplete = true
	}
}

// repeats reports whether a field of size bytes begins as the one before it. It is inlined into the scan.
func (p *Prefixes) repeats(field []byte, size int) bool {
	return size >= prefixBytes && len(field) >= 8 && prefixWord(field) == p.last
}

// prefixWord is never 0.
func prefixWord(b []byte) uint64 { return binary.LittleEndian.Uint64(b)<<(64-8*prefixBytes) | 1 }

// notePrefix reads the beginning of a field of size bytes, and returns how many it has consumed.
func (s *scanner) notePrefix(p *Prefixes, size int) (n int) {
	if size < prefixBytes {
		p.incomplete = true
		return 0
	}
	var word [8]byte
	for n < prefixBytes && (s.at < len(s.buf) || s.refill()) {
		copied := copy(word[n:prefixBytes], s.buf[s.at:])
		n, s.at = n+copied, s.at+copied
	}
	p.last = prefixWord(word[:])
	switch prefix := [prefixBytes]byte(word[:]); {
	case slices.Contains(p.seen[:p.count], prefix):
	case p.count == len(p.seen):
		p.incomplete = true
	default:
		p.seen[p.count] = prefix
		p.count++
	}
	return n
}
