package planner

import (
	"slices"
	"testing"
)

func TestDisksFillEvenly(t *testing.T) {
	on := func(count int, a, b int64) []Replica {
		return slices.Repeat([]Replica{{Bytes: []int64{a * gib, b * gib}}}, count)
	}
	for name, c := range map[string]struct {
		freeA, freeB int64
		replicas     []Replica
		wantToB      int64
	}{
		"a new disk":           {20, 100, on(8, 10, 0), 40},
		"a larger new disk":    {20, 300, on(8, 10, 0), 60},
		"within the tolerance": {48, 52, append(on(52, 1, 0), on(48, 0, 1)...), 0},
		"one huge replica":     {20, 100, on(1, 80, 0), 0},
		"no room":              {0, 10, on(8, 10, 0), 0},
		"split replicas":       {40, 80, on(4, 15, 5), 15},
	} {
		copied := map[string]int64{}
		for _, m := range PlanDisks(1, []Disk{{"a", c.freeA * gib}, {"b", c.freeB * gib}}, c.replicas, tolerance) {
			copied[m.Dir] += m.Bytes / gib
		}
		if copied["a"] != 0 || copied["b"] != c.wantToB {
			t.Errorf("%s: copied %v GiB, want %d to b", name, copied, c.wantToB)
		}
	}
}
