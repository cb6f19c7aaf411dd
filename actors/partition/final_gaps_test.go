package partition

import (
	"testing"

	"github.com/sluicehq/sluice/internal/offsetgap"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAGapIsNotFinalWhileTheTierMayFillIt(t *testing.T) {
	for name, c := range map[string]struct {
		gapEnd, recordsEnd, uploaded record.Offset
		want                         int64
	}{
		"an unclean election":    {lossGap, 0, 10, 10},
		"after the next upload":  {lossGap, 0, lossGap, lossGap},
		"records follow the gap": {lossGap, lossGap + 1, 10, lossGap + 1},
		"a restore":              {10_000, 0, 10, 10_000},
	} {
		var log offsetgap.Tracker
		log.Records(10)
		log.Skip(c.gapEnd)
		log.Records(c.recordsEnd)
		if got := finalTo(log, c.uploaded); got != c.want {
			t.Errorf("%s: gaps are final below %d, want %d", name, got, c.want)
		}
	}
}
