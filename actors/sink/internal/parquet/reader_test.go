package parquet_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"pgregory.net/rapid"

	"github.com/sluicehq/sluice/actors/sink/internal/parquet"
)

func write(t testing.TB, schema *parquet.Schema, rowGroupBytes int64, rows ...[]byte) []byte {
	t.Helper()
	var out bytes.Buffer
	w := parquet.NewWriter(&out, schema, parquet.Zstd, rowGroupBytes)
	if err := errors.Join(w.WriteRows(slices.Concat(rows...)), w.Close()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func rowsOf(t testing.TB, schemaText string, bodies ...string) (rows [][]byte) {
	t.Helper()
	encoder := newEncoder(t, schemaText)
	for _, body := range bodies {
		row, err := encoder.AppendJSON(nil, []byte(body))
		if err != nil {
			t.Fatalf("encode %s with schema %s: %v", body, schemaText, err)
		}
		rows = append(rows, row)
	}
	return rows
}

func read(t testing.TB, file []byte, as *parquet.Schema, wanted func(int64) bool) (rows [][]byte, _ error) {
	r, err := parquet.NewReader(bytes.NewReader(file), int64(len(file)), as)
	if err != nil {
		return nil, err
	}
	err = r.Read(t.Context(), wanted, func(_ int64, row []byte) error {
		rows = append(rows, slices.Clone(row))
		return nil
	})
	return rows, err
}

// decoded is the same for all encodings of a value.
func decoded(t testing.TB, schemaText string, rows [][]byte) (values []string) {
	t.Helper()
	schema := avro.MustParse(schemaText)
	for _, row := range rows {
		var value any
		if rest, err := schema.Decode(row, &value); err != nil || len(rest) > 0 {
			t.Fatalf("%x is not one datum of %s: %v", row, schemaText, err)
		}
		values = append(values, fmt.Sprint(value))
	}
	return values
}

func TestWantedRowsOfAnyNestingAreReadBack(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		s := drawShape(r, 3)
		text := oneField(s.schema("N"))
		schema, reference := mustParse(t, text), avro.MustParse(text)
		wanted := rapid.SliceOfN(rapid.Bool(), 1, 30).Draw(r, "wanted")
		var all, want [][]byte
		for i := range wanted {
			row, err := reference.Encode(map[string]any{"v": s.draw(r, columns{}, "v", 0, 0, 0)})
			if err != nil {
				r.Fatal(err)
			}
			all = append(all, row)
			if wanted[i] {
				want = append(want, row)
			}
		}
		file := write(t, schema, rapid.SampledFrom([]int64{100, 1 << 20}).Draw(r, "row group"), all...)
		got, err := read(t, file, schema, func(position int64) bool { return wanted[position] })
		if err != nil || !slices.Equal(decoded(t, text, got), decoded(t, text, want)) {
			r.Fatalf("schema %s: read %x, %v; want %x", text, got, err, want)
		}
	})
}

func numbered(id int, typ string) string {
	return fmt.Sprintf(`{"name":"f%d","field-id":%d,"type":%s}`, id, id, typ)
}

func optional(typ string) string { return `["null",` + typ + `]` }
func listOf(typ string) string   { return `{"type":"array","element-id":9,"items":` + typ + `}` }
func inner(fields ...string) string {
	return `{"type":"record","name":"I","fields":[` + strings.Join(fields, ",") + `]}`
}

func TestAColumnIsReadAsItsNewType(t *testing.T) {
	long, millis, micros := optional(`"long"`), logical("long", "timestamp-millis"), logical("long", "timestamp-micros")
	for _, c := range []struct{ from, to, values, want string }{
		{`"int"`, long, `-1|7`, `-1|7`},
		{long, `"long"`, `1`, `1`},
		{`"float"`, `"double"`, `1.5`, `1.5`},
		{decimalOf(5, 2), decimalOf(30, 2), `"-1.28"|"0.00"|"999.99"`, `"-1.28"|"0.00"|"999.99"`},
		{decimalOf(18, 0), decimalOf(19, 0), `"-999999999999999999"`, `"-999999999999999999"`},
		{decimalOf(30, 0), decimalOf(38, 0), `"-129"|"128"`, `"-129"|"128"`},
		{millis, micros, `"1960-01-01T00:00:00.123Z"`, `"1960-01-01T00:00:00.123Z"`},
		{logical("long", "timestamp-nanos"), micros, `"1960-01-01T00:00:00.123456789Z"`, `"1960-01-01T00:00:00.123456Z"`},
		// A record keeps its own nullness when all its fields are new.
		{optional(inner(numbered(2, listOf(long)))), optional(inner(numbered(3, long))), `{"f2":[1,2]}|null|{"f2":[]}`, `{"f3":null}|null|{"f3":null}`},
		{listOf(optional(inner(numbered(2, long)))), listOf(optional(inner(numbered(3, long)))), `[{"f2":1},null]|[]`, `[{"f3":null},null]|[]`},
		{inner(numbered(2, long), numbered(3, long)), inner(numbered(4, long), numbered(3, long)), `{"f2":2,"f3":3}`, `{"f4":null,"f3":3}`},
	} {
		rows := func(typ, values string) (string, [][]byte) {
			text := recordOf(numbered(1, typ))
			return text, rowsOf(t, text, strings.Split(`{"f1":`+strings.ReplaceAll(values, "|", `}|{"f1":`)+`}`, "|")...)
		}
		from, stored := rows(c.from, c.values)
		to, want := rows(c.to, c.want)
		got, err := read(t, write(t, mustParse(t, from), 1<<20, stored...), mustParse(t, to), nil)
		if err != nil || !slices.Equal(decoded(t, to, got), decoded(t, to, want)) {
			t.Errorf("%s of %s read as %s: %x, %v; want %x", c.values, c.from, c.to, got, err, want)
		}
	}
}

