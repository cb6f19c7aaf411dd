// Package records reads and writes a topic's records for the admin API, through a Kafka
// client with the caller's identity. It keeps nothing between requests: a cursor holds
// the position in each partition.
package records

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/pipeline/filter"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
)

// ErrInvalid matches the errors of a request that cannot succeed as it is.
var ErrInvalid = errors.New("invalid request")

// invalidError is an ErrInvalid whose text says all.
type invalidError struct{ error }

func (invalidError) Is(target error) bool { return target == ErrInvalid }

func invalid(format string, args ...any) error { return invalidError{fmt.Errorf(format, args...)} }

// The limits of a query.
const (
	limitDefault   = 50
	pageLimitMax   = 500
	exportLimitMax = 10_000
	partitionsMax  = 1000 // keeps a cursor well below the limit of a request's headers
	textMax        = 1 << 10
	waitMax        = 20 * time.Second
)

// The directions of a query.
const (
	older = "older"
	newer = "newer"
	tail  = "tail" // older, from the end down to the cursor
)

// query is a parsed request for a page.
type query struct {
	topic       string
	first, last int32 // partitions
	direction   string
	// At most one of these says where to begin.
	cursor       *cursor
	offset, time *int64

	filter      *filter.Filter
	text        *textSearch
	limit       int
	wait        time.Duration
	uncommitted bool
	raw         bool // records with a schema id are not decoded
}

func parseQuery(v url.Values, limitMax int) (*query, error) {
	q := &query{topic: v.Get("topic"), direction: v.Get("direction"), uncommitted: v.Get("isolation") == "uncommitted"}
	switch {
	case q.topic == "":
		return nil, invalid("topic is missing")
	case q.direction == "":
		q.direction = older
	case q.direction != older && q.direction != newer && q.direction != tail:
		return nil, invalid("direction %q: want older, newer or tail", q.direction)
	}
	if level := v.Get("isolation"); level != "" && level != "committed" && !q.uncommitted {
		return nil, invalid("isolation %q: want committed or uncommitted", level)
	}
	limit, err := number(v, "limit", limitDefault, 1, int64(limitMax))
	if err != nil {
		return nil, err
	}
	wait, err := number(v, "wait", 0, 0, int64(waitMax/time.Second))
	if err != nil {
		return nil, err
	}
	q.limit, q.wait = int(limit), time.Duration(wait)*time.Second
	if q.first, q.last, err = parsePartitions(v.Get("partition")); err != nil {
		return nil, err
	}
	if len(v.Get("text")) > textMax {
		return nil, invalid("text is longer than %d bytes", textMax)
	}
	q.text, q.raw = newTextSearch(v.Get("text")), v.Get("decode") == "false"
	if q.filter, err = filter.Compile(v.Get("filter")); err != nil {
		return nil, invalid("%w", err)
	}
	return q, q.parseStart(v)
}

func (q *query) parseStart(v url.Values) (err error) {
	switch text, offset, at := v.Get("cursor"), v.Get("offset"), v.Get("time"); {
	case text != "" && offset+at != "" || offset != "" && at != "":
		return invalid("give only one of cursor, offset and time")
	case text != "":
		q.cursor, err = parseCursor(text)
	case offset+at != "" && q.direction == tail:
		return invalid("a tail begins at a cursor or at the end; use direction=newer with offset or time")
	case offset != "":
		q.offset = new(int64)
		*q.offset, err = number(v, "offset", 0, 0, math.MaxInt64)
	case at != "":
		t, bad := time.Parse(time.RFC3339, at)
		if bad != nil {
			return invalid("time %q: want RFC 3339, as in 2026-11-22T10:00:00Z", at)
		}
		q.time = new(max(t.UnixMilli(), 0)) // to ListOffsets a negative time is a command
	}
	return err
}

func number(v url.Values, name string, byDefault, least, most int64) (int64, error) {
	n, err := paging.Number(v, name, byDefault, least, most)
	if err != nil {
		return 0, invalidError{err}
	}
	return n, nil
}

func parsePartitions(text string) (first, last int32, err error) {
	if text == "" {
		return 0, math.MaxInt32, nil
	}
	from, to, isRange := strings.Cut(text, "-")
	if !isRange {
		to = from
	}
	a, badFrom := strconv.ParseUint(from, 10, 31)
	b, badTo := strconv.ParseUint(to, 10, 31)
	if badFrom != nil || badTo != nil || a > b {
		return 0, 0, invalid("partition %q: want a number, or a range such as 0-9", text)
	}
	return int32(a), int32(b), nil
}

// unknown is the position in a partition that could not be reached.
const unknown = -1

// cursor is a place between two records in each of a run of partitions.
type cursor struct {
	topic   [4]byte // of its id, which a recreated topic does not have
	first   int32
	offsets []int64 // of the record after the place
}

func (c *cursor) String() string {
	b := binary.AppendVarint(c.topic[:], int64(c.first))
	for _, offset := range c.offsets {
		b = binary.AppendVarint(b, offset)
	}
	return base64.RawURLEncoding.EncodeToString(b)
}

func parseCursor(text string) (*cursor, error) {
	bad := invalid("the cursor is not one that this API returned")
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) < 6 {
		return nil, bad
	}
	var numbers []int64
	for rest := b[4:]; len(rest) > 0; {
		n, size := binary.Varint(rest)
		if size <= 0 || n < unknown || len(numbers) > partitionsMax {
			return nil, bad
		}
		numbers, rest = append(numbers, n), rest[size:]
	}
	return &cursor{topic: [4]byte(b), first: int32(numbers[0]), offsets: numbers[1:]}, nil
}

// at returns the position in a partition. All of one that was added since lies ahead.
func (c *cursor) at(partition int32) int64 {
	if i := int(partition - c.first); i < len(c.offsets) {
		return c.offsets[i]
	}
	return 0
}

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
