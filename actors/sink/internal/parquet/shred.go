package parquet

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
	"slices"
	"unicode/utf8"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// Limits of a row, which bound the memory of a Writer beyond its row group.
const (
	maxRowBytes  = 16 << 20 // in Avro's binary encoding
	maxRowValues = 1 << 20  // over all columns, nulls included
)

var errRowTooLarge = fmt.Errorf("the row has more than %d MiB or %d values", maxRowBytes>>20, maxRowValues)

// Checker finds the rows that a Writer would refuse. It is not safe for concurrent use.
type Checker struct{ shredder shredder }

// Check fails unless row is one datum of the schema, within the limits.
func (c *Checker) Check(schema *Schema, row []byte) error {
	if len(row) > maxRowBytes {
		return errRowTooLarge
	}
	rest, err := c.shredder.row(schema, row)
	if err == nil && len(rest) > 0 {
		return fmt.Errorf("%d bytes follow the Avro datum: it was written with another schema", len(rest))
	}
	return err
}

// shredder splits rows into the values of columns, with the repetition and definition
// levels that record their nesting. Without columns it only checks the rows.
type shredder struct {
	columns []column

	rest    []byte   // of the row
	values  int      // in the row so far
	keys    [][]byte // a stack: the keys of each open map
	scratch [decimalBytes]byte
	text    []byte // of a time
	number  big.Int
}

// row consumes the first row of data and returns what follows.
func (s *shredder) row(schema *Schema, data []byte) ([]byte, error) {
	s.rest, s.values = data, 0
	err := s.value(schema.root, 0, 0)
	data, s.rest = s.rest, nil
	return data, err
}

// value consumes a value of n, whose parent is defined to level def.
func (s *shredder) value(n *node, rep, def uint8) error {
	if n.union {
		switch branch, err := s.long(); {
		case err != nil:
			return err
		case n.nullable && branch == 1-n.valueBranch:
			return s.absent(n, rep, def)
		case branch != n.valueBranch:
			return fmt.Errorf("the union has no branch %d", branch)
		}
	}
	switch n.kind {
	case datum.Record:
		for i := range n.fields {
			if err := s.value(n.fields[i].typ, rep, n.maxDef); err != nil {
				return datum.InField(n.fields[i].name, err)
			}
		}
		return nil
	case datum.Array, datum.Map:
		return s.items(n, rep)
	}
	plain, err := s.leaf(n)
	if err != nil {
		return err
	}
	if s.columns != nil {
		s.columns[n.first].add(rep, plain)
	}
	return s.count(1)
}

// absent notes a null or an empty collection in all columns of n.
func (s *shredder) absent(n *node, rep, def uint8) error {
	if s.columns != nil {
		for i := n.first; i < n.end; i++ {
			s.columns[i].addNull(rep, def)
		}
	}
	return s.count(n.end - n.first)
}

func (s *shredder) count(values int) error {
	if s.values += values; s.values > maxRowValues {
		return errRowTooLarge
	}
	return nil
}

func (s *shredder) items(n *node, rep uint8) error {
	base := len(s.keys)
	defer func() {
		clear(s.keys[base:])
		s.keys = s.keys[:base]
	}()
	for i := 0; ; {
		count, err := s.blockCount()
		switch {
		case err != nil:
			return err
		case count == 0 && i == 0:
			return s.absent(n, rep, n.maxDef-1)
		case count == 0:
			return checkUnique(s.keys[base:])
		}
		for range count {
			if err := s.item(n, i, rep); err != nil {
				return err
			}
			i, rep = i+1, n.maxRep
		}
	}
}

func (s *shredder) item(n *node, i int, rep uint8) error {
	if n.kind == datum.Array {
		if err := s.value(n.items, rep, n.maxDef); err != nil {
			return datum.InItem(i, err)
		}
		return nil
	}
	key, err := s.leaf(n.key)
	if err != nil {
		return err
	}
	if s.values++; s.columns != nil {
		s.columns[n.key.first].add(rep, key)
	} else {
		s.keys = append(s.keys, key)
	}
	if err := s.value(n.items, rep, n.maxDef); err != nil {
		return datum.InEntry(key, err)
	}
	return nil
}

