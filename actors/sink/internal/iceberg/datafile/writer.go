// Package datafile writes and reads the data files and position delete files of Iceberg tables.
package datafile

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/storage"
	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
	"github.com/sluicehq/sluice/internal/schema/datum"
)

const (
	rowGroupBytes      = 16 << 20
	scratchBufferBytes = 64 << 10
)

// Scratch is a local temporary file, which Close removes. It is read only after its last Write.
type Scratch interface {
	io.Writer
	io.ReaderAt
	io.Closer
}

// Target is where files go.
type Target struct {
	Files   storage.Files
	Namer   Namer
	Scratch func() (Scratch, error)
}

// Writer writes one data file, and holds one row group in memory. The table's storage sees
// nothing before Finish. It is not safe for concurrent use.
type Writer struct {
	files     storage.Files
	location  string
	spec      *iceberg.PartitionSpec
	partition map[int]any

	scratch Scratch // nil after Finish and Abort
	buffer  *bufio.Writer
	parquet *parquet.Writer
}

// NewWriter begins a file of one partition, whose values are given by partition field id.
func NewWriter(to Target, schema *parquet.Schema, spec *iceberg.PartitionSpec, partition map[int]any) (*Writer, error) {
	return newWriter(to, ".parquet", schema, spec, partition)
}

func newWriter(to Target, suffix string, schema *parquet.Schema, spec *iceberg.PartitionSpec, partition map[int]any) (*Writer, error) {
	scratch, err := to.Scratch()
	if err != nil {
		return nil, fmt.Errorf("create a temporary file: %w", err)
	}
	buffer := bufio.NewWriterSize(scratch, scratchBufferBytes)
	return &Writer{
		files: to.Files, location: to.Namer.Data(suffix), spec: spec, partition: partition,
		scratch: scratch, buffer: buffer, parquet: parquet.NewWriter(buffer, schema, parquet.Zstd, rowGroupBytes),
	}, nil
}

// Write adds Avro datums of the schema, one after the other. After an error only Abort is left.
func (w *Writer) Write(rows []byte) error {
	if err := w.parquet.WriteRows(rows); err != nil {
		return fmt.Errorf("write a temporary Parquet file: %w", err)
	}
	return nil
}

// Rows is the number of rows so far, and so the position of the next.
func (w *Writer) Rows() int64 { return w.parquet.Rows() }

// Size is the number of bytes so far, without the open row group.
func (w *Writer) Size() int64 { return w.parquet.Size() }

// Finish uploads the file, and ends the Writer even if it fails. A failure may leave an orphan.
func (w *Writer) Finish(ctx context.Context) (iceberg.DataFile, error) {
	file, err := w.upload(ctx, iceberg.EntryContentData)
	if err != nil {
		return nil, err
	}
	addMetrics(file, w.parquet.Summaries())
	return file.Build(), nil
}

func (w *Writer) upload(ctx context.Context, content iceberg.ManifestEntryContent) (*iceberg.DataFileBuilder, error) {
	defer w.Abort()
	err := w.parquet.Close()
	if err == nil {
		err = w.buffer.Flush()
	}
	if err != nil {
		return nil, fmt.Errorf("write a temporary Parquet file: %w", err)
	}
	file, err := iceberg.NewDataFileBuilder(*w.spec, content, w.location, iceberg.ParquetFile,
		wholePartition(w.spec, w.partition), nil, nil, w.Rows(), w.Size())
	if err == nil {
		err = w.files.Create(ctx, w.location, io.NewSectionReader(w.scratch, 0, w.Size()))
	}
	if err != nil {
		return nil, fmt.Errorf("write a data file: %w", err)
	}
	return file.SplitOffsets(w.parquet.RowGroupOffsets()), nil
}

// Abort removes the temporary file. After Finish it does nothing.
func (w *Writer) Abort() {
	if w.scratch != nil {
		_ = w.scratch.Close() // its content is no longer needed
		w.scratch = nil
	}
}

// Namer names the files of one writer in one table. A name says who made the file and when,
// so that a writer can find its own orphans in a listing.
type Namer struct {
	Location string // the table's, without a slash at its end
	Prefix   string
}

// Data returns a new location for a data or delete file.
func (n Namer) Data(suffix string) string { return n.Location + "/data/" + n.name(suffix) }

// Metadata returns a new location for a manifest or a manifest list.
func (n Namer) Metadata(suffix string) string { return n.Location + "/metadata/" + n.name(suffix) }

func (n Namer) name(suffix string) string {
	return fmt.Sprintf("%s%d-%016x%s", n.Prefix, time.Now().UnixMilli(), rand.Uint64(), suffix)
}

// Time says whether a name or location is this writer's, and when it was made.
func (n Namer) Time(name string) (created time.Time, own bool) {
	rest, prefixed := strings.CutPrefix(path.Base(name), n.Prefix)
	digits, _, separated := strings.Cut(rest, "-")
	ms, err := strconv.ParseUint(digits, 10, 63)
	if n.Prefix == "" || !prefixed || !separated || err != nil {
		return time.Time{}, false
	}
	return time.UnixMilli(int64(ms)), true
}

// PartitionKey is equal for the files of one spec and partition, whether they were just written
// or come from a manifest, and also across a promotion of the source column.
func PartitionKey(f iceberg.DataFile) string {
	if listed, ok := f.(Keyed); ok {
		return listed.PartitionKey()
	}
	key := strconv.AppendInt(nil, int64(f.SpecID()), 10)
	partition := f.Partition()
	for _, id := range slices.Sorted(maps.Keys(partition)) {
		if partition[id] != nil {
			key = appendValue(fmt.Appendf(key, "/%d=", id), plain(partition[id]))
		}
	}
	return string(key)
}

