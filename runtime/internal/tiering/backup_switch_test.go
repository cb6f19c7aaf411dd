package tiering

import (
	"testing"
	"time"
)

func TestABackupEndsOnlyAfterAWholeGracePeriodWithoutTheFlag(t *testing.T) {
	var g backupGrace
	for _, c := range []struct {
		hour         int64
		wanted, ends bool
	}{{0, true, false}, {100, false, false}, {123, false, false}, {130, true, false}, {131, false, false}, {154, false, false}, {155, false, true}} {
		var ends bool
		if g, ends = g.step(24*time.Hour, c.wanted, time.Unix(c.hour*3600, 0)); ends != c.ends {
			t.Errorf("at hour %d it ends: %t, want %t", c.hour, ends, c.ends)
		}
	}
	if _, ends := (backupGrace{Period: time.Hour}).step(0, false, time.Unix(1, 0)); !ends {
		t.Error("a grace period of 0 does not end it at once")
	}
}
