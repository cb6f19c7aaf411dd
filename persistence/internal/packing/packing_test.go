package packing

import (
	"slices"
	"testing"
	"time"
)

func TestPlan(t *testing.T) {
	loose := func(batches int, bytes int64) Entry {
		return Entry{Batches: batches, Bytes: bytes, Weight: Weight(batches, bytes)}
	}
	short, full := Entry{Batches: 100, Bytes: 100 << 10}, Entry{Batches: 1024, Bytes: 1 << 20}
	tiny, evicted, apart := loose(1, 72), loose(1, 72), loose(1, 72)
	evicted.Evicted, apart.AfterGap = true, true
	for name, c := range map[string]struct {
		entries []Entry
		room    bool
		want    Plan
	}{
		"an empty head":                       {nil, true, Plan{}},
		"a quiet head stays":                  {[]Entry{short, tiny, tiny}, true, Plan{Left: 400}},
		"a short run leaves earlier ones":     {[]Entry{short, tiny, loose(40, 40<<10)}, true, Plan{From: 1, To: 3}},
		"a full run takes the short ones":     {[]Entry{short, short, loose(500, 900<<10), tiny}, true, Plan{To: 3, Final: true}},
		"tiny batches fill a run by count":    {[]Entry{loose(4096, 4096), tiny}, true, Plan{To: 1, Final: true}},
		"a full run is not rewritten":         {[]Entry{tiny, full, tiny}, true, Plan{To: 1, Final: true}},
		"a run ends at unused offsets":        {[]Entry{apart, tiny, apart}, true, Plan{To: 2, Final: true}},
		"what is evicted moves, however tiny": {[]Entry{tiny, evicted, tiny, evicted, tiny}, true, Plan{From: 1, To: 4, Left: 200}},
		"without room nothing else does":      {[]Entry{evicted, loose(4096, 0)}, false, Plan{To: 1, Left: Weight(4096, 0)}},
	} {
		var g Group
		for _, e := range c.entries {
			g.Add(e)
		}
		if got := g.Plan(c.room); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestScheduleServesTheLongestDueFirstAndNeverPostpones(t *testing.T) {
	s, now := Schedule[string]{}, time.Unix(1000, 0)
	s.Add("channel", now.Add(Delay(RunWeight, true)))
	s.Add("slow", now.Add(Delay(MinWeight, false)))
	s.Add("busy", now.Add(Delay(MinWeight, false)))
	s.Add("busy", now.Add(Delay(RunWeight, false)))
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