func appendValue(dst []byte, value any) []byte {
	if d, ok := value.(iceberg.Decimal); ok {
		return d.Val.BigInt().Append(dst, 10)
	}
	switch v := reflect.ValueOf(value); {
	case v.CanInt():
		return strconv.AppendInt(dst, v.Int(), 10)
	case v.CanFloat():
		return strconv.AppendFloat(dst, v.Float(), 'g', -1, 64)
	case v.Kind() == reflect.Bool:
		return strconv.AppendBool(dst, v.Bool())
	case v.Kind() == reflect.Array: // a UUID or a fixed
		for _, b := range v.Seq2() {
			dst = fmt.Appendf(dst, "%02x", b.Uint())
		}
		return dst
	}
	return fmt.Appendf(dst, "%x", value)
}

// plain unwraps a literal, which the manifest writer does not take for most types.
func plain(value any) any {
	if literal, ok := value.(iceberg.Literal); ok {
		return literal.Any()
	}
	return value
}

// wholePartition has a value or nil for each field of the spec.
func wholePartition(spec *iceberg.PartitionSpec, partition map[int]any) map[int]any {
	whole := make(map[int]any, spec.NumFields())
	for _, field := range spec.Fields() {
		whole[field.FieldID] = plain(partition[field.FieldID])
	}
	return whole
}

// Limits that keep manifests small. They are the defaults of Iceberg's Java library.
const (
	maxMeasuredColumns = 100 // beside those whose name begins with _
	maxBoundLength     = 16  // characters of a string, or bytes
)

// addMetrics adds what lets a query skip the file. A missing bound is always safe, and a wrong one loses rows.
func addMetrics(file *iceberg.DataFileBuilder, columns []parquet.Summary) {
	values, nulls, nans := map[int]int64{}, map[int]int64{}, map[int]int64{}
	lowers, uppers := map[int][]byte{}, map[int][]byte{}
	for i, c := range columns {
		if i >= maxMeasuredColumns && !strings.HasPrefix(c.Field, "_") {
			continue
		}
		values[c.FieldID] = c.Values
		nulls[c.FieldID] = c.Nulls
		if c.Kind == datum.Float || c.Kind == datum.Double {
			nans[c.FieldID] = c.NaNs
		}
		lower, upper := bounds(c)
		if lower != nil {
			lowers[c.FieldID] = lower
		}
		if upper != nil {
			uppers[c.FieldID] = upper
		}
	}
	file.ValueCounts(values).NullValueCounts(nulls).NaNValueCounts(nans).LowerBoundValues(lowers).UpperBoundValues(uppers)
}

// bounds are in Iceberg's single-value serialization. Either is nil if there is none.
func bounds(c parquet.Summary) (lower, upper []byte) {
	switch {
	case c.Min == nil:
		return nil, nil
	case c.NaNs > 0: // A bound cannot be NaN, yet in Spark and DuckDB NaN matches "x > 1".
		return nil, nil
	case c.Decimal:
		return c.Min, c.Max
	case c.Kind == datum.Float || c.Kind == datum.Double:
		return signZero(c.Min, 0x80), signZero(c.Max, 0)
	case c.Kind == datum.String:
		lower, _ = truncateString(c.Min)
		return lower, upperString(c.Max)
	case c.Kind == datum.Bytes:
		return c.Min[:min(len(c.Min), maxBoundLength)], upperBytes(c.Max)
	case c.Kind == datum.Fixed && len(c.Min) >= maxBoundLength:
		// A fixed cannot be truncated, and one of 16 bytes may be a UUID, which Java orders as signed.
		return nil, nil
	}
	return c.Min, c.Max
}

// signZero gives a little-endian float that is zero a sign, since Iceberg orders -0 before +0.
func signZero(v []byte, sign byte) []byte {
	last := len(v) - 1
	if v[last]&0x7f != 0 || len(bytes.Trim(v[:last], "\x00")) > 0 {
		return v
	}
	return append(make([]byte, last, last+1), sign)
}

// truncateString returns the first characters of s, or nil if they are not UTF-8.
func truncateString(s []byte) (prefix []byte, whole bool) {
	end := 0
	for range maxBoundLength {
		_, size := utf8.DecodeRune(s[end:])
		end += size
	}
	if !utf8.Valid(s[:end]) {
		return nil, false
	}
	return s[:end], end == len(s)
}

// upperString returns a short string that is not below s, nor below any that s was truncated from.
func upperString(s []byte) []byte {
	const firstSurrogate, afterSurrogates = 0xd800, 0xe000
	prefix, whole := truncateString(s)
	if whole {
		return prefix
	}
	for len(prefix) > 0 {
		last, size := utf8.DecodeLastRune(prefix)
		prefix = prefix[:len(prefix)-size]
		next := last + 1
		if next == firstSurrogate {
			next = afterSurrogates
		}
		if next <= utf8.MaxRune {
			return utf8.AppendRune(slices.Clone(prefix), next)
		}
	}
	return nil
}

// upperBytes is upperString for bytes.
func upperBytes(v []byte) []byte {
	if len(v) <= maxBoundLength {
		return v
	}
	for i, b := range slices.Backward(v[:maxBoundLength]) {
		if b != 0xff {
			return append(slices.Clone(v[:i]), b+1)
		}
	}
	return nil
}

// Keyed is a data file that has its PartitionKey at hand, in place of the partition's values.
type Keyed interface{ PartitionKey() string }
