package topicreader

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/recordfield"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestARecordsHeadersDoNotPassForItsFields(t *testing.T) {
	for _, key := range [][]byte{nil, {}, []byte("k"), []byte("own")} {
		for _, header := range append([]string{"other", "sluice.record.key", "sluice.header.key"}, recordfield.Names...) {
			slab := record.NewSlab(0)
			slab.SetCommon("topic", []byte("orders"))
			r := &kgo.Record{Topic: "orders", Partition: 1, Offset: 2, Timestamp: time.UnixMilli(3), Key: key, Headers: []kgo.RecordHeader{{Key: header, Value: []byte("own")}}}
			addEvent(slab, r, &Config{Topic: "orders"}, recordfield.Needs{Fields: recordfield.Names})
			for n, want := range []string{string(key), "orders", "1", "2", "3"} {
				if got, ok := recordfield.Get(slab, 0, recordfield.Names[n]); string(got) != want || ok != (n > 0 || key != nil) {
					t.Errorf("with the header %s, the %s is %q (%v), want %q", header, recordfield.Names[n], got, ok, want)
				}
			}
			if got := fmt.Sprintf("%s", maps.Collect(recordfield.Headers(slab, 0))); got != "map["+header+":own]" {
				t.Errorf("with the header %s, the headers are %s", header, got)
			}
			if got, _ := slab.Header(0, "timestamp"); header == "timestamp" && string(got) != "own" {
				t.Errorf("time escapes would use %s, want the header", got)
			}
			if n := testing.AllocsPerRun(1, func() { recordfield.Get(slab, 0, header[:3]) }); n > 0 {
				t.Errorf("reading a field allocates %v times", n)
			}
			slab.Release()
		}
	}
}

func TestAStoredPositionKnowsItsRecordWhateverItsTimestamp(t *testing.T) {
	// The stored values are what da169a4f's client read.
	for written, stored := range map[int64]int64{-1: -1, 1799000000123: 1799000000123, 1799000000123456: -8780919100081, 1799000000123456789: -268920993523} {
		r := &kgo.Record{Timestamp: time.UnixMilli(written)}
		last := lastRecord{AtMs: stored, Sum: contentSum(r), Run: 1}
		if !last.equals(r) || recordSum(r) != recordSum(&kgo.Record{Timestamp: time.UnixMilli(stored)}) {
			t.Errorf("a record with the timestamp %d is not the one that was stored with %d", written, stored)
		}
	}
}
