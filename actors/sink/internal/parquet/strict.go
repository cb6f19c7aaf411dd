package parquet

import (
	"time"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// ParseStrictSchema is ParseSchema for files that Spark and Iceberg read right. It takes the same
// rows, and also times of day that are negative or beyond a day.
//
//   - Iceberg matches columns by their ids, and by name only in a file without any. So there
//     are none, unless the schema has its own.
//   - Iceberg takes the bounds of every timestamp for microseconds.
//   - Spark refuses a file with a time of day or with nanoseconds, so those are text.
func ParseStrictSchema(text string) (*Schema, error) {
	s, err := parseUnnumbered(text)
	if err != nil {
		return nil, err
	}
	if s.root.hasIDs() {
		assignIDs(s.root)
	}
	for _, n := range s.leaves {
		switch c := n.clock; {
		case c == nil:
		case c.Family == datum.TimeOfDay, c.Unit == time.Nanosecond:
			n.storedAs = asText
		case c.Unit == time.Millisecond:
			n.storedAs = asMicros
		}
	}
	return s, nil
}

// timeForm is how a column stores a time.
type timeForm uint8

const (
	asWritten timeForm = iota
	asMicros
	asText
)

// hasIDs reports whether n or a node below it has an id. It works on nil.
func (n *node) hasIDs() bool {
	if n == nil {
		return false
	}
	for _, f := range n.fields {
		if f.typ.hasIDs() {
			return true
		}
	}
	return n.id != 0 || n.key.hasIDs() || n.items.hasIDs()
}
