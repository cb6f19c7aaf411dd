package sharedlog

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/persistence/internal/pacing"
	"github.com/sluicehq/sluice/persistence/segment"
)

const mib, plenty = 1 << 20, 1 << 40

func TestTheBacklogFollowsTheFreeSpace(t *testing.T) {
	segments := []segment.Info{{ID: 1, Bytes: 64 * mib}, {ID: 2, Bytes: 64 * mib}, {ID: 3, Bytes: 64 * mib}}
	for _, c := range []struct {
		bytes, spare int64
		admits, due  bool
		through      uint32
	}{
		{192 * mib, plenty, true, false, 3},
		{512 * mib, plenty, true, true, 3},
		{1024 * mib, plenty, false, true, 3},
		{192 * mib, 300 * mib, false, true, 2},
		{192 * mib, -mib, false, true, 1},
	} {
		b := Backlog{Bytes: c.bytes, Waiting: c.bytes, Spare: c.spare}
		if admits, due, through := b.Admits(mib), b.Due(time.Second), b.Through(segments, 0); admits != c.admits || due != c.due || through != c.through {
			t.Errorf("%+v: admits %t, due %t, through %d", c, admits, due, through)
		}
		if !b.Due(30 * time.Second) {
			t.Errorf("%+v is not due after 30 s", b)
		}
	}
}

// Writers offer four times what the eviction moves, for ten minutes.
func TestWritersConvergeOnTheRateOfEvictionAndAreNeverRefused(t *testing.T) {
	const perSecond = 500 // steps
	for _, spare := range []int64{plenty, 400 * mib} {
		for _, evictionRate := range []int64{3 * mib, 100 * mib, 500 * mib} {
			var progress Progress
			var bytes, rolled, moved, thisSecond int64
			now := time.Unix(1000, 0)
			for step := 1; step <= 600*perSecond; step++ {
				now = now.Add(time.Second / perSecond)
				b := progress.Backlog(now, bytes, spare-bytes-moved)
				wrote := min(4*evictionRate, b.Rate()) / perSecond
				if !b.Admits(wrote) {
					t.Fatalf("with eviction at %d MiB/s, %+v refuses writes", evictionRate/mib, b)
				}
				progress.Wrote(wrote)
				bytes, thisSecond = bytes+wrote, thisSecond+wrote
				switch {
				case moved < rolled:
					moved += evictionRate / perSecond
					progress.Step(now, evictionRate/perSecond)
				case rolled > 0:
					bytes, rolled, moved = bytes-rolled, 0, 0
					progress.End(0, 0)
				case b.Due(0):
					rolled = bytes
					progress.Begin(now)
				}
				if step%perSecond == 0 {
					if thisSecond < evictionRate*8/10 {
						t.Fatalf("with eviction at %d B/s, writers made %d in second %d", evictionRate, thisSecond, step/perSecond)
					}
					thisSecond = 0
				}
			}
		}
	}
}

func TestTheRateFallsGradually(t *testing.T) {
	before := int64(pacing.Unlimited)
	for waiting := int64(330 * mib); waiting <= 440*mib; waiting += mib {
		rate := Backlog{Bytes: waiting, Waiting: waiting, Spare: plenty}.Rate()
		if rate >= before || before != pacing.Unlimited && rate < before*8/10 {
			t.Fatalf("at %d MiB the rate goes from %d to %d", waiting/mib, before, rate)
		}
		before = rate
	}
}

func TestNobodyWaitsForAnEvictionThatIsStuck(t *testing.T) {
	var progress Progress
	now := time.Unix(1000, 0)
	want := func(when string, bytes, spare, rate int64) {
		t.Helper()
		if got := progress.Backlog(now, bytes, spare).Rate(); got != rate {
			t.Errorf("%s: the rate is %d, want %d", when, got, rate)
		}
	}
	progress.Wrote(500 * mib)
	progress.Begin(now)
	want("far behind", 500*mib, plenty, minRate)
	want("without space", 500*mib, mib, pacing.Unlimited)
	now = now.Add(stuckAfter)
	want("hung", 500*mib, plenty, pacing.Unlimited)
	progress.Step(now, mib)
	want("moving again", 500*mib, plenty, minRate)
	progress.End(0, 500*mib)
	want("pinned by damage", 500*mib, plenty, pacing.Unlimited)
	if b := progress.Backlog(now, 500*mib, plenty); b.Due(time.Second) || !b.Due(10*time.Second) {
		t.Errorf("%+v is not tried again after just 10 s", b)
	}
	progress.Wrote(240 * mib)
	want("behind in the room that is left", 740*mib, plenty, minRate)
}
