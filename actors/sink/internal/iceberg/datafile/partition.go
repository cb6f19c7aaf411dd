package datafile

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"

	"github.com/apache/iceberg-go"
)

// PartitionKey is equal for the files of one spec and partition, whether they were just written
// or come from a manifest, and also across a promotion of the source column.
func PartitionKey(f iceberg.DataFile) string {
	if listed, ok := f.(interface{ PartitionKey() string }); ok {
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
