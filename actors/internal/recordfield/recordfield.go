// Package recordfield tells the fields of a Kafka record from its headers of the same names.
//
// An event has one set of headers for both, as in Flume, and escapes and selectors rely on which of the
// two wins. Where a sink needs the difference, the reader adds headers, which pass through any channel.
package recordfield

import (
	"bytes"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/persistence/record"
)

const (
	// fieldPrefix+NAME is the field, if the event's header NAME is something else.
	fieldPrefix = "sluice.record."
	// ownPrefix+NAME is the record's own header NAME. With it, a field without fieldPrefix is null.
	ownPrefix = "sluice.header."
)

// Names are those of all fields.
var Names = []string{"key", "topic", "partition", "offset", "timestamp"}

// What sinks can want of a record beside its Names.
const (
	Tombstones = "tombstones" // to know a null value
	Relay      = "relay"      // to write the record again as it was
)

// Wanted returns what a reader's sinks need just now: Names, Tombstones and Relay. It may be nil.
type Wanted func() []string

// Needs is what a reader must add to its events.
type Needs struct {
	Fields     []string // for Preserve
	Tombstones bool     // true with Relay
	Relay      bool
}

// Needs calls w.
func (w Wanted) Needs() (needs Needs) {
	if w == nil {
		return needs
	}
	for _, name := range w() {
		switch name {
		case Relay:
			needs.Relay = true
			needs.Tombstones = true
		case Tombstones:
			needs.Tombstones = true
		default:
			needs.Fields = append(needs.Fields, name)
		}
	}
	return needs
}

// Preserve makes Get and Headers exact for the named fields of event i, which is complete
// and was made of r. own are those of its headers that came with the record.
func Preserve(s *record.Slab, i int, names []string, r *kgo.Record, own []kgo.RecordHeader) {
	if len(names) == 0 {
		return
	}
	for _, h := range own {
		if hasPrefix(h.Key) {
			s.DropHeader(i, h.Key)
		}
	}
	for _, h := range slices.Concat(r.Headers, own) {
		if hasPrefix(h.Key) || slices.Contains(names, h.Key) {
			s.SetHeader(i, ownPrefix+h.Key, h.Value)
		}
	}
	var scratch [256]byte
	for _, name := range names {
		value := field(scratch[:0], r, name)
		if got, ok := Get(s, i, name); value != nil && (!ok || !bytes.Equal(got, value)) {
			s.SetHeader(i, fieldPrefix+name, value)
		}
	}
}

// Collides reports whether a record's own header could pass for a field.
func Collides(header string) bool { return slices.Contains(Names, header) || hasPrefix(header) }

// Collisions returns copies of those headers of event i that could pass for fields.
func Collisions(s *record.Slab, i int) (own []kgo.RecordHeader) {
	for name, value := range s.Headers(i) {
		if Collides(name) {
			own = append(own, kgo.RecordHeader{Key: name, Value: slices.Clone(value)})
		}
	}
	return own
}

func hasPrefix(header string) bool {
	return strings.HasPrefix(header, fieldPrefix) || strings.HasPrefix(header, ownPrefix)
}

func field(scratch []byte, r *kgo.Record, name string) []byte {
	switch name {
	case "topic":
		return append(scratch, r.Topic...)
	case "partition":
		return strconv.AppendInt(scratch, int64(r.Partition), 10)
	case "offset":
		return strconv.AppendInt(scratch, r.Offset, 10)
	case "timestamp":
		return strconv.AppendInt(scratch, r.Timestamp.UnixMilli(), 10)
	}
	return r.Key
}

// StoredMillis is the timestamp of r as stored positions and their checksums have it: in milliseconds,
// and wrapped around outside the years 1678 to 2262. Changing that would invalidate the stored ones.
func StoredMillis(r *kgo.Record) int64 {
	return time.Unix(0, r.Timestamp.UnixMilli()*int64(time.Millisecond)).UnixMilli()
}

// Get returns a field of the record that event i was made of. For other events it is the header of that name.
func Get(s *record.Slab, i int, name string) ([]byte, bool) {
	return get(s, i, name, fieldPrefix+name, ownPrefix+name)
}

// Topic is Get for the field that every typed record needs, without joining names.
func Topic(s *record.Slab, i int) []byte {
	topic, _ := get(s, i, "topic", fieldPrefix+"topic", ownPrefix+"topic")
	return topic
}

func get(s *record.Slab, i int, name, asField, asOwn string) ([]byte, bool) {
	if value, ok := s.Header(i, asField); ok {
		return value, true
	}
	if _, ok := s.Header(i, asOwn); ok {
		return nil, false
	}
	return s.Header(i, name)
}

// Headers yields the headers of event i that are no fields, under the names that the record gave them.
func Headers(s *record.Slab, i int) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for name, value := range s.Headers(i) {
			if name, own := strings.CutPrefix(name, ownPrefix); (own || !Collides(name)) && !yield(name, value) {
				return
			}
		}
	}
}

// Origin returns the name by which a user knows an event header. isField is false for what is
// certainly a record's own header, whatever its name.
func Origin(header string) (name string, isField bool) {
	if name, ok := HeaderName(header); ok {
		return name, false
	}
	if name, ok := strings.CutPrefix(header, ownPrefix); ok {
		return name, false
	}
	return strings.TrimPrefix(header, fieldPrefix), true
}

// IsAlias reports whether the value of an event header is the name of the one that holds a record's header.
func IsAlias(header string) bool {
	position, _, ok := splitHeader(header)
	return ok && strings.HasSuffix(position, aliasSuffix)
}
