package parquet

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/parquet-go/parquet-go/format"

	"github.com/sluicehq/sluice/internal/schema/datum"
)

var (
	// ErrUnsupported marks a file or a column that may be valid, but that this package cannot read.
	ErrUnsupported = errors.New("not supported")
	// ErrDamaged marks a file that is not valid Parquet.
	ErrDamaged = errors.New("the file is damaged")
)

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%s is %w", fmt.Sprintf(format, args...), ErrUnsupported)
}

// Reader reads the file of any writer as Avro datums, matching columns by field id. It holds
// a page and a dictionary for each column that it reads, and up to readBytes of the file.
type Reader struct {
	source  source
	footer  *format.FileMetaData
	stored  *stored
	root    *step
	cursors []*cursor
	row     []byte
}

// NewReader reads the footer. A nullable column of as that the file lacks will be null.
func NewReader(file io.ReaderAt, size int64, as *Schema) (*Reader, error) {
	r, err := openReader(file, size)
	if err == nil {
		err = r.readAs(as, false)
	}
	if err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Reader) readAs(schema *Schema, byName bool) (err error) {
	r.root, err = plan(schema.root, r.stored, byName)
	r.cursors = r.root.cursors
	return err
}

// openReader reads the footer. readAs must follow before rows are read.
func openReader(file io.ReaderAt, size int64) (*Reader, error) {
	r := &Reader{source: source{file: file, size: size}}
	var err error
	if r.footer, err = r.source.readFooter(); err != nil {
		return nil, err
	}
	stored, columns, err := storedSchema(r.footer.Schema)
	if err != nil {
		return nil, err
	}
	var rows int64
	for _, group := range r.footer.RowGroups {
		if len(group.Columns) != columns || group.NumRows < 0 || group.NumRows > r.footer.NumRows-rows {
			return nil, damaged("a row group has %d columns and %d rows", len(group.Columns), group.NumRows)
		}
		rows += group.NumRows
	}
	if rows != r.footer.NumRows {
		return nil, damaged("its row groups have %d of %d rows", rows, r.footer.NumRows)
	}
	r.stored = stored
	return r, nil
}

// Rows is the number of rows in the file.
func (r *Reader) Rows() int64 { return r.footer.NumRows }

// Read visits rows in order; a row is valid until visit returns. wanted may be nil, and may be asked
// more than once about a position. A row group without a wanted row is not read.
func (r *Reader) Read(ctx context.Context, wanted func(position int64) bool, visit func(position int64, row []byte) error) error {
	if wanted == nil {
		wanted = func(int64) bool { return true }
	}
	var first int64
	for i := range r.footer.RowGroups {
		group := &r.footer.RowGroups[i]
		if err := r.readGroup(ctx, group, first, wanted, visit); err != nil {
			return err
		}
		first += group.NumRows
	}
	return nil
}

func (r *Reader) readGroup(ctx context.Context, group *format.RowGroup, first int64, wanted func(int64) bool, visit func(int64, []byte) error) error {
	const rowsPerCheck = 1024
	opened := false
	next, end := first, first+group.NumRows // next is where the cursors stand
	for position := first; position < end; position++ {
		if position%rowsPerCheck == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		if !wanted(position) {
			continue
		}
		if !opened {
			if err := r.source.open(group, r.cursors); err != nil {
				return err
			}
			opened = true
		}
		if err := r.readRow(position - next); err != nil {
			return fmt.Errorf("row %d: %w", position, err)
		}
		if err := visit(position, r.row); err != nil {
			return err
		}
		next = position + 1
	}
	if opened && next == end {
		return r.checkEnd()
	}
	return nil
}

func (r *Reader) readRow(skip int64) error {
	if skip > 0 {
		for _, c := range r.cursors {
			if err := c.skipRows(skip); err != nil {
				return err
			}
		}
	}
	r.row = r.row[:0]
	return r.value(r.root)
}

func (r *Reader) checkEnd() error {
	for _, c := range r.cursors {
		if c.left > 0 {
			return damaged("column %s has more rows than its row group", c.stored.Name)
		}
	}
	return nil
}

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
	if s.levelsOnly != nil {
		return s.levelsOnly.skipValue(s.stored.rep)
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
