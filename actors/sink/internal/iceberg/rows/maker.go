package rows

import (
	"errors"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/persistence/record"
)

var reservedNames, changeNames []string

func headerColumnName(header string) string { return "_" + header }

// Detect returns the format of a topic whose first usable record is this one.
func Detect(Options, *record.Slab, int) (Format, error) { return Format{}, errors.ErrUnsupported }

// Maker makes the rows of one table. It is not safe for concurrent use.
type Maker struct{}

// NewMaker returns a Maker that needs Use before its first Row.
func NewMaker(Options, Format, bool) *Maker { return &Maker{} }

// Initial returns what a new table is created with.
func (m *Maker) Initial([]record.View, *record.Slab, int) (*iceberg.Schema, iceberg.PartitionSpec, error) {
	return nil, iceberg.PartitionSpec{}, errors.ErrUnsupported
}

// Use continues from the table as the catalog has it.
func (m *Maker) Use(*iceberg.Schema, int, *iceberg.PartitionSpec, string) error {
	return errors.ErrUnsupported
}

// Row appends the row of a record.
func (m *Maker) Row([]byte, []record.View, *record.Slab, int) (Row, error) {
	return Row{}, errors.ErrUnsupported
}

// Close returns the Maker's memory.
func (m *Maker) Close() {}

// PartitionValues returns the values of a Row.Partition by the ids of their partition fields.
func (l *Layout) PartitionValues([]byte) map[int]any { return nil }

// Fill appends row with its placeholders replaced by the values of old.
func (l *Layout) Fill(dst, row []byte, _ *Layout, _ []byte) (filled []byte, unchanged bool) {
	return append(dst, row...), true
}
