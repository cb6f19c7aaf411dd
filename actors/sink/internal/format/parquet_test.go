package format

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/twmb/avro/ocf"

	"github.com/sluicehq/sluice/internal/testing/parquettest"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

const lineSchema = `{"type":"record","name":"Line","fields":[{"name":"line","type":"string"}]}`

// rowFileOf flushes after each line, and returns the length after each flush.
func rowFileOf(t testing.TB, lines ...string) (file []byte, ends []int) {
	p, err := NewParquet(topologies.SettingsOf(kinds.Serializer, "parquet", map[string]string{"schema": lineSchema, "compression": "snappy"}))
	if err != nil {
		t.Fatal(err)
	}
	s, slab := p.New(), record.NewSlab(0)
	defer slab.Release()
	file = s.Begin(nil)
	for i, line := range lines {
		slab.Append([]byte(`{"line":"` + line + `"}`))
		if file, err = s.Append(file, slab, i); err != nil {
			t.Fatal(err)
		}
		file = s.Flush(file)
		ends = append(ends, len(file))
	}
	return file, ends
}

func TestATornRowFileYieldsItsWholeBlocks(t *testing.T) {
	lines := []string{"one", "two", "three"}
	file, ends := rowFileOf(t, lines...)
	for size := range len(file) + 1 {
		whole, _ := slices.BinarySearch(ends, size+1)
		var out bytes.Buffer
		empty, err := Convert(&out, bytes.NewReader(file), int64(size), 0)
		if err != nil || empty != (whole == 0) || whole > 0 && !slices.Equal(parquettest.Read(t, out.Bytes()).Columns["line"].Strings(), lines[:whole]) {
			t.Fatalf("%d bytes: empty %v and error %v, want %q", size, empty, err, lines[:whole])
		}
	}
}

func TestCommittedRowsAreNeverSkipped(t *testing.T) {
	file, ends := rowFileOf(t, "one", "two", "three")
	damaged := bytes.Replace(file, []byte("two"), []byte("twp"), 1)
	for name, c := range map[string]struct {
		from      io.Reader
		committed int
		want      string
	}{
		"damage":        {bytes.NewReader(damaged), ends[1], "damaged after byte"},
		"early end":     {bytes.NewReader(file[:ends[1]]), 0, "unexpected EOF"},
		"failing store": {io.MultiReader(bytes.NewReader(file[:ends[0]]), iotest.ErrReader(errors.New("reset"))), 0, "reset"},
	} {
		if _, err := Convert(io.Discard, c.from, int64(len(file)), int64(c.committed)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: error %v, want %s", name, err, c.want)
		}
	}
}

func TestARowFileIsAnAvroFile(t *testing.T) {
	file, _ := rowFileOf(t, "one")
	var row map[string]any
	r, err := ocf.NewReader(bytes.NewReader(file))
	if err == nil {
		err = r.Decode(&row)
	}
	if err != nil || row["line"] != "one" {
		t.Errorf("read %v, error %v", row, err)
	}
}

func FuzzRowFile(f *testing.F) {
	file, _ := rowFileOf(f, "one", "two")
	f.Add(file)
	lzop, _ := LookupCodec("lzop")
	for _, s := range []Serializer{NewSequenceFile(true, lzop, time.UTC, false, nil), NewCompressedStream(&textSerializer{}, lzop)} {
		f.Add(flushEach(f, s, []byte("one"), []byte("two")))
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		var out bytes.Buffer
		empty, err := Convert(&out, bytes.NewReader(file), int64(len(file)), 0)
		if err == nil && !empty && bytes.HasPrefix(out.Bytes(), []byte("PAR1")) {
			parquettest.Read(t, out.Bytes())
		}
	})
}

func TestSmallRecordsWithLargeRowsHoldBoundedMemoryAcrossFiles(t *testing.T) {
	const rowBytes = rowBlockBytes / 2
	schema := strings.Replace(lineSchema, `"string"`, `"string","default":"`+strings.Repeat("x", rowBytes)+`"`, 1)
	p, err := NewParquet(topologies.SettingsOf(kinds.Serializer, "parquet", map[string]string{"schema": schema}))
	if err != nil {
		t.Fatal(err)
	}
	slab, held := record.NewSlab(0), 0
	defer slab.Release()
	slab.Append([]byte(`{}`))
	for range maxUnflushedBytes/rowBytes + 2 {
		f := p.New().(*parquetRows)
		f.Begin(nil)
		out, err := f.Append(nil, slab, 0)
		blocks := int64(bytes.Count(out, f.sync[:]) - 1) // the header ends with that marker too
		if err != nil || blocks+f.count != 1 {
			t.Fatalf("%d blocks are written and %d rows held, %v; want the row in one place", blocks, f.count, err)
		}
		held += len(f.block)
	}
	if held > maxUnflushedBytes {
		t.Errorf("the files hold %d bytes, want at most %d", held, maxUnflushedBytes)
	}
}
