package sharedlog

import (
	"testing"
	"time"
)

func TestANodeSharesWhileItsLoadLasts(t *testing.T) {
	var load Load
	now := time.Unix(1000, 0)
	for _, phase := range []struct {
		perSecond int64
		want      bool
	}{{1 << 20, false}, {3 << 20, true}, {1 << 20, false}} {
		for i := range 500 {
			now = now.Add(10 * time.Millisecond)
			if got := load.Busy(now, phase.perSecond/100); i >= 100 && got != phase.want {
				t.Fatalf("after %d ms at %d bytes a second: busy is %t", 10*i, phase.perSecond, got)
			}
		}
	}
}