func TestWhatCannotBeConvertedIsNeverNull(t *testing.T) {
	for _, c := range []struct{ from, to, value string }{
		{`"long"`, optional(`"int"`), `1`},
		{`"long"`, optional(`"double"`), `1`},
		{`"long"`, logical("long", "timestamp-micros"), `1`},
		{logical("int", "date"), logical("long", "timestamp-micros"), `"2020-01-01"`},
		{decimalOf(5, 2), decimalOf(9, 4), `"1.00"`},
		{decimalOf(5, 2), `"int"`, `"1.00"`},
		{optional(`"long"`), `"long"`, `null`},
		{listOf(`"long"`), optional(`"long"`), `[1]`},
		{inner(numbered(2, `"long"`)), listOf(`"long"`), `{"f2":1}`},
		{inner(numbered(2, `"long"`)), inner(numbered(3, `"long"`)), `{"f2":1}`},
	} {
		from := recordOf(numbered(1, c.from))
		file := write(t, mustParse(t, from), 1<<20, rowsOf(t, from, `{"f1":`+c.value+`}`)...)
		if got, err := read(t, file, mustParse(t, recordOf(numbered(1, c.to))), nil); !errors.Is(err, parquet.ErrUnsupported) {
			t.Errorf("%s of %s read as %s: %x, %v; want ErrUnsupported", c.value, c.from, c.to, got, err)
		}
	}
	withoutIDs, _ := parquet.ParseStrictSchema(oneField(`"long"`))
	for _, file := range [][]byte{write(t, withoutIDs, 1<<20, []byte{2}), []byte("Obj\x01 is how an Avro file begins"), nil} {
		if got, err := read(t, file, mustParse(t, oneField(optional(`"long"`))), nil); !errors.Is(err, parquet.ErrUnsupported) {
			t.Errorf("read %q: %x, %v; want ErrUnsupported", file, got, err)
		}
	}
}

// foreignSchema is that of the files that testdata/write.py makes.
var foreignSchema = recordOf(strings.Join([]string{
	numbered(1, optional(`"long"`)), numbered(2, optional(`"string"`)), numbered(3, optional(`"boolean"`)),
	numbered(4, optional(`"double"`)), numbered(5, optional(decimalOf(12, 2))),
	numbered(6, optional(logical("long", "timestamp-micros"))), numbered(7, optional(listOf(optional(`"int"`)))),
}, ","))

func foreignFiles(t testing.TB) map[string][]byte {
	names, _ := filepath.Glob("testdata/*.parquet")
	files := map[string][]byte{}
	for _, name := range names {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		files[name] = content
	}
	if len(files) == 0 {
		t.Fatal("testdata has no files")
	}
	return files
}

func TestFilesOfOtherWritersAreRead(t *testing.T) {
	var bodies []string
	for i := range 300 {
		body := fmt.Sprintf(`{"f1":%d,"f2":"text %d","f3":%t,"f4":%d.5,"f5":"-%d.25","f6":"1969-12-31T23:59:%02dZ","f7":%s}`,
			i*i-100, i%50, i%3 == 0, i, i, i%60, []string{`[]`, `[1,null]`, fmt.Sprintf(`[%d]`, -i)}[i%3])
		if i%7 == 0 {
			body = `{"f1":null,"f2":null,"f3":null,"f4":null,"f5":null,"f6":null,"f7":null}`
		}
		bodies = append(bodies, body)
	}
	want := decoded(t, foreignSchema, rowsOf(t, foreignSchema, bodies...))
	for name, file := range foreignFiles(t) {
		for _, first := range []int64{0, 170} {
			got, err := read(t, file, mustParse(t, foreignSchema), func(position int64) bool { return position >= first })
			if err != nil || !slices.Equal(decoded(t, foreignSchema, got), want[first:]) {
				t.Errorf("%s from row %d: %v\n got %.3q\nwant %.3q", name, first, err, decoded(t, foreignSchema, got), want[first:])
			}
		}
	}
}