// checkUnique matters because DuckDB fails the whole query on one repeated key.
func checkUnique(keys [][]byte) error {
	slices.SortFunc(keys, bytes.Compare)
	for i := 1; i < len(keys); i++ {
		if bytes.Equal(keys[i-1], keys[i]) {
			return fmt.Errorf("the map has the key %s twice", datum.Quote(keys[i]))
		}
	}
	return nil
}

// blockCount reads how many items follow. A negative count comes with a size.
func (s *shredder) blockCount() (int64, error) {
	count, err := s.long()
	if err == nil && count < 0 {
		count = -count
		_, err = s.long()
	}
	if err == nil && (count < 0 || count > int64(len(s.rest))) { // every item has a byte
		err = datum.ErrMalformed
	}
	return count, err
}

// leaf consumes a value and returns it as its column stores it, valid until the next call.
func (s *shredder) leaf(n *node) ([]byte, error) {
	switch n.kind {
	case datum.Boolean:
		v, err := s.take(1)
		if err == nil && v[0] > 1 {
			err = datum.ErrMalformed
		}
		return v, err
	case datum.Float:
		return s.take(4)
	case datum.Double:
		return s.take(8)
	case datum.Fixed:
		return s.bytes(n, int64(n.size))
	}
	v, err := s.long()
	switch {
	case err != nil:
		return nil, err
	case n.kind == datum.String || n.kind == datum.Bytes:
		return s.bytes(n, v)
	case n.kind == datum.Enum:
		if v < 0 || v >= int64(len(n.symbols)) {
			return nil, fmt.Errorf("the enum has no symbol %d", v)
		}
		return append(s.scratch[:0], n.symbols[v]...), nil
	case n.kind == datum.Int && (v < math.MinInt32 || v > math.MaxInt32):
		return nil, fmt.Errorf("want a 32-bit integer, got %d", v)
	case n.clock != nil && n.storedAs != asText:
		v, err = storedTime(n.clock, v)
	}
	switch {
	case n.storedAs == asText:
		s.text = n.clock.AppendText(s.text[:0], v)
		return s.text, nil
	case n.storedAs == asMicros && n.clock.Infinite(v) == 0:
		v *= 1000 // storedTime has left room
	}
	binary.LittleEndian.PutUint64(s.scratch[:], uint64(v))
	if n.kind == datum.Int {
		return s.scratch[:4], err
	}
	return s.scratch[:8], err
}

// storedTime refuses a count on which a reader would fail the whole query, and gives "infinity" one spelling.
func storedTime(c *datum.Clock, count int64) (int64, error) {
	switch sign := c.Infinite(count); {
	case sign != 0:
		return sign * c.Infinity(), nil
	case c.IsReadable(count):
		return count, nil
	case c.Family == datum.TimeOfDay:
		return 0, errors.New("a time of day must be between 00:00:00 and 24:00:00")
	}
	return 0, fmt.Errorf("%d is more than 290,000 years from now: check its unit", count)
}

func (s *shredder) bytes(n *node, size int64) ([]byte, error) {
	v, err := s.take(size)
	switch {
	case err != nil:
		return nil, err
	case n.kind == datum.String && s.columns == nil && !utf8.Valid(v):
		return nil, datum.ErrNotUTF8
	case n.decimal == nil:
		return v, nil
	}
	s.scratch, err = n.decimal.widen(v, &s.number)
	v = s.scratch[decimalBytes-n.decimal.width():]
	if len(v) <= 8 { // integers are little-endian
		slices.Reverse(v)
	}
	return v, err
}

func (s *shredder) long() (int64, error) {
	v, size := binary.Varint(s.rest)
	if size <= 0 {
		return 0, datum.ErrMalformed
	}
	s.rest = s.rest[size:]
	return v, nil
}

func (s *shredder) take(size int64) ([]byte, error) {
	if size < 0 || size > int64(len(s.rest)) {
		return nil, datum.ErrMalformed
	}
	v := s.rest[:size]
	s.rest = s.rest[size:]
	return v, nil
}
