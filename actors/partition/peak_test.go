package partition

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestThePeakIsTheBusiestMinuteOfTwoWeeksWithRecords(t *testing.T) {
	now, m := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), assumedMeter(20)
	for _, step := range []struct {
		what    string
		after   time.Duration
		records record.Offset
		want    lineage.Peak
	}{
		{"less than was assumed", 0, 10, 20},
		{"the same minute", 59 * time.Second, 30, 40},
		{"the next minute", time.Second, 35, 40},
		{"a clock set back", -time.Hour, 35, 40},
		{"an idle year", 52 * peakMemory, 5, 40},
		{"another week", peakMemory, 3, 5},
	} {
		now = now.Add(step.after)
		base := m.Next + 1000 // skipped offsets do not count
		m.add(base, base+step.records, now.UnixMilli())
		if got := m.peak(); got != step.want {
			t.Errorf("%s: got %d, want %d", step.what, got, step.want)
		}
	}
}
