//go:build long

package groups

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

func TestResetTargetsStayWithinThePartition(t *testing.T) {
	at := func(offset int64, err error) kadm.ListedOffsets {
		return kadm.ListedOffsets{"orders": {0: {Offset: offset, Err: err}}}
	}
	resolve := func(to string, before int64, times kadm.ListedOffsets) (int64, error) {
		target, err := kafkaadmin.ParseTarget(to)
		if err != nil {
			return 0, err
		}
		return target.Resolve(kafkaadmin.Move{Topic: "orders", Before: before}, kafkaadmin.Bounds{Starts: at(10, nil), Ends: at(100, nil), Times: times})
	}
	for to, want := range map[string]int64{
		"earliest": 10, "latest": 100, "42": 42, "3": 10, "500": 100, "-30": 70, "-500": 10, "+5": 55, "~5": 45, "~45": 10,
		"+9223372036854775807": 100, "~9223372036854775807": 10, "@2026-01-01T00:00:00Z": 33,
	} {
		if got, err := resolve(to, 50, at(33, nil)); err != nil || got != want {
			t.Errorf("%s from 50: %d, %v; want %d", to, got, err, want)
		}
	}
	if got, err := resolve("@5", 50, at(-1, nil)); err != nil || got != 100 {
		t.Errorf("a time after the last record: %d, %v; want the end", got, err)
	}
	for to, want := range map[string]string{"+1": "no committed offset for orders-0", "@5": "find the time in orders-0", "soon": "want start, end"} {
		if _, err := resolve(to, -1, at(-1, kerr.LeaderNotAvailable)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", to, err, want)
		}
	}
}
