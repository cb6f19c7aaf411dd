//go:build long

package rows

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/format"
	"github.com/sluicehq/sluice/actors/sink/internal/private"
	"github.com/sluicehq/sluice/internal/load/measure"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// workload is records of about 200 bytes, and the settings with which a lake takes them.
type workload struct {
	name, input, unwrap string
	sink                *sink
	slab                *record.Slab
}

func workloads(t testing.TB, records int) (all []workload) {
	fields := func() []string {
		return []string{"id long", "at " + logical("long", "timestamp-millis"), "user string", "country string", "price double", "url string", `note ["null","string"]`}
	}
	for _, w := range []workload{{name: "avro", input: inputRegistry}, {name: "plain", input: inputJSON}, {name: "debezium", input: inputRegistry, unwrap: unwrapDebezium}} {
		w.sink = appends(t)
		write, messages := withSchemas(t, w.sink, avro(fields()...), avroEnvelope(fields()...)), make([]message, records)
		for i := range messages {
			sum := sha256.Sum256(fmt.Append(nil, i))
			body := fmt.Sprintf(`{"id":%d,"at":%q,"user":"%x","country":"c%d","price":%d.5,"url":"https://shop.example.com/catalogue/items/%x",`+
				`"note":"deliver to the side entrance after %d o'clock, and ring twice"}`,
				i, time.UnixMilli(1_800_000_000_000+int64(i)).UTC().Format(time.RFC3339Nano), sum[:16], i%40, sum[16], sum[20:28], i%12)
			if w.unwrap != "" {
				body, w.sink.upsert = write(2, changeEvent("u", body)), true
			} else if w.input == inputRegistry {
				body = write(1, body)
			}
			messages[i] = message{fmt.Sprintf(`{"id":%d}`, i), body}
		}
		_, err := w.sink.row(messages[0])
		w.sink.must(err)
		w.slab = slabOf(messages...)
		all = append(all, w)
	}
	return all
}

func (w workload) lake(t testing.TB) *format.Parquet {
	settings := map[string]string{"input": w.input, "lake": "strict", "recordColumns": "key partition offset timestamp"}
	if w.unwrap != "" {
		settings["unwrap"] = w.unwrap
	}
	p, err := format.NewParquet(topologies.SettingsOf(kinds.Serializer, "parquet", settings))
	w.sink.must(err)
	w.sink.must(p.OpenLake(api.Env{Internal: private.Env{Schemas: w.sink.options.Schemas}}, "/lake/%{topic}/file"))
	t.Cleanup(p.CloseLake)
	return p
}

func TestARowAllocatesNoMoreThanThatOfALake(t *testing.T) {
	for _, w := range workloads(t, 1) {
		lake, room := w.lake(t), make([]byte, 0, 1<<10)
		want := testing.AllocsPerRun(100, func() { _ = lake.Load(w.slab, 0) })
		if got := testing.AllocsPerRun(100, func() { _, _ = w.sink.maker.Row(room, nil, w.slab, 0) }); got > want {
			t.Errorf("%s: a row takes %v allocations, and that of a lake %v", w.name, got, want)
		}
	}
}

// BenchmarkRows compares Row with what a lake with the same record columns does for a record. The
// two take turns, so that their ratio holds on a busy machine.
func BenchmarkRows(b *testing.B) {
	const records = 20_000
	for _, w := range workloads(b, records) {
		b.Run(w.name, func(b *testing.B) {
			lake, room := w.lake(b), make([]byte, 0, 1<<10)
			var own, lakes time.Duration
			timed := func(total *time.Duration, row func(i int) error) {
				began := measure.OwnCPU()
				for i := range records {
					if err := row(i); err != nil {
						b.Fatal(err)
					}
				}
				*total += measure.OwnCPU() - began
			}
			for b.Loop() {
				timed(&lakes, func(i int) error { return lake.Load(w.slab, i) })
				timed(&own, func(i int) error {
					_, err := w.sink.maker.Row(room, nil, w.slab, i)
					return err
				})
			}
			b.ReportMetric(float64(b.N*records)/own.Seconds(), "rows/CPU-s")
			b.ReportMetric(lakes.Seconds()/own.Seconds(), "rate/lake")
		})
	}
}
