package broker

import (
	"strings"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
)

func TestALossIsNamedForADay(t *testing.T) {
	var losses recentLosses
	start := time.Unix(0, 0)
	losses.add(partition.ID{Topic: "orders", Index: 1}, start)
	losses.add(partition.ID{Topic: "audit"}, start.Add(time.Hour))
	for after, want := range []string{24: "2 partitions (audit-0, orders-1)", 25: "1 partition (audit-0)"} {
		if got := losses.warnings(start.Add(time.Duration(after) * time.Hour)); len(got) != 1 || !strings.HasPrefix(got[0], want) {
			t.Errorf("after %d h: %q, want %q", after, got, want)
		}
	}
	if got := losses.warnings(start.Add(26 * time.Hour)); got != nil {
		t.Errorf("after 26 h: %q", got)
	}
}
