//go:build long

package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/schema"
	"github.com/sluicehq/sluice/internal/schema/schematest"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestEveryRecordOfABatchIsChecked(t *testing.T) {
	d := schematest.Decoder("t-value", schema.Definition{Text: `"string"`})
	good := schematest.Record(t, d, 1, `"x"`)
	for _, codec := range []record.Codec{record.None, record.Zstd} {
		for name, c := range map[string]struct {
			config        string
			value, header []byte
			want          string
		}{
			"tombstone":              {want: "<nil>"},
			"id in a header":         {value: good[5:], header: good[:5], want: "<nil>"},
			"wrong header":           {value: good, header: schema.AppendID(nil, 2), want: "not found"},
			"empty":                  {value: []byte{}, want: "record 20000 is refused"},
			"unknown id":             {value: schema.AppendID(nil, 2), want: "not found"},
			"unchecked payload":      {value: good[:6], want: "<nil>"},
			"checked payload":        {config: "schema.payload.validation", value: good[:6], want: "ends early"},
			"key of a wrong subject": {config: "confluent.key.schema.validation", want: "not a version of subject t-key"},
		} {
			var p record.Packer
			for range 20_000 { // several windows of the scan
				p.Add(nil, good, nil, 0)
			}
			var headers []record.RecordHeader
			if c.header != nil {
				headers = append(headers, record.RecordHeader{Name: schema.ValueHeader, Value: c.header})
			}
			p.Add(good, c.value, headers, 0)
			b, err := p.Batch(codec, -1, -1, -1)
			ids := newSchemaCheck(schema.ParseRules(map[string]string{"confluent.value.schema.validation": "true", c.config: "true"}))
			if err == nil {
				_, err = validate(b, &partition.Config{}, ids)
			}
			if err = cmp.Or(err, ids.check(d, "t", b)); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s, %v: got %v, want %s", name, codec, err, c.want)
			}
		}
	}
}

// BenchmarkProduceWithSchemaIDs sends batches of 80 records of 200 bytes, to a topic that checks
// their ids and one that does not. An fsync would hide the check.
func BenchmarkProduceWithSchemaIDs(b *testing.B) {
	d := schematest.Decoder("true-value", schema.Definition{Text: `"string"`})
	w := startWhole(b, func(o *Options) { o.Schemas = d })
	values := slices.Repeat([]string{string(schematest.Record(b, d, 1, `"`+strings.Repeat("x", 193)+`"`))}, 80)
	const requests = 8
	var bursts []func() time.Duration
	for _, name := range []string{"false", "true"} {
		id := w.topic(name, 1, "flush", "os", "retention.bytes", "100000000", "confluent.value.schema.validation", name)
		req := produceRequest(name, id, 0, batchOf(values...))
		req.Version, req.Acks = 9, 1
		bursts = append(bursts, burst(b, w.addr, slices.Repeat(kmsg.NewRequestFormatter().AppendRequest(nil, req, 1), requests), requests))
	}
	compareBursts(b, bursts, requests)
	if ref, err := w.o.Broker.Catalog.Partition(partition.ID{Topic: "true"}); err != nil || int(ref.LogEnd()) != b.N*requests*len(values) {
		b.Fatalf("records were refused (%v)", err)
	}
}
