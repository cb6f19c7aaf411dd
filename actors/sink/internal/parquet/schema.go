// Package parquet writes Parquet files from rows in Avro's binary encoding, and reads them
// back. An Avro schema describes both.
//
// It writes the subset that every reader knows: version 1 data pages, plain and
// dictionary encoding, three-level lists and maps, and statistics for each column chunk.
package parquet

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/twmb/avro"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Limits of a schema.
const (
	maxColumns   = 2048
	maxDepth     = 32
	MaxPrecision = 38
)

// Schema is an Avro record schema with its mapping to Parquet columns. It is immutable.
type Schema struct {
	root   *node
	leaves []*node // one for each column
}

// node is one use of a type in a schema.
type node struct {
	kind datum.Kind
	path []string // in the Parquet schema
	id   int      // the field id, or 0

	// A union has one branch with a value and, if it is nullable, one with null.
	union, nullable bool
	valueBranch     int64

	size     int // of a fixed
	decimal  *decimal
	clock    *datum.Clock
	storedAs timeForm
	symbols  []string
	fields   []field
	key      *node // of a map
	items    *node // of an array or map

	first, end     int   // the columns at and below this node
	maxDef, maxRep uint8 // the levels of a value that is present; of an array or map, of its items
}

type field struct {
	name string
	typ  *node
}

// ParseSchema reads an Avro schema. Its error names the field that Parquet cannot hold.
func ParseSchema(text string) (*Schema, error) {
	s, err := parseUnnumbered(text)
	if err == nil {
		assignIDs(s.root)
	}
	return s, err
}

func parseUnnumbered(text string) (*Schema, error) {
	parsed, err := avro.Parse(text, avro.WithLaxNames(nil)) // JSON Schema allows any name
	if err != nil {
		return nil, fmt.Errorf("not an Avro schema: %w", err)
	}
	root := parsed.Root()
	if root.Type != "record" {
		return nil, errors.New(`the top-level type must be a record: its fields become the columns`)
	}
	s := &Schema{}
	if s.root, err = s.build(root.ExpandReferences(), place{}); err != nil {
		return nil, err
	}
	return s, nil
}

// Has reports whether a top-level column has the name.
func (s *Schema) Has(name string) bool {
	return slices.ContainsFunc(s.root.fields, func(f field) bool { return f.name == name })
}

// place is where a node stands in the Parquet schema.
type place struct {
	path     []string
	def, rep uint8
	depth    int
}

func (p place) below(names ...string) place {
	p.path, p.depth = slices.Concat(p.path, names), p.depth+1
	return p
}

func (s *Schema) build(t *avro.SchemaNode, at place) (*node, error) {
	if at.depth > maxDepth {
		return nil, fmt.Errorf("types are nested more than %d deep", maxDepth)
	}
	n := &node{path: at.path, first: len(s.leaves)}
	if t.Type == "union" {
		isValue := func(b avro.SchemaNode) bool { return b.Type != "null" }
		i := slices.IndexFunc(t.Branches, isValue)
		if i < 0 || slices.ContainsFunc(t.Branches[i+1:], isValue) {
			return nil, errors.New(`a union must be of "null" and one other type: use a nullable field for each type`)
		}
		n.union, n.nullable, n.valueBranch = true, len(t.Branches) == 2, int64(i)
		t = &t.Branches[i]
	}
	if n.nullable {
		at.def++
	}
	if n.kind.UnmarshalText([]byte(t.Type)) != nil || n.kind == datum.Null || n.kind > datum.Map {
		if t.Type == "null" {
			return nil, errors.New(`a column cannot have the type "null": use a union such as ["null", "string"]`)
		}
		return nil, fmt.Errorf("type %q is recursive, or expands to too many columns", t.Type)
	}
	if n.kind == datum.Array || n.kind == datum.Map {
		at.def++
		at.rep++
	}
	n.maxDef, n.maxRep = at.def, at.rep
	var err error
	switch n.kind {
	case datum.Record:
		err = s.buildFields(n, t, at)
	case datum.Array:
		n.items, err = s.build(t.Items, at.below("list", "element"))
	case datum.Map:
		if n.key, err = s.build(&avro.SchemaNode{Type: "string"}, at.below("key_value", "key")); err == nil {
			n.items, err = s.build(t.Values, at.below("key_value", "value"))
		}
	default:
		err = s.buildLeaf(n, t)
	}
	n.key.setID(t.Props["key-id"])
	n.items.setID(t.Props["element-id"])
	n.items.setID(t.Props["value-id"])
	n.end = len(s.leaves)
	return n, err
}

func (s *Schema) buildFields(n *node, t *avro.SchemaNode, at place) error {
	if len(t.Fields) == 0 {
		return errors.New("a record needs at least one field")
	}
	for i := range t.Fields {
		from := &t.Fields[i]
		typ, err := s.build(&from.Type, at.below(from.Name))
		if err != nil {
			return datum.InField(from.Name, err)
		}
		typ.setID(from.Props["field-id"])
		n.fields = append(n.fields, field{from.Name, typ})
	}
	return nil
}

func (s *Schema) buildLeaf(n *node, t *avro.SchemaNode) error {
	if len(s.leaves) == maxColumns {
		return fmt.Errorf("the schema has more than %d columns", maxColumns)
	}
	s.leaves = append(s.leaves, n)
	n.size, n.symbols = t.Size, t.Symbols
	switch clock := datum.ClockNamed(t.LogicalType); {
	case n.kind == datum.Fixed && (n.size < 1 || n.size > maxRowBytes):
		return fmt.Errorf("the size of a fixed must be between 1 and %d", maxRowBytes)
	case t.LogicalType == "decimal" && (n.kind == datum.Bytes || n.kind == datum.Fixed):
		if t.Precision < 1 || t.Precision > MaxPrecision {
			return fmt.Errorf("the precision of a decimal must be between 1 and %d", MaxPrecision)
		}
		n.decimal = &decimal{t.Precision, t.Scale, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Precision)), nil)}
	case clock != nil && clock.Kind == n.kind:
		n.clock = clock
	}
	return nil // Avro says to ignore other logical types
}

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
