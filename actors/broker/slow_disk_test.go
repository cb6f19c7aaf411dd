package broker

import (
	"strings"
	"testing"
	"time"
)

func TestADiskIsSlowOnlyIfItStaysMuchSlowerThanTheOthers(t *testing.T) {
	type row = [3]int // ms: this node's latency, and two others'
	times := func(n int, r row) (rows []row) {
		for range n {
			rows = append(rows, r)
		}
		return rows
	}
	for name, c := range map[string]struct {
		samples  []row
		transfer bool
		problem  string
	}{
		"very slow":                   {times(4, row{500, 0, 0}), true, "slow: a write takes 500ms"},
		"stalled":                     {[]row{{1000}, {2000}, {3000}, {4000}}, true, "stalled"},
		"somewhat slow":               {times(9, row{300, 0, 0}), false, ""},
		"hiccups":                     {[]row{{1000}, {2000}, {3000}, {5}, {1000}, {2000}, {5}, {900}}, false, ""},
		"all equally slow":            {times(9, row{2000, 1900, 2100}), false, ""},
		"all stalled, this one first": {[]row{{1000}, {2000}, {3000, 1000, 1000}, {4000, 2000, 2000}, {5000, 3000, 3000}}, false, "stalled"},
		"two of three slow":           {times(4, row{2000, 2000, 0}), true, "slow"},
		"just recovered":              {append(times(4, row{500}), times(3, row{5})...), false, "slow"},
		"recovered":                   {append(times(4, row{500}), times(4, row{5})...), false, ""},
	} {
		var d slowDisk
		var transfer bool
		var problem string
		for _, r := range c.samples {
			ms := func(i int) time.Duration { return time.Duration(r[i]) * time.Millisecond }
			transfer, problem = d.sample(ms(0), []time.Duration{ms(1), ms(2)})
		}
		if transfer != c.transfer || !strings.Contains(problem, c.problem) || c.problem == "" && problem != "" {
			t.Errorf("%s: transfers leadership %v with problem %q; want %v with %q", name, transfer, problem, c.transfer, c.problem)
		}
	}
}
