package kafka

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAnOverdueFrameGoesOnWhileItMoves(t *testing.T) {
	const size = 1 << 20
	for bytesPerSecond, want := range map[int64]time.Duration{0: 46 * time.Second, 256: 46 * time.Second, 1024: 1024 * time.Second} {
		synctest.Test(t, func(t *testing.T) {
			frame, began := Limits{Frame: 30 * time.Second}.transferOf(size), time.Now()
			for left := int64(size); left > 0 && frame.check(func() bool { return false }) == nil; left -= bytesPerSecond {
				time.Sleep(time.Second)
				frame.moved += bytesPerSecond
			}
			if took := time.Since(began); took != want {
				t.Errorf("at %d bytes a second the frame ends after %v, want %v", bytesPerSecond, took, want)
			}
		})
	}
}
