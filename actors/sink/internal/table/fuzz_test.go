package table

import (
	"testing"

	"github.com/sluicehq/sluice/actors/sink/internal/debezium"
	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

// land fails the test if a row does not match the columns of its table.
func FuzzConnectRecordsShareATable(f *testing.F) {
	const first = `{"schema":{"type":"struct","fields":[{"field":"on","type":"int32","name":"io.debezium.time.Date"},
		{"field":"price","type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}}]},"payload":{"on":1,"price":"/w=="}}`
	const second = `{"schema":{"type":"struct","fields":[{"field":"on","type":"string","name":"io.debezium.time.ZonedTimestamp","optional":true},
		{"field":"m","type":"map","keys":{"type":"string"},"values":{"type":"array","items":{"type":"double"}}}]},
		"payload":{"on":"2024-01-02T03:04:05Z","m":{"k":[1.5]}}}`
	f.Add([]byte(first), []byte(second))
	f.Add([]byte(second), []byte(first))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		fuzztest.LimitAllocation(t, len(first)+len(second))
		s := newSink(t, Options{ConnectTypes: true})
		for _, body := range [][]byte{first, second} {
			if v, err := new(debezium.Connect).Read(body); err == nil {
				_, _ = s.land(Record{Value: v})
			}
		}
	})
}
