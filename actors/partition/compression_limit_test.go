package partition

import (
	"testing"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestABatchIsCompressedOnlyIfItCanBeReadAfterwards(t *testing.T) {
	tier.Medium(t)
	for size, want := range map[int]record.Codec{8 << 20: record.LZ4, 65 << 20: record.None} {
		var b record.Builder
		b.Add(nil, make([]byte, size))
		out, err := Compression{forced: true, codec: record.LZ4}.Rewrite(nil, b.Batch(), 100<<20)
		if err != nil {
			t.Fatal(err)
		}
		stored := record.Batch(out)
		if sum, err := stored.Scan(nil); err != nil || sum.Bytes < size || stored.Codec() != want {
			t.Errorf("a record of %d bytes: read %d as %s, %v; want all of it as %s", size, sum.Bytes, stored.Codec(), err, want)
		}
	}
}
