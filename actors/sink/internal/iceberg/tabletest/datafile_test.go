package tabletest_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/apache/iceberg-go"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/datafile"
	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/tabletest"
)

var types = iceberg.PrimitiveTypes

func write(t *testing.T, table *tabletest.Table, columns []iceberg.NestedField, rows ...string) iceberg.DataFile {
	t.Helper()
	schema, err := datafile.SchemaOf(iceberg.NewSchema(0, columns...))
	if err != nil {
		t.Fatal(err)
	}
	w, err := datafile.NewWriter(table.Target, schema, iceberg.UnpartitionedSpec, nil)
	if err == nil {
		err = w.Write([]byte(strings.Join(rows, "")))
	}
	if err != nil {
		t.Fatal(err)
	}
	f, err := w.Finish(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func required(typ iceberg.Type) []iceberg.NestedField {
	return []iceberg.NestedField{{ID: 1, Name: "v", Type: typ, Required: true}}
}

func long(v int64) string     { return string(binary.AppendVarint(nil, v)) }
func text(v string) string    { return long(int64(len(v))) + v }
func le64(v int64) string     { return string(binary.LittleEndian.AppendUint64(nil, uint64(v))) }
func double(v float64) string { return le64(int64(math.Float64bits(v))) }

func TestBoundsAreInIcebergsSerialization(t *testing.T) {
	const none = "none"
	table, repeat, minusZero := tabletest.New(t, *iceberg.UnpartitionedSpec), strings.Repeat, math.Copysign(0, -1)
	for _, c := range []struct {
		typ          iceberg.Type
		rows         []string
		lower, upper string
	}{
		{types.Bool, []string{"\x01", "\x00"}, "\x00", "\x01"},
		{types.Date, []string{long(1), long(-1)}, "\xff\xff\xff\xff", "\x01\x00\x00\x00"},
		{types.TimestampTz, []string{long(5), long(-7)}, le64(-7), le64(5)},
		{types.Float64, []string{double(0)}, double(minusZero), double(0)},
		{types.Float64, []string{double(minusZero)}, double(minusZero), double(0)},
		{types.Float64, []string{double(2), double(math.Inf(-1))}, double(math.Inf(-1)), double(2)},
		{types.Float64, []string{double(1), double(math.NaN())}, none, none},
		{iceberg.DecimalTypeOf(9, 2), []string{text("\x00\x80"), text("\x80")}, "\x80", "\x00\x80"},
		{iceberg.DecimalTypeOf(18, 2), []string{text("\x00"), text("\xff")}, "\xff", "\x00"},
		{iceberg.DecimalTypeOf(38, 2), []string{text("\xff\x7f"), text("\x7f")}, "\xff\x7f", "\x7f"},
		{types.String, []string{text(""), text(repeat("é", 16))}, "", repeat("é", 16)},
		{types.String, []string{text("m"), text(repeat("z", 300)), text(repeat("a", 300)), text("b")}, repeat("a", 16), repeat("z", 15) + "{"},
		{types.String, []string{text(repeat("\ud7ff", 17))}, repeat("\ud7ff", 16), repeat("\ud7ff", 15) + "\ue000"},
		{types.String, []string{text("a" + repeat("\U0010ffff", 99))}, "a" + repeat("\U0010ffff", 15), "b"},
		{types.String, []string{text(repeat("\U0010ffff", 17))}, repeat("\U0010ffff", 16), none},
		{types.Binary, []string{text("\x01" + repeat("\xff", 300))}, "\x01" + repeat("\xff", 15), "\x02"},
		{types.Binary, []string{text(repeat("\xff", 17))}, repeat("\xff", 16), none},
		{iceberg.FixedTypeOf(2), []string{"\xff\x00", "\x01\x00"}, "\x01\x00", "\xff\x00"},
		{types.UUID, []string{repeat("\x80", 16)}, none, none},
	} {
		bound := func(bounds map[int][]byte) string {
			if b, ok := bounds[1]; ok {
				return string(b)
			}
			return none
		}
		f := write(t, table, required(c.typ), c.rows...)
		if lower, upper := bound(f.LowerBoundValues()), bound(f.UpperBoundValues()); lower != c.lower || upper != c.upper {
			t.Errorf("%v %.40q: bounds %q and %q, want %q and %q", c.typ, c.rows, lower, upper, c.lower, c.upper)
		}
	}
}

func TestEveryStringIsWithinTheBounds(t *testing.T) {
	table := tabletest.New(t, *iceberg.UnpartitionedSpec)
	rapid.Check(t, func(r *rapid.T) {
		values := rapid.SliceOfN(rapid.StringOfN(rapid.RuneFrom([]rune("a\x7f\ud7ff\uffff\U0010ffff")), 0, 120, -1), 1, 5).Draw(r, "values")
		var rows []string
		for _, v := range values {
			rows = append(rows, text(v))
		}
		f := write(t, table, required(types.String), rows...)
		lower, upper := f.LowerBoundValues()[1], f.UpperBoundValues()[1]
		if !utf8.Valid(lower) || !utf8.Valid(upper) || string(lower) > slices.Min(values) || upper != nil && string(upper) < slices.Max(values) {
			r.Fatalf("%q have the bounds %q and %q", values, lower, upper)
		}
	})
}

func TestMetricsCoverAllRowGroupsAndNullStructs(t *testing.T) {
	columns := []iceberg.NestedField{
		{ID: 1, Name: "s", Type: &iceberg.StructType{FieldList: []iceberg.NestedField{{ID: 2, Name: "d", Type: types.Float64, Required: true}}}},
		{ID: 3, Name: "n", Type: types.Int64, Required: true},
		{ID: 4, Name: "l", Type: &iceberg.ListType{ElementID: 5, Element: types.Binary, ElementRequired: true}, Required: true},
	}
	large := long(1) + text(strings.Repeat("x", 16<<20)) + long(0) // its buffer ends a row group
	f := write(t, tabletest.New(t, *iceberg.UnpartitionedSpec), columns,
		"\x00"+long(-9)+long(0), "\x02"+double(math.NaN())+long(1)+large, "\x02"+double(math.NaN())+long(2)+large,
		"\x00"+long(9)+long(0), "\x02"+double(1)+long(3)+long(0))
	if len(f.SplitOffsets()) < 2 || f.SplitOffsets()[0] != 4 {
		t.Fatalf("the split offsets are %v, want several from 4", f.SplitOffsets())
	}
	if f.Count() != 5 || len(f.ValueCounts()) != 2 || f.ValueCounts()[2] != 5 || f.NullValueCounts()[2] != 2 || f.NaNValueCounts()[2] != 2 {
		t.Errorf("%d rows; values %v, nulls %v, NaNs %v", f.Count(), f.ValueCounts(), f.NullValueCounts(), f.NaNValueCounts())
	}
	if string(f.LowerBoundValues()[3]) != le64(-9) || string(f.UpperBoundValues()[3]) != le64(9) {
		t.Errorf("bounds %x and %x, want -9 and 9", f.LowerBoundValues(), f.UpperBoundValues())
	}
}

func TestAWideTableHasMetricsForItsFirstAndItsRecordColumns(t *testing.T) {
	var columns []iceberg.NestedField
	for id := 1; id <= 150; id++ {
		columns = append(columns, iceberg.NestedField{ID: id, Name: "c" + strconv.Itoa(id), Type: types.Int64})
	}
	columns[149].Name = "_offset"
	nulls := write(t, tabletest.New(t, *iceberg.UnpartitionedSpec), columns, strings.Repeat("\x00", 150)).NullValueCounts()
	if len(nulls) != 101 || nulls[100] != 1 || nulls[150] != 1 {
		t.Errorf("null counts: %v", nulls)
	}
}

func TestDeletesAreSortedAndComeBack(t *testing.T) {
	table, prefix := tabletest.New(t, *iceberg.UnpartitionedSpec), strings.Repeat("/long", 100)
	positions := []int64{0, 63, 64, 1023, 1024, 1 << 40}
	deletes := datafile.Deletes{"/empty": nil}
	for _, position := range slices.Backward(slices.Concat(positions, positions)) {
		deletes.Add(prefix+"/b", position)
		deletes.Add(prefix+"/a", 7)
	}
	f, err := datafile.WriteDeletes(t.Context(), table.Target, iceberg.UnpartitionedSpec, nil, deletes)
	if err != nil {
		t.Fatal(err)
	}
	const pathID = 2147483546
	if lower, upper := f.LowerBoundValues()[pathID], f.UpperBoundValues()[pathID]; string(lower) != prefix+"/a" || string(upper) != prefix+"/b" {
		t.Errorf("the bounds of file_path are %q and %q", lower, upper)
	}
	schema, _ := datafile.SchemaOf(iceberg.NewSchema(0,
		iceberg.NestedField{ID: pathID, Name: "a", Type: types.String, Required: true}, iceberg.NestedField{ID: pathID - 1, Name: "b", Type: types.Int64, Required: true}))
	var got bytes.Buffer
	err = datafile.Read(t.Context(), table.Files, f, schema, nil, func(_ int64, row []byte) error {
		got.Write(row)
		return nil
	})
	want := text(prefix+"/a") + long(7)
	for _, position := range positions {
		want += text(prefix+"/b") + long(position)
	}
	if err != nil || got.String() != want {
		t.Errorf("the rows are not sorted by file and position: %v", err)
	}
	back, err := datafile.ReadDeletes(t.Context(), table.Files, []iceberg.DataFile{f, f})
	if err != nil || back.Len() != 7 || !back.Has(prefix+"/b", 1<<40) || back.Has(prefix+"/b", 1) || back.Has("/other", 0) {
		t.Errorf("read back %d deletes, %v", back.Len(), err)
	}
}

func TestAFileThatDiffersFromItsManifestIsRefused(t *testing.T) {
	table := tabletest.New(t, *iceberg.UnpartitionedSpec)
	f := table.Write(nil, 1, 2)
	schema, _ := datafile.SchemaOf(table.Schema())
	for format, want := range map[iceberg.FileFormat]error{iceberg.ParquetFile: datafile.ErrDamaged, iceberg.OrcFile: datafile.ErrUnsupported} {
		other, _ := iceberg.NewDataFileBuilder(*iceberg.UnpartitionedSpec, iceberg.EntryContentData, f.FilePath(), format, nil, nil, nil, 3, f.FileSizeBytes())
		if err := datafile.Read(t.Context(), table.Files, other.Build(), schema, nil, nil); !errors.Is(err, want) {
			t.Errorf("read as %s with 3 rows: %v, want %v", format, err, want)
		}
	}
}

func TestANameSaysWhoMadeTheFileAndWhen(t *testing.T) {
	names, before := datafile.Namer{Location: "s3://b/t", Prefix: "sluice-1-"}, time.Now().Truncate(time.Millisecond)
	if created, own := names.Time(names.Data(".parquet")); !own || created.Before(before) || created.After(time.Now()) {
		t.Errorf("a new name is from %v, own: %t", created, own)
	}
	for _, name := range []string{"sluice-2-5-a.parquet", "sluice-1-x-a", "sluice-1-5", "00000-5-a.parquet", "sluice-1--5-a"} {
		if _, own := names.Time(name); own {
			t.Errorf("%s counts as this writer's", name)
		}
	}
}
