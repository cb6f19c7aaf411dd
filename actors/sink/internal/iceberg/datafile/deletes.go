package datafile

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/bits"
	"slices"
	"sync"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

// The field ids that Iceberg reserves for the columns of a position delete file.
const (
	pathFieldID     = 2147483546
	positionFieldID = 2147483545
)

// maxDeleteBlocks bounds the result of ReadDeletes to about 90 MB, whatever positions a damaged file has.
// That is enough for deletes all over 500 million rows.
const maxDeleteBlocks = 1 << 19

var deleteSchema = sync.OnceValues(func() (*parquet.Schema, error) {
	return SchemaOf(iceberg.NewSchema(0,
		iceberg.NestedField{ID: pathFieldID, Name: "file_path", Type: iceberg.PrimitiveTypes.String, Required: true},
		iceberg.NestedField{ID: positionFieldID, Name: "pos", Type: iceberg.PrimitiveTypes.Int64, Required: true}))
})

// Deletes are deleted rows, by the location of their data file.
type Deletes map[string]*Positions

// Add takes a position that is not negative.
func (d Deletes) Add(file string, position int64) { d.of(file).Add(position) }

// Has reports whether a row is deleted.
func (d Deletes) Has(file string, position int64) bool { return d[file].Has(position) }

// Len is the number of deleted rows.
func (d Deletes) Len() (rows int64) {
	for _, positions := range d {
		rows += positions.Len()
	}
	return rows
}

func (d Deletes) of(file string) *Positions {
	if d[file] == nil {
		d[file] = &Positions{}
	}
	return d[file]
}

// ReadDeletes returns the union of position delete files. One of equality deletes is ErrUnsupported.
func ReadDeletes(ctx context.Context, files storage.Files, deleteFiles []iceberg.DataFile) (Deletes, error) {
	schema, err := deleteSchema()
	if err != nil {
		return nil, err
	}
	d := Deletes{}
	var file string
	var positions *Positions // of file
	blocks := 0
	add := func(_ int64, row []byte) error {
		length, n := binary.Varint(row)
		location, rest := row[n:][:length], row[n:][length:]
		position, _ := binary.Varint(rest)
		if position < 0 {
			return fmt.Errorf("%w: it has the position %d", ErrDamaged, position)
		}
		if positions == nil || file != string(location) {
			file = string(location)
			positions = d.of(file)
		}
		before := len(positions.blocks)
		positions.Add(position)
		blocks += len(positions.blocks) - before
		if blocks > maxDeleteBlocks {
			return fmt.Errorf("a spread of deletes over more than %d rows is %w", maxDeleteBlocks*blockBits, ErrUnsupported)
		}
		return nil
	}
	for _, f := range deleteFiles {
		if f.ContentType() != iceberg.EntryContentPosDeletes {
			return nil, fmt.Errorf("read %s: equality deletes are %w", f.FilePath(), ErrUnsupported)
		}
		if err := Read(ctx, files, f, schema, nil, add); err != nil {
			return nil, err
		}
	}
	return d, nil
}

// WriteDeletes writes a position delete file. d must have a row, and only data files of this spec and partition.
func WriteDeletes(ctx context.Context, to Target, spec *iceberg.PartitionSpec, partition map[int]any, d Deletes) (iceberg.DataFile, error) {
	locations := slices.DeleteFunc(slices.Sorted(maps.Keys(d)), func(location string) bool { return d[location].Len() == 0 })
	if len(locations) == 0 {
		return nil, errors.New("write a delete file: there is no row to delete")
	}
	schema, err := deleteSchema()
	if err != nil {
		return nil, err
	}
	w, err := newWriter(to, "-deletes.parquet", schema, spec, partition)
	if err != nil {
		return nil, err
	}
	defer w.Abort()
	for _, location := range locations {
		row := append(binary.AppendVarint(nil, int64(len(location))), location...)
		prefix := len(row)
		for position := range d[location].All() {
			row = binary.AppendVarint(row[:prefix], position)
			if err := w.Write(row); err != nil {
				return nil, err
			}
		}
	}
	file, err := w.upload(ctx, iceberg.EntryContentPosDeletes)
	if err != nil {
		return nil, err
	}
	// By these bounds readers find the delete files of a data file. Equal bounds also stand in
	// for referenced_data_file, which iceberg-go does not write in format 2.
	return file.ValueCounts(map[int]int64{pathFieldID: w.Rows(), positionFieldID: w.Rows()}).
		NullValueCounts(map[int]int64{pathFieldID: 0, positionFieldID: 0}).
		LowerBoundValues(map[int][]byte{pathFieldID: []byte(locations[0])}).
		UpperBoundValues(map[int][]byte{pathFieldID: []byte(locations[len(locations)-1])}).Build(), nil
}

// blockBits is the number of positions in a block of a Positions.
const blockBits = 1024

// Positions is a set of the rows of a file. It has a bit for each, in blocks that exist only where one is set.
// The zero value is empty, and so is nil.
type Positions struct {
	blocks map[int64]*[blockBits / 64]uint64
	count  int64
}

// Add takes a position that is not negative.
func (p *Positions) Add(position int64) {
	block := p.blocks[position/blockBits]
	if block == nil {
		if p.blocks == nil {
			p.blocks = map[int64]*[blockBits / 64]uint64{}
		}
		block = new([blockBits / 64]uint64)
		p.blocks[position/blockBits] = block
	}
	word, bit := &block[position%blockBits/64], uint64(1)<<(position%64)
	if *word&bit == 0 {
		*word |= bit
		p.count++
	}
}

// Has reports whether the position was added.
func (p *Positions) Has(position int64) bool {
	if p == nil || position < 0 {
		return false
	}
	block := p.blocks[position/blockBits]
	return block != nil && block[position%blockBits/64]>>(position%64)&1 == 1
}

// Len is the number of positions.
func (p *Positions) Len() int64 {
	if p == nil {
		return 0
	}
	return p.count
}

// All yields the positions in ascending order.
func (p *Positions) All() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		if p == nil {
			return
		}
		for _, number := range slices.Sorted(maps.Keys(p.blocks)) {
			for i, word := range p.blocks[number] {
				for ; word != 0; word &= word - 1 {
					if !yield(number*blockBits + int64(i*64+bits.TrailingZeros64(word))) {
						return
					}
				}
			}
		}
	}
}
