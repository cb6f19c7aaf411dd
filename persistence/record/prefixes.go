package record

import (
	"encoding/binary"
	"slices"
)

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
