package standby

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
)

func TestAFailbackCopiesAgainOnlyWhatHidingCannotMakeEqual(t *testing.T) {
	now := time.Unix(1e9, 0)
	further := linkapi.HiddenRange{From: 100, To: 120, Epoch: 3}
	earlier := []linkapi.HiddenRange{{From: 10, To: 20}, {From: 50, To: 60}}
	for name, c := range map[string]struct {
		change func(*forkedTopic, *fork)
		hidden []linkapi.HiddenRange
		recopy string
	}{
		"went further":      {change: func(*forkedTopic, *fork) {}, hidden: []linkapi.HiddenRange{further}},
		"fills the gap":     {change: func(_ *forkedTopic, f *fork) { f.resume = 120 }, hidden: []linkapi.HiddenRange{further}},
		"old snapshot":      {change: func(_ *forkedTopic, f *fork) { f.end = 40 }},
		"no lag and no gap": {change: func(_ *forkedTopic, f *fork) { f.end, f.resume = 100, 100 }},
		"lag and no gap":    {change: func(_ *forkedTopic, f *fork) { f.resume = 100 }, recopy: "uses too"},
		"old backup":        {change: func(_ *forkedTopic, f *fork) { f.diverged = true }, recopy: "differed"},
		"compacted":         {change: func(t *forkedTopic, _ *fork) { t.compacted = true }, recopy: "compacted"},
		"compacted, no lag": {change: func(t *forkedTopic, f *fork) { t.compacted, f.end = true, 100 }},
		"missed deletions":  {change: func(t *forkedTopic, f *fork) { t.suspect, f.end = true, 100 }, recopy: "missed"},
		"scaled down":       {change: func(t *forkedTopic, _ *fork) { t.sourcePartitions = 0 }, recopy: "fewer"},
		"trimmed":           {change: func(_ *forkedTopic, f *fork) { f.start, f.lastDeleted = 30, now }, recopy: "deleted"},
		"expired, and hidden before": {
			change: func(t *forkedTopic, f *fork) {
				f.start, f.lastDeleted = 30, now.Add(-2*time.Hour)
				t.hidden = map[int32][]linkapi.HiddenRange{0: earlier}
			},
			hidden: []linkapi.HiddenRange{earlier[1], further},
		},
	} {
		topic := forkedTopic{partitions: []fork{{end: 120, epoch: 3, stable: 100, branch: 100, resume: 1 << 24}}, sourcePartitions: 1, retention: time.Hour}
		c.change(&topic, &topic.partitions[0])
		got := topic.plan(now)
		if !reflect.DeepEqual(got.hidden[0], c.hidden) || !strings.Contains(got.recopy, c.recopy) || c.recopy == "" && got.recopy != "" {
			t.Errorf("%s: got %+v, want the hidden ranges %v and recopy %q", name, got, c.hidden, c.recopy)
		}
	}
}

// probeOf has a record for each character of log but '.'.
func probeOf(log string) probeFunc {
	return func(from, end int64) *kgo.Record {
		for o := from; o < min(end, int64(len(log))); o++ {
			if log[o] != '.' {
				return &kgo.Record{Offset: o, Value: []byte{log[o]}}
			}
		}
		return nil
	}
}

func TestLogsDivergeByTheirLastRecordsBeforeAnyGap(t *testing.T) {
	for _, c := range []struct {
		source, local   string
		compacted, want bool
	}{
		{"", "", false, false},
		{"ab..c", "ab..c", false, false},
		{"abcd", "abxy", false, true},
		{"abcd", "ab", false, true},
		{"ab", "abxy", false, true},
		{"ab..", "a.cd", true, false},
		{"....", "abcd", true, false},
		{"abc.", "abxy", true, true},
		{"abcd", "ab", true, true},
	} {
		if got := diverge(probeOf(c.source), probeOf(c.local), 0, 1<<40, c.compacted); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
