package parquettest

import (
	"bytes"
	"context"
	"fmt"
	"testing"

	"github.com/apache/thrift/lib/go/thrift"
)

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
