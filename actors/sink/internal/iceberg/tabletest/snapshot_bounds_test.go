package tabletest_test

import (
	"bytes"
	"math"
	"reflect"
	"testing"

	"github.com/apache/iceberg-go"

	"github.com/sluicehq/sluice/actors/sink/internal/iceberg/snapshot"
)

func TestPartitionBoundsCoverEmptyValuesAndBothZeros(t *testing.T) {
	for name, c := range map[string]struct {
		source       iceberg.Type
		values       []any
		lower, upper []byte
	}{
		"string": {iceberg.PrimitiveTypes.String, []any{"", "NO"}, []byte{}, []byte("NO")},
		"binary": {iceberg.PrimitiveTypes.Binary, []any{[]byte{}}, []byte{}, []byte{}},
		"double": {iceberg.PrimitiveTypes.Float64, []any{math.Copysign(0, -1), 0.0}, []byte{7: 0x80}, make([]byte, 8)},
		"float":  {iceberg.PrimitiveTypes.Float32, []any{float32(0)}, []byte{3: 0x80}, make([]byte, 4)},
		"long":   {iceberg.PrimitiveTypes.Int64, []any{int64(0)}, make([]byte, 8), make([]byte, 8)},
	} {
		table := partitioned(t, "p", c.source, iceberg.IdentityTransform{})
		// The manifests are written, inherited, and merged.
		for commit := range 20 {
			edit := snapshot.Edit{Operation: "append", MergeManifests: true}
			for _, value := range c.values {
				edit.Add = append(edit.Add, table.Write(map[int]any{1000: value}, 1))
			}
			table.Commit(edit)
			for _, m := range manifests(t, table) {
				s := m.Partitions()[0]
				if s.ContainsNull || s.LowerBound == nil || s.UpperBound == nil || !bytes.Equal(*s.LowerBound, c.lower) || !bytes.Equal(*s.UpperBound, c.upper) {
					t.Fatalf("%s, after commit %d: null %v, bounds %v and %v", name, commit, s.ContainsNull, s.LowerBound, s.UpperBound)
				}
			}
		}
		for _, entry := range entries(t, table) {
			if value := entry.DataFile().Partition()[1000]; value == nil || reflect.TypeOf(value) != reflect.TypeOf(c.values[0]) {
				t.Fatalf("%s: a file has the partition %#v", name, value)
			}
		}
	}
}
