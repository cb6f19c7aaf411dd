package taildir_test

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/actors/source/internal/kindtest"
	"github.com/sluicehq/sluice/actors/source/internal/taildir"
)

func BenchmarkTaildir(b *testing.B) {
	dir := b.TempDir()
	size := kindtest.WriteLines(b, filepath.Join(dir, "a.log"), 256<<20)
	for _, batch := range []int{100, 1000} {
		b.Run(fmt.Sprintf("batch=%d", batch), func(b *testing.B) {
			b.SetBytes(int64(size))
			b.ReportAllocs()
			batches := 0
			for range b.N {
				batches += readAll(b, dir, batch, size)
			}
			b.ReportMetric(float64(batches)/float64(b.N), "batches/op")
		})
	}
}

func BenchmarkTaildirOptions(b *testing.B) {
	dir := b.TempDir()
	size := kindtest.WriteLines(b, filepath.Join(dir, "a.log"), 64<<20)
	for _, option := range [][]string{
		{"inputCharset", "UTF-8"}, {"inputCharset", "GBK"},
		{"multiline", "true", "multilinePattern", `^\s`},
	} {
		b.Run(option[0]+"="+option[1], func(b *testing.B) {
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for range b.N {
				readAll(b, dir, 1000, size, option...)
			}
		})
	}
}

func readAll(b *testing.B, dir string, batch, size int, more ...string) (batches int) {
	env := api.Env{Log: slog.New(slog.DiscardHandler), Dir: b.TempDir(), Counters: new(api.Counters)}
	settings := map[string]string{
		"filegroups":   "g",
		"filegroups.g": filepath.Join(dir, `.*\.log`),
		"positionFile": filepath.Join(env.Dir, "position.json"),
		"batchSize":    fmt.Sprint(batch),
	}
	for i := 0; i < len(more); i += 2 {
		settings[more[i]] = more[i+1]
	}
	src, err := kindtest.NewSource(taildir.New, "taildir", settings, env)
	if err != nil {
		b.Fatal(err)
	}
	ctx, cancel := context.WithCancel(b.Context())
	defer cancel()
	out := &kindtest.Counting{End: size, Done: cancel}
	if err := src.Run(ctx, out); err != nil || out.Bytes != size {
		b.Fatalf("read %d of %d bytes: %v", out.Bytes, size, err)
	}
	return out.Batches
}
