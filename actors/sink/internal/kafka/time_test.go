package kafka

import (
	"log/slog"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// Retention would delete a record of 1970 at once.
func TestATimestampHeaderInAnotherFormIsTheRecordsTime(t *testing.T) {
	k := kafkaRoute{timestampHeader: "ts", log: slog.New(slog.DiscardHandler)}
	for _, stamp := range []string{"1772409000000", "1772409000", "1772409000000000", "2026-03-01T23:50:00Z"} {
		slab := record.NewSlab(0)
		slab.Append(nil)
		slab.SetHeader(0, "ts", []byte(stamp))
		if got, ok := k.headerTime(slab, 0); !ok || got != 1772409000000 {
			t.Errorf("ts=%s: got %d, %v", stamp, got, ok)
		}
	}
}
