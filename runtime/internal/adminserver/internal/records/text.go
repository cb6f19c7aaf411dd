package records

import (
	"bytes"
	"slices"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
)

// textChunk is how much of a value is lowercased at a time.
const textChunk = 32 << 10

// textSearch finds a text in a record, ignoring the case of ASCII letters. Nil finds all.
type textSearch struct{ needle, scratch []byte }

func newTextSearch(text string) *textSearch {
	if text == "" {
		return nil
	}
	return &textSearch{needle: appendLower(nil, []byte(text))}
}

func (s *textSearch) match(r *filter.Record) bool {
	return s == nil || s.in(r.Value) || s.in(r.Key) ||
		slices.ContainsFunc(r.Headers, func(h filter.Header) bool { return s.in(h.Value) || s.in([]byte(h.Key)) })
}

func (s *textSearch) in(b []byte) bool {
	for ; len(b) >= len(s.needle); b = b[min(textChunk, len(b)):] {
		s.scratch = appendLower(s.scratch[:0], b[:min(textChunk+len(s.needle), len(b))])
		if bytes.Contains(s.scratch, s.needle) {
			return true
		}
	}
	return false
}

func appendLower(dst, src []byte) []byte {
	dst = append(dst, src...)
	for i, c := range dst {
		if 'A' <= c && c <= 'Z' {
			dst[i] = c + 'a' - 'A'
		}
	}
	return dst
}
