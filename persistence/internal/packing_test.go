package internal_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/packing"
)

func TestPlan(t *testing.T) {
	loose := func(batches int, bytes int64) packing.Entry {
		return packing.Entry{Batches: batches, Bytes: bytes, Weight: packing.Weight(batches, bytes)}
	}
	short, full := packing.Entry{Batches: 100, Bytes: 100 << 10}, packing.Entry{Batches: 1024, Bytes: 1 << 20}
	tiny, evicted, apart := loose(1, 72), loose(1, 72), loose(1, 72)
	evicted.Evicted, apart.AfterGap = true, true
	for name, c := range map[string]struct {
		entries []packing.Entry
		room    bool
		want    packing.Plan
	}{
		"an empty head":                       {nil, true, packing.Plan{}},
		"a quiet head stays":                  {[]packing.Entry{short, tiny, tiny}, true, packing.Plan{Left: 400}},
		"a short run leaves earlier ones":     {[]packing.Entry{short, tiny, loose(40, 40<<10)}, true, packing.Plan{From: 1, To: 3}},
		"a full run takes the short ones":     {[]packing.Entry{short, short, loose(500, 900<<10), tiny}, true, packing.Plan{To: 3, Final: true}},
		"tiny batches fill a run by count":    {[]packing.Entry{loose(4096, 4096), tiny}, true, packing.Plan{To: 1, Final: true}},
		"a full run is not rewritten":         {[]packing.Entry{tiny, full, tiny}, true, packing.Plan{To: 1, Final: true}},
		"a run ends at unused offsets":        {[]packing.Entry{apart, tiny, apart}, true, packing.Plan{To: 2, Final: true}},
		"what is evicted moves, however tiny": {[]packing.Entry{tiny, evicted, tiny, evicted, tiny}, true, packing.Plan{From: 1, To: 4, Left: 200}},
		"without room nothing else does":      {[]packing.Entry{evicted, loose(4096, 0)}, false, packing.Plan{To: 1, Left: packing.Weight(4096, 0)}},
	} {
		var g packing.Group
		for _, e := range c.entries {
			g.Add(e)
		}
		if got := g.Plan(c.room); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestScheduleServesTheLongestDueFirstAndNeverPostpones(t *testing.T) {
	s, now := packing.Schedule[string]{}, time.Unix(1000, 0)
	s.Add("channel", now.Add(packing.Delay(packing.RunWeight, true)))
	s.Add("slow", now.Add(packing.Delay(packing.MinWeight, false)))
	s.Add("busy", now.Add(packing.Delay(packing.MinWeight, false)))
	s.Add("busy", now.Add(packing.Delay(packing.RunWeight, false)))
	s.Add("busy", now.Add(time.Hour))
	for _, step := range []struct {
		after time.Duration
		want  []string
	}{{0, []string{"busy"}}, {29 * time.Second, nil}, {time.Minute, []string{"slow"}}, {time.Minute, []string{"channel"}}} {
		if got := s.Take(now.Add(step.after), 1); !slices.Equal(got, step.want) {
			t.Errorf("after %s: got %v, want %v", step.after, got, step.want)
		}
	}
}
