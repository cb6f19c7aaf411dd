// Package parquet writes Parquet files from rows in Avro's binary encoding, and turns
// JSON into such rows. An Avro schema describes all three.
//
// It writes the subset that every reader knows: version 1 data pages, plain and
// dictionary encoding, three-level lists and maps, and statistics for each column chunk.
package parquet

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

// Limits of a schema.
const (
	maxColumns   = 2000
	maxDepth     = 32
	maxPrecision = 38
)

// Schema is an Avro record schema with its mapping to Parquet columns. It is immutable.
type Schema struct {
	root   *node
	leaves []*node // one for each column
}

type kind uint8

const (
	kindBoolean kind = iota
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindString
	kindBytes
	kindFixed
	kindEnum
	kindRecord
	kindArray
	kindMap
)

var kindsByName = map[string]kind{
	"boolean": kindBoolean, "int": kindInt, "long": kindLong, "float": kindFloat, "double": kindDouble, "string": kindString,
	"bytes": kindBytes, "fixed": kindFixed, "enum": kindEnum, "record": kindRecord, "array": kindArray, "map": kindMap,
}

// node is one use of a type in a schema.
type node struct {
	kind kind
	path []string // in the Parquet schema
	id   int      // the field id; 0 for the root

	// A union has one branch with a value and, if it is nullable, one with null.
	union, nullable bool
	valueBranch     int64

	size    int // of a fixed
	decimal *decimal
	clock   *clock
	json    bool // a string that holds any JSON value
	symbols []string
	fields  []field
	index   map[string]int // of fields by name and alias, or of symbols
	key     *node          // of a map
	items   *node          // of an array or map

	first, end     int   // the columns at and below this node
	maxDef, maxRep uint8 // the levels of a value that is present; of an array or map, of its items
}

type field struct {
	name     string
	typ      *node
	fallback []byte // encoded value for JSON without the field; nil if it is required
}

// ParseSchema reads an Avro schema. Its error names the field that Parquet cannot hold.
func ParseSchema(text string) (*Schema, error) {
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
	assignIDs(s.root)
	return s, nil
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
	var known bool
	if n.kind, known = kindsByName[t.Type]; !known {
		if t.Type == "null" {
			return nil, errors.New(`a column cannot have the type "null": use a union such as ["null", "string"]`)
		}
		return nil, fmt.Errorf("type %q is recursive, or expands to too many columns", t.Type)
	}
	if n.kind == kindArray || n.kind == kindMap {
		at.def++
		at.rep++
	}
	n.maxDef, n.maxRep = at.def, at.rep
	var err error
	switch n.kind {
	case kindRecord:
		err = s.buildFields(n, t, at)
	case kindArray:
		n.items, err = s.build(t.Items, at.below("list", "element"))
	case kindMap:
		if n.key, err = s.build(&avro.SchemaNode{Type: "string"}, at.below("key_value", "key")); err == nil {
			n.items, err = s.build(t.Values, at.below("key_value", "value"))
		}
	default:
		err = s.buildLeaf(n, t)
	}
	n.end = len(s.leaves)
	return n, err
}

func (s *Schema) buildFields(n *node, t *avro.SchemaNode, at place) error {
	if len(t.Fields) == 0 {
		return errors.New("a record needs at least one field")
	}
	n.index = map[string]int{}
	for i := range t.Fields {
		from := &t.Fields[i]
		typ, err := s.build(&from.Type, at.below(from.Name))
		if err != nil {
			return inField(from.Name, err)
		}
		if id, ok := from.Props["field-id"].(int64); ok && id > 0 && id <= math.MaxInt32 {
			typ.id = int(id)
		}
		f := field{name: from.Name, typ: typ}
		if from.HasDefault || typ.nullable {
			if f.fallback, err = appendDefault(nil, typ, from.Default); err != nil {
				return inField(from.Name, err)
			}
		}
		n.fields = append(n.fields, f)
		for _, alias := range from.Aliases {
			if _, taken := n.index[alias]; !taken {
				n.index[alias] = i
			}
		}
		n.index[from.Name] = i
	}
	return nil
}

func (s *Schema) buildLeaf(n *node, t *avro.SchemaNode) error {
	if len(s.leaves) == maxColumns {
		return fmt.Errorf("the schema has more than %d columns", maxColumns)
	}
	s.leaves = append(s.leaves, n)
	n.size, n.symbols = t.Size, t.Symbols
	switch {
	case n.kind == kindString:
		n.json = t.LogicalType == "json"
	case n.kind == kindEnum:
		n.index = map[string]int{}
		for i, symbol := range n.symbols {
			n.index[symbol] = i
		}
	case n.kind == kindFixed && (n.size < 1 || n.size > maxRowBytes):
		return fmt.Errorf("the size of a fixed must be between 1 and %d", maxRowBytes)
	case t.LogicalType == "decimal" && (n.kind == kindBytes || n.kind == kindFixed):
		if t.Precision < 1 || t.Precision > maxPrecision {
			return fmt.Errorf("the precision of a decimal must be between 1 and %d", maxPrecision)
		}
		n.decimal = &decimal{t.Precision, t.Scale, new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(t.Precision)), nil)}
	case clocks[t.LogicalType] != nil && clocks[t.LogicalType].kind == n.kind:
		n.clock = clocks[t.LogicalType]
	}
	return nil // Avro says to ignore other logical types
}

// fieldError says where in a row or schema something is wrong.
type fieldError struct {
	path string
	err  error
}

func (e *fieldError) Error() string {
	return "field " + strings.TrimPrefix(e.path, ".") + ": " + e.err.Error()
}

func inField(name string, err error) error { return within("."+name, err) }
func inItem(i int, err error) error        { return within(fmt.Sprintf("[%d]", i), err) }
func inEntry(key []byte, err error) error  { return within("["+quote(key)+"]", err) }

func within(step string, err error) error {
	if inner, ok := errors.AsType[*fieldError](err); ok {
		return &fieldError{step + inner.path, inner.err}
	}
	return &fieldError{step, err}
}

// quote shows the beginning of a user's text in an error.
func quote(text []byte) string {
	const shown = 40
	if len(text) > shown {
		return fmt.Sprintf("%q...", text[:shown])
	}
	return fmt.Sprintf("%q", text)
}
