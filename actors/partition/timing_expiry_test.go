package partition

import (
	"testing"
	"time"
)

func TestProducersAreExpiredAsOftenAsTheirCheckIntervalSays(t *testing.T) {
	timing := Timing{CheckEvery: 5 * time.Minute}
	if err := timing.set("producer.id.expiration.check.interval.ms", "500"); err != nil || timing.CheckEvery != 500*time.Millisecond {
		t.Errorf("checks every %v (%v), want 500ms", timing.CheckEvery, err)
	}
}
