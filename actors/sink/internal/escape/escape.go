// Package escape expands Flume's escapes (%Y, %{header}) in paths and topic names.
package escape

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/encoding/eventtime"
	"github.com/sluicehq/sluice/persistence/record"
)

// TimestampHeader holds when an event happened, in ms since the epoch.
const TimestampHeader = "timestamp"

// millisDigits is the length of such a time between 2001 and 2286.
const millisDigits = 13

// EscapeOptions say how the escapes of a path are read.
type EscapeOptions struct {
	Location     *time.Location // of the dates; nil: the node's own
	Round        bool           // round times down to a multiple of Value Units
	Unit         string         // "second", "minute" or "hour"
	Value        int
	UseLocalTime bool // the time is now, not the timestamp header
	Compat       bool // with Flume's defects
	// Clean makes the values of headers harmless as parts of a path.
	Clean bool
	// AllowSlash lets a cleaned value still name folders below.
	AllowSlash bool
	// Nested cleans no more than safety needs, so that values name the folders that they do in
	// Flume. The result may begin with a slash. With Hive, NAME=VALUE still follows AllowSlash.
	Nested bool
	// Hive escapes a cleaned value in a folder NAME=VALUE as Hive does.
	Hive bool
	// Missing, unless nil, gives the value of a header that the record lacks.
	Missing func(name string) []byte
	// hostName answers for %[localhost], %[ip] and %[fqdn]; nil: ask the system.
	hostName func(which string) (string, error)
}

// TimestampError says that an escape needs the time of a record that has none.
type TimestampError struct {
	escape  string // the first that needs it
	value   string
	missing bool
}

func (e *TimestampError) Error() string {
	if e.missing {
		return fmt.Sprintf("expand %s: the record has no header %q", e.escape, TimestampHeader)
	}
	return fmt.Sprintf("expand %s: header %s=%q is not a time in ms", e.escape, TimestampHeader, e.value)
}

// Escaper fills in the escapes of Flume in a path or name: %{header},
// %[localhost], and %Y, %m and the like from the time of a record. It is
// compiled once and remembers the text of the last time, so that the records of
// one batch cost a copy each. One goroutine uses it at a time.
type Escaper struct {
	EscapeOptions
	pieces []escapePiece
	timed  string // the first escape that needs a time; "" for none
	step   int64  // seconds of wall time within which no escape changes
	fill   bool   // an empty value becomes "_"

	text     []byte // the fixed pieces, as rendered for [from, until)
	from     int64  // ms
	until    int64
	rendered bool
}

// escapePiece is one part of a pattern.
type escapePiece struct {
	kind  pieceKind
	parts []fixedPart // of fixedPiece
	// The place of a fixed piece in escaper.text.
	start, end int
	header     string // of headerPiece
	// partition says that the header is in the value of a Hive-style folder; whole, that it is all of it.
	partition, whole bool
}

type pieceKind uint8

const (
	fixedPiece  pieceKind = iota // literals and times, the same for many records
	headerPiece                  // %{name}
	stampPiece                   // %t, another for nearly every record
)

// fixedPart is a literal, or the letter of a time escape.
type fixedPart struct {
	literal string
	letter  byte
}

// NewEscaper compiles pattern.
func NewEscaper(pattern string, o EscapeOptions) (*Escaper, error) {
	if o.Location == nil {
		o.Location = time.Local
	}
	if o.hostName == nil {
		o.hostName = systemHostName
	}
	o.Unit = strings.ToLower(o.Unit)
	if o.Round {
		if err := CheckRounding(o.Unit, o.Value); err != nil {
			return nil, fmt.Errorf("path %q: %w", pattern, err)
		}
	}
	e := &Escaper{EscapeOptions: o, step: math.MaxInt64}
	if err := e.compile(pattern); err != nil {
		return nil, fmt.Errorf("path %q: %w", pattern, err)
	}
	if o.Round {
		e.step = max(e.step, RoundUnits[o.Unit].seconds)
	}
	e.step = min(e.step, 24*60*60)
	e.fill = o.Clean && e.climbsWhenEmpty()
	if o.Hive {
		e.findPartitions()
	}
	return e, nil
}

func (e *Escaper) compile(pattern string) error {
	literal := 0 // where the literal being read began
	for i := 0; i < len(pattern); {
		esc := EscapeAt(pattern[i:])
		if esc == "" && e.Missing != nil {
			esc = FieldEscapeAt(pattern[i:])
		}
		if esc == "" {
			i++
			continue
		}
		e.fixed(fixedPart{literal: pattern[literal:i]})
		i += len(esc)
		literal = i
		if err := e.escape(esc); err != nil {
			return err
		}
	}
	e.fixed(fixedPart{literal: pattern[literal:]})
	return nil
}

// EscapeAt is the escape that text begins with, or "".
func EscapeAt(text string) string {
	if len(text) < 2 || text[0] != '%' {
		return ""
	}
	switch c := text[1]; {
	case c == '%' || isWord(c):
		return text[:2]
	case c == '{':
		return bracketed(text, '}', func(c byte) bool { return isWord(c) || c == '.' || c == '-' })
	case c == '[':
		return bracketed(text, ']', isWord)
	}
	return ""
}

// FieldEscapeAt is the %{body.PATH} that text begins with, or "". A path has more characters than Flume allows in a header's name.
func FieldEscapeAt(text string) string {
	if !strings.HasPrefix(text, "%{body.") && !strings.HasPrefix(text, "%{body[") {
		return ""
	}
	return bracketed(text, '}', func(c byte) bool { return c != '}' })
}

