// Package parquettest reads the Parquet files that sluice writes, for tests that run
// without DuckDB and pyarrow. It shares no code with the writer.
package parquettest

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/bits"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// File is the content of a Parquet file.
type File struct {
	Rows    int
	Columns map[string]*Column // by dotted path
}

// Column is a column over all row groups.
type Column struct {
	Entries []Entry
	Chunks  []Chunk
	// Type is the physical type, numbered as in the format. FieldID is 0 without one.
	Type, FieldID int

	width          int // of a value; 0 if it varies
	boolean        bool
	maxRep, maxDef int
}

// Entry is a value in its plain encoding without a length, or a null, with its levels.
type Entry struct {
	Rep, Def int
	Value    string
}

// Chunk is the part of a column in one row group.
type Chunk struct {
	Min, Max   any // strings, or nil
	Nulls      int
	Dictionary bool
}

// Strings returns the values of a column.
func (c *Column) Strings() (values []string) {
	for _, e := range c.Entries {
		values = append(values, e.Value)
	}
	return values
}

// Read fails the test, or panics, unless data is a whole Parquet file.
func Read(t testing.TB, data []byte) File {
	t.Helper()
	if len(data) < 12 || !bytes.HasPrefix(data, []byte("PAR1")) || !bytes.HasSuffix(data, []byte("PAR1")) {
		t.Fatalf("not a Parquet file: %d bytes, beginning with %.20q", len(data), data)
	}
	end := len(data) - 8
	footer, _ := readStruct(t, data[end-int(binary.LittleEndian.Uint32(data[end:])):end])
	f := File{Rows: footer.int(3), Columns: map[string]*Column{}}
	var columns []*Column
	elements := footer.structs(2)
	var walk func(prefix string, children, rep, def int)
	walk = func(prefix string, children, rep, def int) {
		for range children {
			elements = elements[1:]
			e := elements[0]
			name, rep, def := prefix+e[4].(string), rep+e.int(3)/2, def+min(1, e.int(3))
			if e.int(5) > 0 {
				walk(name+".", e.int(5), rep, def)
				continue
			}
			f.Columns[name] = &Column{width: []int{1, 4, 8, 12, 4, 8, 0, e.int(2)}[e.int(1)], boolean: e.int(1) == 0, maxRep: rep, maxDef: def}
			f.Columns[name].Type, f.Columns[name].FieldID = e.int(1), e.int(9)
			columns = append(columns, f.Columns[name])
		}
	}
	walk("", elements[0].int(5), 0, 0)
	for _, group := range footer.structs(4) {
		for i, chunk := range group.structs(1) {
			columns[i].readChunk(t, data, chunk[3].(fields))
		}
	}
	return f
}

func (c *Column) readChunk(t testing.TB, data []byte, meta fields) {
	statistics := meta[12].(fields)
	c.Chunks = append(c.Chunks, Chunk{Min: statistics[6], Max: statistics[5], Nulls: statistics.int(3), Dictionary: meta[11] != nil})
	start, before := meta.int(9), len(c.Entries)
	if meta[11] != nil {
		start = meta.int(11)
	}
	var dictionary []string
	for rest := data[start : start+meta.int(7)]; len(rest) > 0; {
		header, body := readStruct(t, rest)
		body, rest = body[:header.int(3)], body[header.int(3):]
		page, err := decompress(meta.int(4), body)
		if err != nil || len(page) != header.int(2) || crc32.ChecksumIEEE(body) != uint32(header.int(4)) {
			t.Fatalf("page %v: %d bytes, error %v", header, len(page), err)
		}
		if details, ok := header[7].(fields); ok {
			dictionary = c.plain(page, details.int(1))
		} else {
			c.readPage(page, header[5].(fields), dictionary)
		}
	}
	if got := len(c.Entries) - before; got != meta.int(5) {
		t.Fatalf("a chunk has %d values, and its metadata says %d", got, meta.int(5))
	}
}

func decompress(codec int, body []byte) ([]byte, error) {
	if codec == 1 {
		return snappy.DecodeStrict(nil, body)
	}
	return zstd.DecodeTo(nil, body)
}

