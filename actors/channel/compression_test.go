package channel_test

import (
	"bytes"
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/actors/channel"
	"github.com/sluicehq/sluice/actors/internal/channeltest"
	"github.com/sluicehq/sluice/internal/load/gen"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func logLines(n int) (bodies []string) {
	lines := gen.New(gen.Seed)
	for range n {
		bodies = append(bodies, string(bytes.TrimSpace(lines.Next(nil))))
	}
	return bodies
}

func TestABatchIsCompressedOnlyWhereThatIsSafeAndSaves(t *testing.T) {
	random := make([]byte, 4096)
	_, _ = rand.Read(random)
	for name, c := range map[string]struct {
		bodies     []string
		compressed bool
	}{
		"log lines":      {logLines(100), true},
		"tiny":           {[]string{strings.Repeat("x", 100)}, false},
		"incompressible": {[]string{string(random)}, false},
		"beyond a ratio": {[]string{strings.Repeat("x", 2<<20)}, false},
		"large":          {[]string{strings.Repeat(strings.Join(logLines(10_000), ""), 5)}, false},
	} {
		for _, codec := range []record.Codec{record.Zstd, record.LZ4} {
			spec := channel.Spec{Compression: codec}
			stored, err := spec.Append(channeltest.Batch(c.bodies...))
			if err != nil {
				t.Fatal(err)
			}
			if got := record.Batch(stored.Payload).Codec(); (got == codec) != c.compressed {
				t.Errorf("%s with %v is stored with %v", name, codec, got)
			}
			batch, err := record.Decode(stored.Payload)
			if err != nil || batch.Len() != len(c.bodies) || string(batch.Body(0)) != c.bodies[0] {
				t.Errorf("%s with %v does not decode to itself: %v", name, codec, err)
			}
		}
	}
}

func TestTheCodecChangesWithEventsInTheChannel(t *testing.T) {
	tier.Slow(t)
	n := channeltest.Open(t, t.TempDir())
	defer n.Close()
	lines, size := logLines(300), map[record.Codec]int{}
	codecs := []record.Codec{record.Zstd, record.None, record.LZ4}
	for i, codec := range codecs {
		spec := file(n, "c1", 1000)
		spec.Compression = codec
		c := n.Spawn(spec)
		if err := n.Put(t.Context(), lines[i*100:][:100], 0, c); err != nil {
			t.Fatal(err)
		}
		if err := spec.Log.Entries(record.Offset(i*100), func(e persistence.Entry) bool { size[codec] = int(e.Bytes); return false }); err != nil {
			t.Fatal(err)
		}
		n.Stop(c.PID())
	}
	if size[record.Zstd] > size[record.None]/2 || size[record.LZ4] >= size[record.None] {
		t.Errorf("stored bytes: %v", size)
	}
	sink := n.Sink("k1", n.Spawn(file(n, "c1", 1000)))
	defer sink.Close()
	if got := sink.TakeAll(len(lines), 70); !slices.Equal(got, lines) {
		t.Errorf("got %d events, which are not the %d that were put", len(got), len(lines))
	}
}

// The CPU time and the size of a batch of log lines on its way to the disk and back.
func BenchmarkCompression(b *testing.B) {
	for _, c := range []struct {
		name   string
		events int
	}{{"100", 100}, {"1000", 1000}} {
		batch := channeltest.Batch(logLines(c.events)...)
		for _, codec := range []record.Codec{record.None, record.LZ4, record.Zstd} {
			spec := channel.Spec{Compression: codec}
			stored, err := spec.Append(batch)
			if err != nil {
				b.Fatal(err)
			}
			b.Run("batch="+c.name+"/"+codec.String()+"/put", func(b *testing.B) {
				b.SetBytes(int64(batch.BodyBytes()))
				for b.Loop() {
					a, err := spec.Append(batch)
					if err != nil {
						b.Fatal(err)
					}
					record.PutBuffer(a.Payload)
				}
				b.ReportMetric(100*float64(len(stored.Payload))/float64(batch.EncodedSize()), "%size")
			})
			b.Run("batch="+c.name+"/"+codec.String()+"/take", func(b *testing.B) {
				b.SetBytes(int64(batch.BodyBytes()))
				for b.Loop() {
					s, err := record.Decode(append(record.GetBuffer(len(stored.Payload)), stored.Payload...))
					if err != nil {
						b.Fatal(err)
					}
					s.Release()
				}
			})
		}
	}
}
