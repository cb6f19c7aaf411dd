package tuning

import (
	"testing"
	"time"
)

func TestAnAgentWithLittleLoadGetsLittleHeadroom(t *testing.T) {
	for perSecond, want := range map[int64]int{mb / 2: percentMin, 50 * mb: 50} {
		p := pacer{most: 50, percent: 50, frugal: true, at: time.Unix(1, 0)}
		if got, _ := p.next(usage{live: 20 * mb, scanned: 5 * mb, allocated: perSecond}, time.Unix(2, 0)); got != want {
			t.Errorf("at %d bytes a second: GOGC %d, want %d", perSecond, got, want)
		}
	}
}
