package parquet

import (
	"hash/crc32"
	"math"
	"strings"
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

// assignIDs gives a field id to each node below root that has none of its own. It is a hash
// of the path, so a column has the same id in all files, whichever fields come and go.
func assignIDs(root *node) {
	var unnumbered []*node
	taken := map[int]bool{0: true}
	var visit func(*node)
	visit = func(n *node) {
		if n == nil {
			return
		}
		if taken[n.id] && n != root {
			unnumbered = append(unnumbered, n)
		}
		taken[n.id] = true
		for _, f := range n.fields {
			visit(f.typ)
		}
		visit(n.key)
		visit(n.items)
	}
	visit(root)
	for _, n := range unnumbered {
		n.id = FieldID(n.path, taken)
	}
}

// FieldID returns a free id for a path of a Parquet schema, and marks it as taken.
func FieldID(path []string, taken map[int]bool) int {
	id := int(crc32.ChecksumIEEE([]byte(strings.Join(path, "."))) >> 2) // Iceberg reserves the highest ids
	for taken[id] {
		id++
	}
	taken[id] = true
	return id
}

// setID takes a property of an Avro schema as Iceberg writes it, if that is an id. It works on nil.
func (n *node) setID(property any) {
	if id, ok := property.(int64); ok && n != nil && id > 0 && id <= math.MaxInt32 {
		n.id = int(id)
	}
}
