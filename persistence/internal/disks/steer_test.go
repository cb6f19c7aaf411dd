package disks

import (
	"testing"
)

func TestChoose(t *testing.T) {
	disk := func(r rank, room, load float64) candidate { return candidate{r, room, 1000, load} }
	for name, c := range map[string]struct {
		disks      []candidate
		home, want int
	}{
		"most room":                      {[]candidate{disk(usable, 500, 0), disk(usable, 510, 0)}, -1, 1},
		"least load":                     {[]candidate{disk(usable, 500, 0), disk(usable, 510, 1)}, -1, 0},
		"stays within the tolerance":     {[]candidate{disk(usable, 500, 9), disk(usable, 540, 0)}, 0, 0},
		"leaves beyond it":               {[]candidate{disk(usable, 500, 1), disk(usable, 560, 0)}, 0, 1},
		"stays when enough have left":    {[]candidate{disk(usable, 400, 5), disk(usable, 800, 10)}, 0, 0},
		"leaves a slow disk":             {[]candidate{disk(usable, 10, 9), disk(avoided, 900, 1)}, 1, 0},
		"spares the main disk's reserve": {[]candidate{disk(lastResort, -1, 1), disk(avoided, 10, 0)}, 0, 1},
		"ends on the main disk":          {[]candidate{disk(lastResort, -9, 0), disk(unusable, -1, 1)}, 1, 0},
	} {
		if got := choose(c.disks, c.home, 1); got != c.want {
			t.Errorf("%s: disk %d, want %d", name, got, c.want)
		}
	}
}

func TestDisksFillEvenlyAndFewLogsChangeTheirs(t *testing.T) {
	for name, c := range map[string]struct {
		sizes           []int64
		logs, mayChange int
		rate            func(log int) int64
	}{
		"equal logs":    {[]int64{10, 10, 10}, 30, 0, func(int) int64 { return 1 << 18 }},
		"unequal disks": {[]int64{5, 10, 20}, 35, 3, func(int) int64 { return 1 << 18 }},
		"one log":       {[]int64{10, 10, 10}, 1, 1, func(int) int64 { return 8 << 20 }},
		"skewed logs":   {[]int64{10, 10, 10}, 60, 30, func(log int) int64 { return 2 << 20 / int64(1+log) }},
	} {
		s, left := setOf(c.sizes...), int64(0)
		for _, size := range c.sizes {
			left += size * gib * 7 / 10
		}
		first, changed := map[int]*Disk{}, map[int]bool{}
		for log := range c.logs {
			first[log] = s.Place(uint32(log)).Home()
		}
		for ; left > 0; s.steer() {
			for log := range c.logs {
				if left -= c.rate(log); s.Place(uint32(log)).Take(c.rate(log)) != first[log] {
					changed[log] = true
				}
			}
		}
		if spread(s) > 0.08 || len(changed) > c.mayChange {
			t.Errorf("%s: the disks are %.2f apart, and %d logs have changed theirs", name, spread(s), len(changed))
		}
	}
}
