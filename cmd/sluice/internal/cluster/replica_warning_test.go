//go:build long

package cluster

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/runtime/admin"
)

func TestOnlyFewerReplicasAreWarnedOf(t *testing.T) {
	counts := replicaCounts{"orders": {3, 3, 5}}
	for _, c := range []struct {
		partition int32
		to        []int32
		want      string
	}{
		{0, []int32{3, 1, 2}, ""},
		{0, []int32{1, 2, 3, 4}, ""},
		{0, nil, ""}, // --cancel
		{9, []int32{1}, ""},
		{0, []int32{1, 3}, "orders-0: fewer replicas, from 3 to 2. With 2 replicas a partition keeps a third copy"},
		{1, []int32{1}, "from 3 to 1. With 1 replica a partition survives no failure"},
		{2, []int32{1, 2, 3, 4}, "up to 1 of its nodes down, and its records survive the loss of up to 2 of its disks"},
	} {
		var out strings.Builder
		counts.warnMoves(&out, []admin.Move{{Topic: "orders", Partition: c.partition, To: c.to}})
		if got := out.String(); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("orders/%d to %v: %q, want %q", c.partition, c.to, got, c.want)
		}
	}
	var out strings.Builder
	if counts.warnScale(&out, "orders", 5) || counts.warnScale(&out, "unknown", 1) || !counts.warnScale(&out, "orders", 3) || !strings.Contains(out.String(), "from 5 to 3") {
		t.Errorf("scaling to 5 and 3 replicas warned %q, want only of 5 to 3", &out)
	}
}
