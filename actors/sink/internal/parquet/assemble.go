package parquet

import (
	"encoding/binary"
	"slices"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

// value appends a value to the row, and moves the step's cursors past it. It is the inverse of shredder.value.
func (r *Reader) value(s *step) error {
	present := s.stored != nil
	if present && len(s.cursors) > 0 {
		if err := s.cursors[0].load(); err != nil {
			return err
		}
		present = s.cursors[0].def() >= s.stored.def
	}
	switch {
	case !present && !s.want.nullable:
		return unsupported("null in the required column %s", s.stored.Name)
	case !present:
		r.row = append(r.row, byte(1-s.want.valueBranch)<<1)
		return s.skipEntry()
	case s.want.union:
		r.row = append(r.row, byte(s.want.valueBranch)<<1)
	}
	switch s.want.kind {
	case datum.Record:
		return r.record(s)
	case datum.Array, datum.Map:
		return r.items(s)
	}
	var err error
	r.row, err = s.convert(r.row, s.cursors[0].take())
	return err
}

// skipEntry passes a null or an empty collection, which has one entry in each column below it.
func (s *step) skipEntry() error {
	for _, c := range s.cursors {
		if err := c.load(); err != nil {
			return err
		}
		c.skip()
	}
	return nil
}

func (r *Reader) record(s *step) error {
	if err := r.children(s); err != nil {
		return err
	}
	if s.witness != nil {
		return s.witness.skipValue(s.stored.rep)
	}
	return nil
}

func (r *Reader) children(s *step) error {
	for _, child := range s.children {
		if err := r.value(child); err != nil {
			return err
		}
	}
	return nil
}

// items writes one block, whose count is known only at its end.
func (r *Reader) items(s *step) error {
	first := s.cursors[0]
	if first.def() == s.stored.def {
		r.row = append(r.row, 0)
		return s.skipEntry()
	}
	start := len(r.row)
	var count int64
	for more := true; more; count++ {
		err := r.children(s)
		if err == nil && len(r.row) > maxRowBytes {
			err = unsupported("a row above %d MiB", maxRowBytes>>20)
		}
		if err == nil {
			more, err = first.continues(s.stored.rep)
		}
		if err != nil {
			return err
		}
	}
	var encoded [binary.MaxVarintLen64]byte
	r.row = append(slices.Insert(r.row, start, binary.AppendVarint(encoded[:0], count)...), 0)
	return nil
}