func (c *Column) readPage(page []byte, header fields, dictionary []string) {
	count, present := header.int(1), 0
	levels := func(highest int) []int {
		if highest == 0 {
			return make([]int, count)
		}
		size := binary.LittleEndian.Uint32(page)
		encoded := page[4 : 4+size]
		page = page[4+size:]
		return hybrid(encoded, bits.Len(uint(highest)), count)
	}
	reps, defs := levels(c.maxRep), levels(c.maxDef)
	for _, def := range defs {
		if def == c.maxDef {
			present++
		}
	}
	var values []string
	if header.int(2) == 0 {
		values = c.plain(page, present)
	} else {
		for _, id := range hybrid(page[1:], int(page[0]), present) {
			values = append(values, dictionary[id])
		}
	}
	for i, def := range defs {
		e := Entry{Rep: reps[i], Def: def}
		if def == c.maxDef {
			e.Value, values = values[0], values[1:]
		}
		c.Entries = append(c.Entries, e)
	}
}

func (c *Column) plain(page []byte, count int) (values []string) {
	for i := range count {
		if c.boolean {
			values = append(values, string([]byte{page[i/8] >> (i % 8) & 1}))
			continue
		}
		size := c.width
		if size == 0 {
			size, page = int(binary.LittleEndian.Uint32(page)), page[4:]
		}
		values, page = append(values, string(page[:size])), page[size:]
	}
	return values
}

// hybrid decodes runs and bit-packed groups.
func hybrid(data []byte, width, count int) (values []int) {
	bitsAt := func(at, width int) (v int) {
		for i := range width {
			v |= int(data[(at+i)/8]>>((at+i)%8)&1) << i
		}
		return v
	}
	for len(values) < count {
		header, n := binary.Uvarint(data)
		data, n = data[n:], int(header>>1)
		if header&1 == 0 {
			for range n {
				values = append(values, bitsAt(0, width))
			}
			data = data[(width+7)/8:]
			continue
		}
		for i := range n * 8 {
			values = append(values, bitsAt(i*width, width))
		}
		data = data[n*width:]
	}
	return values[:count]
}

// fields is a Thrift struct by field id.
type fields map[int16]any

func (f fields) int(id int16) int {
	v, _ := f[id].(int64)
	return int(v)
}

func (f fields) structs(id int16) (all []fields) {
	for _, item := range f[id].([]any) {
		all = append(all, item.(fields))
	}
	return all
}

// readStruct returns the struct at the start of data, and what follows it.
func readStruct(t testing.TB, data []byte) (fields, []byte) {
	buffer := &thrift.TMemoryBuffer{Buffer: bytes.NewBuffer(data)}
	v, err := readValue(context.Background(), thrift.NewTCompactProtocolConf(buffer, nil), thrift.STRUCT)
	if err != nil {
		t.Fatalf("read Parquet metadata: %v", err)
	}
	return v.(fields), buffer.Bytes()
}

func readValue(ctx context.Context, p *thrift.TCompactProtocol, typ thrift.TType) (any, error) {
	switch typ {
	case thrift.BOOL:
		return p.ReadBool(ctx)
	case thrift.I16, thrift.I32, thrift.I64:
		return p.ReadI64(ctx)
	case thrift.STRING:
		return p.ReadString(ctx)
	case thrift.LIST:
		itemType, size, err := p.ReadListBegin(ctx)
		items := make([]any, size)
		for i := 0; i < size && err == nil; i++ {
			items[i], err = readValue(ctx, p, itemType)
		}
		return items, err
	case thrift.STRUCT:
		f := fields{}
		_, err := p.ReadStructBegin(ctx)
		for err == nil {
			var id int16
			if _, typ, id, err = p.ReadFieldBegin(ctx); err == nil && typ == thrift.STOP {
				return f, p.ReadStructEnd(ctx)
			} else if err == nil {
				f[id], err = readValue(ctx, p, typ)
			}
		}
		return nil, err
	}
	return nil, fmt.Errorf("unexpected type %v", typ)
}