func checkDamaged(t *testing.T, file []byte, schema *parquet.Schema) {
	if _, err := read(t, file, schema, nil); err != nil && !errors.Is(err, parquet.ErrDamaged) && !errors.Is(err, parquet.ErrUnsupported) {
		t.Fatalf("a damaged file gives %v, which looks like a failure of the storage", err)
	}
}

func TestADamagedFileIsAnError(t *testing.T) {
	schema, files := mustParse(t, foreignSchema), foreignFiles(t)
	for name, whole := range files {
		t.Run(name, func(t *testing.T) {
			random := rand.New(rand.NewPCG(1, 1))
			for range 100 {
				file := slices.Clone(whole)
				file[random.IntN(len(file))] = byte(random.Int())
				checkDamaged(t, file, schema)
			}
		})
	}
}

func FuzzReader(f *testing.F) {
	for _, file := range foreignFiles(f) {
		f.Add(file)
	}
	schema := mustParse(f, foreignSchema)
	f.Fuzz(func(t *testing.T, file []byte) { checkDamaged(t, file, schema) })
}

type countingReader struct {
	io.ReaderAt
	reads, bytes, largest int
}

func (c *countingReader) ReadAt(p []byte, offset int64) (int, error) {
	c.reads++
	c.bytes += len(p)
	c.largest = max(c.largest, len(p))
	return c.ReaderAt.ReadAt(p, offset)
}

func TestReadsAreFewAndBounded(t *testing.T) {
	const rows, valueBytes = 40_000, 1000
	both, first := mustParse(t, recordOf(numbered(1, `"long"`)+","+numbered(2, `"bytes"`))), mustParse(t, recordOf(numbered(1, `"long"`)))
	var all [][]byte
	random := rand.NewChaCha8([32]byte{})
	for i := range int64(rows) {
		value := make([]byte, valueBytes)
		_, _ = random.Read(value)
		all = append(all, append(binary.AppendVarint(binary.AppendVarint(nil, i), valueBytes), value...))
	}
	oneGroup, manyGroups := write(t, both, 1<<30, all...), write(t, both, 4<<20, all...)
	for name, c := range map[string]struct {
		file         []byte
		as           *parquet.Schema
		from         int64
		reads, bytes int
	}{
		"a large row group": {oneGroup, both, 0, 4, 41 << 20},
		"one column":        {oneGroup, first, 0, 2, 1 << 20},
		"the last row":      {manyGroups, both, rows - 1, 2, 5 << 20},
	} {
		file, next := &countingReader{ReaderAt: bytes.NewReader(c.file)}, c.from
		r, err := parquet.NewReader(file, int64(len(c.file)), c.as)
		if err != nil {
			t.Fatal(err)
		}
		err = r.Read(t.Context(), func(position int64) bool { return position >= c.from }, func(position int64, row []byte) error {
			if position != next || !bytes.HasPrefix(all[position], row) {
				return fmt.Errorf("row %d is wrong", position)
			}
			next++
			return nil
		})
		if err != nil || next != rows || file.reads > c.reads || file.bytes > c.bytes || file.largest > 24<<20 {
			t.Errorf("%s: %v, up to row %d, with %d reads of %d bytes, at most %d each", name, err, next, file.reads, file.bytes, file.largest)
		}
	}
}

// BenchmarkReadFlatColumns reads what the index of upserts needs.
func BenchmarkReadFlatColumns(b *testing.B) {
	const rows = 1_000_000
	fields := []string{numbered(1, optional(`"string"`))}
	for id := 2; id <= 6; id++ {
		fields = append(fields, numbered(id, optional(`"long"`)))
	}
	schema := mustParse(b, recordOf(strings.Join(fields, ",")))
	var all []byte
	for i := range int64(rows) {
		all = fmt.Appendf(append(all, 2, 2*16), `{"id":%09d}`, i*7919%rows)
		for _, v := range []int64{i % 12, i, 1.7e15 + i*1000, 1.7e12 + i, i * 300} {
			all = binary.AppendVarint(append(all, 2), v)
		}
	}
	file := write(b, schema, 16<<20, all)
	for b.Loop() {
		r, err := parquet.NewReader(bytes.NewReader(file), int64(len(file)), schema)
		if err == nil {
			err = r.Read(b.Context(), nil, func(int64, []byte) error { return nil })
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	b.ReportMetric(float64(b.N)*rows/b.Elapsed().Seconds(), "rows/s")
}