func bracketed(text string, closing byte, allowed func(byte) bool) string {
	for i := 2; i < len(text); i++ {
		if text[i] == closing && i > 2 {
			return text[:i+1]
		}
		if !allowed(text[i]) {
			break
		}
	}
	return ""
}

func isWord(c byte) bool {
	return c == '_' || '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}

func (e *Escaper) escape(esc string) error {
	switch letter := esc[1]; letter {
	case '{':
		e.pieces = append(e.pieces, escapePiece{kind: headerPiece, header: esc[2 : len(esc)-1]})
	case '[':
		name, err := e.hostName(strings.ToLower(esc[2 : len(esc)-1]))
		if err != nil {
			return fmt.Errorf("%s: %w", esc, err)
		}
		e.fixed(fixedPart{literal: name})
	case 't':
		e.needTime(esc)
		e.pieces = append(e.pieces, escapePiece{kind: stampPiece})
	default:
		e.letter(esc, letter)
	}
	return nil
}

func (e *Escaper) letter(esc string, letter byte) {
	seconds, isTime := letterSteps[letter]
	if isTime {
		e.needTime(esc)
		e.step = min(e.step, seconds)
		e.fixed(fixedPart{letter: letter})
		return
	}
	// Flume asks for a time before it looks at the letter, so that "%%" fails
	// without one.
	if e.Compat {
		e.needTime(esc)
	}
	if letter == '%' {
		e.fixed(fixedPart{literal: "%"})
	}
}

func (e *Escaper) needTime(esc string) {
	if e.timed == "" {
		e.timed = esc
	}
}

// fixed adds a part to the fixed piece at the end.
func (e *Escaper) fixed(p fixedPart) {
	if p.literal == "" && p.letter == 0 {
		return
	}
	if n := len(e.pieces); n == 0 || e.pieces[n-1].kind != fixedPiece {
		e.pieces = append(e.pieces, escapePiece{kind: fixedPiece})
	}
	last := &e.pieces[len(e.pieces)-1]
	last.parts = append(last.parts, p)
}

// Expand appends the pattern, filled in for record i of s, to dst. now counts
// where the time is not taken from the record. The error is a *TimestampError.
func (e *Escaper) Expand(dst []byte, s *record.Slab, i int, now time.Time) ([]byte, error) {
	var ms int64
	if e.timed != "" {
		var err error
		if ms, err = e.timeOf(s, i, now); err != nil {
			return dst, err
		}
	}
	if !e.rendered || ms < e.from || ms >= e.until {
		e.render(ms)
	}
	start := len(dst)
	for p := range e.pieces {
		switch piece := &e.pieces[p]; piece.kind {
		case fixedPiece:
			dst = append(dst, e.text[piece.start:piece.end]...)
		case headerPiece:
			value, ok := s.Header(i, piece.header)
			if !ok && e.Missing != nil {
				value = e.Missing(piece.header)
			}
			if piece.partition {
				dst = e.appendPartition(dst, value, piece.whole)
			} else {
				dst = e.appendHeader(dst, value, len(dst) == start)
			}
		case stampPiece:
			dst = e.appendStamp(dst, s, i, ms)
		}
	}
	if e.Nested {
		confine(dst[start:])
	}
	return dst, nil
}

func (e *Escaper) appendHeader(dst, value []byte, first bool) []byte {
	switch {
	case !e.Clean:
		return append(dst, value...)
	case e.Nested:
		return appendNested(dst, value)
	case len(value) == 0 && e.fill:
		return append(dst, '_')
	}
	return appendCleaned(dst, value, e.AllowSlash, first)
}

// appendStamp writes %t, which is never rounded: the header as it stands.
func (e *Escaper) appendStamp(dst []byte, s *record.Slab, i int, ms int64) []byte {
	if e.UseLocalTime {
		return strconv.AppendInt(dst, ms, 10)
	}
	value, _ := s.Header(i, TimestampHeader)
	if written, ok := ParseMillis(value); !ok || written != ms { // it is in another form
		return strconv.AppendInt(dst, ms, 10)
	}
	return append(dst, value...)
}

func (e *Escaper) timeOf(s *record.Slab, i int, now time.Time) (int64, error) {
	if e.UseLocalTime {
		return now.UnixMilli(), nil
	}
	value, ok := s.Header(i, TimestampHeader)
	if !ok {
		return 0, &TimestampError{escape: e.timed, missing: true}
	}
	ms, ok := ParseMillis(value)
	if !e.Compat && (!ok || len(value) != millisDigits) {
		ms, ok = eventtime.Header(value, e.Location)
	}
	if !ok {
		return 0, &TimestampError{escape: e.timed, value: string(value)}
	}
	return ms, nil
}

// ParseMillis reads a whole number of 64 bits without making a string of it.
func ParseMillis(text []byte) (int64, bool) {
	digits, negative := text, false
	if len(text) > 0 && (text[0] == '-' || text[0] == '+') {
		digits, negative = text[1:], text[0] == '-'
	}
	if len(digits) == 0 {
		return 0, false
	}
	var n uint64
	limit := uint64(math.MaxInt64)
	if negative {
		limit++
	}
	for _, c := range digits {
		d := uint64(c - '0')
		if c < '0' || c > '9' || n > (limit-d)/10 {
			return 0, false
		}
		n = n*10 + d
	}
	if negative {
		return -int64(n), true
	}
	return int64(n), true
}
