package spooldir_test

import (
	"context"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/internal/spooldir"
)

func BenchmarkSpooldir(b *testing.B) {
	dir := b.TempDir()
	size := kindtest.WriteLines(b, filepath.Join(dir, "a.log"), 256<<20)
	b.SetBytes(int64(size))
	b.ReportAllocs()
	batches := 0
	b.ResetTimer() // the file is written
	for range b.N {
		env := api.Env{Log: slog.New(slog.DiscardHandler), Dir: b.TempDir(), Counters: new(api.Counters)}
		src, err := kindtest.NewSource(spooldir.New, "spooldir", map[string]string{"spoolDir": dir, "batchSize": "1000"}, env)
		if err != nil {
			b.Fatal(err)
		}
		ctx, cancel := context.WithCancel(b.Context())
		out := &kindtest.Counting{End: size, Done: cancel}
		if err := src.Run(ctx, out); err != nil || out.Bytes != size {
			b.Fatalf("read %d of %d bytes: %v", out.Bytes, size, err)
		}
		cancel()
		batches += out.Batches
	}
	b.ReportMetric(float64(batches)/float64(b.N), "batches/op")
}
