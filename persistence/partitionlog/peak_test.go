package partitionlog_test

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestTheIndexBoundsTheBusiestMinute(t *testing.T) {
	for pause, want := range map[time.Duration]int64{time.Hour: 20, 25 * time.Second: 40, 0: 1000, -time.Hour: 1000} {
		x := partitionlog.NewIndex()
		for n := range record.Offset(100) { // each fills a line
			x.Add(persistence.Entry{Base: 10 * n, Last: 10*n + 9, Bytes: 4 << 20}, int64(n)*pause.Milliseconds())
		}
		if got := x.MostWithin(time.Minute); got != want {
			t.Errorf("10 records every %v: got %d, want %d", pause, got, want)
		}
	}
}
