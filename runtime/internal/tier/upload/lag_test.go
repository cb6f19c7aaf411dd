package upload

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

func secondsPastNoon(n record.Offset) time.Time { return noon.Add(time.Duration(n) * time.Second) }

func TestTheLagGrowsWhileUploadsFallBehind(t *testing.T) {
	var lag lagTracker
	for end := record.Offset(64); end <= 200; end += 2 { // a new leader, which uploads half of what arrives
		lag.observe(end/2, end, secondsPastNoon(end), secondsPastNoon)
		want(t, "lag", lag.age(secondsPastNoon(end)).Seconds(), float64(end/2))
	}
	want(t, "while an upload hangs", lag.age(secondsPastNoon(300)), 200*time.Second)
	lag.observe(200, 200, secondsPastNoon(300), secondsPastNoon)
	want(t, "caught up", lag.age(secondsPastNoon(400)), 0)
}

func TestAWrongEstimateDoesNotChangeTheLag(t *testing.T) {
	for _, years := range []int{-5, 5} {
		var lag lagTracker
		estimate := func(record.Offset) time.Time { return noon.AddDate(years, 0, 0) }
		lag.observe(7, 7, noon, estimate)
		lag.observe(7, 8, noon, estimate)
		lag.observe(7, 9, secondsPastNoon(64), estimate)
		want(t, "lag", lag.age(secondsPastNoon(64)), 64*time.Second)
	}
}

func TestHealthWarnsOfALagOfSeveralIntervals(t *testing.T) {
	for interval, warnings := range map[time.Duration]int{time.Second: 1, time.Minute: 0} {
		var status tierapi.TierStatus
		describeLag(&status, "orders-0", 64*time.Second, interval)
		want(t, "warnings", len(status.Warnings), warnings)
	}
}
