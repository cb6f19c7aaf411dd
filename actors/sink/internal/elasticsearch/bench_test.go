package elasticsearch

import (
	"bytes"
	"testing"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/persistence/record"
)

// BenchmarkRequest makes the ids, index names and documents of 1,000 events of 200 bytes.
func BenchmarkRequest(b *testing.B) {
	settings, _, err := read()
	if err != nil {
		b.Fatal(err)
	}
	k := &sink{settings: settings, env: api.Env{Counters: new(api.Counters)}, ids: newIDMaker("a1"), requestBytes: requestBytesMax}
	slab := record.NewSlab(200_000)
	defer slab.Release()
	for range 1000 {
		slab.Append(bytes.Repeat([]byte("some text "), 20))
	}
	slab.SetCommon("timestamp", []byte("1700000000000"))
	slab.SetCommon("host", []byte("web01"))
	batch := &api.Batch{Views: []record.View{slab.View()}}
	b.SetBytes(200_000)
	b.ReportAllocs()
	for b.Loop() {
		if err := k.prepare(b.Context(), batch); err != nil {
			b.Fatal(err)
		}
		k.request(0)
		k.forgetBatch()
	}
}
