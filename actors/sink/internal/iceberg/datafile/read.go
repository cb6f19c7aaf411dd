package datafile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

var (
	// ErrUnsupported marks a file or a schema that may be valid, but that this package cannot read or write.
	ErrUnsupported = parquet.ErrUnsupported
	// ErrDamaged marks a file that is not valid.
	ErrDamaged = parquet.ErrDamaged
)

// Read visits the rows of any engine's Parquet file as Avro datums of as, whose columns it matches by field id.
// A row is valid until visit returns. wanted may be nil; row groups without a wanted row are not read.
func Read(ctx context.Context, files storage.Files, f iceberg.DataFile, as *parquet.Schema,
	wanted func(position int64) bool, visit func(position int64, row []byte) error,
) (err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read %s: %w", f.FilePath(), err)
		}
	}()
	if err := checkFormat(f); err != nil {
		return err
	}
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	reader, err := parquet.NewReader(file, f.FileSizeBytes(), as)
	if err != nil {
		return err
	}
	if reader.Rows() != f.Count() {
		return fmt.Errorf("%w: it has %d rows, and its manifest says %d", ErrDamaged, reader.Rows(), f.Count())
	}
	return reader.Read(ctx, wanted, visit)
}

func checkFormat(f iceberg.DataFile) error {
	if !strings.EqualFold(string(f.FileFormat()), string(iceberg.ParquetFile)) {
		return fmt.Errorf("the format %s is %w", f.FileFormat(), ErrUnsupported)
	}
	return nil
}

// StoredIDs returns the field ids of the columns of scalars that a file has.
func StoredIDs(ctx context.Context, files storage.Files, f iceberg.DataFile) (ids []int, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("read %s: %w", f.FilePath(), err)
		}
	}()
	if err := checkFormat(f); err != nil {
		return nil, err
	}
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	return parquet.StoredIDs(file, f.FileSizeBytes())
}

// CheckExists reads the last byte of a file.
func CheckExists(ctx context.Context, files storage.Files, f iceberg.DataFile) error {
	file, err := files.Open(ctx, f.FilePath(), f.FileSizeBytes())
	if err != nil {
		return err
	}
	_, err = io.ReadFull(io.NewSectionReader(file, f.FileSizeBytes()-1, 1), make([]byte, 1))
	return errors.Join(err, file.Close())
}
