package parquet

import (
	"encoding/binary"
	"fmt"
	"maps"
	"math"
	"slices"
)

// appendDefault encodes the default of a field, which avro.Parse has checked against
// its type. nil is null.
func appendDefault(dst []byte, n *node, value any) ([]byte, error) {
	if n.nullable && value == nil {
		return binary.AppendVarint(dst, 1-n.valueBranch), nil
	}
	if n.union {
		dst = binary.AppendVarint(dst, n.valueBranch)
	}
	switch v := value.(type) {
	case bool:
		return appendBool(dst, v), nil
	case int32:
		return binary.AppendVarint(dst, int64(v)), nil
	case int64:
		return binary.AppendVarint(dst, v), nil
	case float32:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(v)), nil
	case float64:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v)), nil
	case string:
		if n.kind == kindEnum {
			return binary.AppendVarint(dst, int64(n.index[v])), nil
		}
		return appendBytes(dst, []byte(v)), nil
	case []byte:
		if n.kind == kindFixed {
			return append(dst, v...), nil
		}
		return appendBytes(dst, v), nil
	case []any:
		return appendDefaultItems(dst, n, nil, v)
	case map[string]any:
		if n.kind == kindRecord {
			return appendDefaultFields(dst, n, v)
		}
		keys := slices.Sorted(maps.Keys(v))
		items := make([]any, len(keys))
		for i, key := range keys {
			items[i] = v[key]
		}
		return appendDefaultItems(dst, n, keys, items)
	}
	return dst, fmt.Errorf("the default %v does not fit the type", value)
}

func appendDefaultItems(dst []byte, n *node, keys []string, items []any) (_ []byte, err error) {
	if len(items) > 0 {
		dst = binary.AppendVarint(dst, int64(len(items)))
	}
	for i, item := range items {
		if keys != nil {
			dst = appendBytes(dst, []byte(keys[i]))
		}
		if dst, err = appendDefault(dst, n.items, item); err != nil {
			return dst, err
		}
	}
	return append(dst, 0), nil
}

func appendDefaultFields(dst []byte, n *node, values map[string]any) (_ []byte, err error) {
	for _, f := range n.fields {
		value, given := values[f.name]
		if !given && f.fallback != nil {
			dst = append(dst, f.fallback...)
		} else if dst, err = appendDefault(dst, f.typ, value); err != nil {
			return dst, err
		}
		if len(dst) > maxRowBytes {
			return dst, errRowTooLarge
		}
	}
	return dst, nil
}

func appendBool(dst []byte, v bool) []byte {
	if v {
		return append(dst, 1)
	}
	return append(dst, 0)
}

func appendBytes(dst, v []byte) []byte {
	return append(binary.AppendVarint(dst, int64(len(v))), v...)
}
