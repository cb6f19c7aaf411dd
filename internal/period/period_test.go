//go:build long

package period

import (
	"strings"
	"testing"
	"time"
)

func TestOnlyPeriodsOverAMinuteAreShortened(t *testing.T) {
	p := &Period{Floor: 5 * time.Second}
	for d, want := range map[time.Duration]time.Duration{
		-1:          -1,
		0:           0,
		time.Second: time.Second,
		time.Minute: time.Minute,
		time.Hour:   p.Floor,
		week:        30 * time.Second,
	} {
		if got := p.Shortened(d, 20160); got != want {
			t.Errorf("%v is shortened to %v, want %v", d, got, want)
		}
	}
}

func TestAnOrdinaryBuildShortensAndReportsNothing(t *testing.T) {
	for _, p := range All {
		if got := p.Duration(); got != p.Default {
			t.Errorf("%s is %v, want %v", p.Name, got, p.Default)
		}
		p.Fired()
		if p.reported.Load() != nil {
			t.Errorf("%s was reported", p.Name)
		}
	}
	if got := Wait(time.Minute, time.Second); got != time.Minute {
		t.Errorf("a wait of a minute is %v", got)
	}
}

func TestAPeriodIsReportedAtMostOnceASecond(t *testing.T) {
	var out strings.Builder
	p := &Period{Name: "Sweep"}
	for _, ms := range []int64{0, 0, 1, 999, 1000, 0, 1999} {
		p.report(&out, time.UnixMilli(ms))
	}
	if want := "period fired: Sweep 0\nperiod fired: Sweep 1000000000\n"; out.String() != want {
		t.Errorf("got %q, want %q", &out, want)
	}
}

func TestEveryFloorLetsItsPeriodFireSeveralTimesInMinutes(t *testing.T) {
	for _, p := range All {
		if p.Default <= time.Minute || p.Floor < time.Second || p.Floor > 30*time.Second {
			t.Errorf("%s has default %v and floor %v, want over 1m and 1s to 30s", p.Name, p.Default, p.Floor)
		}
	}
}
