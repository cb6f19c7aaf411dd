package backup

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
)

func TestABackupEndsOnlyAfterAWholeGracePeriodWithoutTheFlag(t *testing.T) {
	var g metadata.BackupGrace
	for _, c := range []struct {
		hour         int64
		wanted, ends bool
	}{{0, true, false}, {100, false, false}, {123, false, false}, {130, true, false}, {131, false, false}, {154, false, false}, {155, false, true}} {
		var ends bool
		if g, ends = g.Step(24*time.Hour, c.wanted, time.Unix(c.hour*3600, 0)); ends != c.ends {
			t.Errorf("at hour %d it ends: %t, want %t", c.hour, ends, c.ends)
		}
	}
	if _, ends := (metadata.BackupGrace{Period: time.Hour}).Step(0, false, time.Unix(1, 0)); !ends {
		t.Error("a grace period of 0 does not end it at once")
	}
}
