package lineage

import (
	"math"
	"testing"
	"time"
)

func TestAGapGoesByThePeakAndTheUnseenTime(t *testing.T) {
	for name, c := range map[string]struct {
		gap  Gap
		peak Peak
		want int64
	}{
		"idle":                {Gap{}, 1, 10_010},
		"quiet":               {Gap{Unseen: 30 * time.Second}, 100, 41_500},
		"idle for a day":      {Gap{Unseen: 24 * time.Hour}, 1, 114_410},
		"busy":                {Gap{Unseen: 5 * time.Minute}, 1e6, 60_100_000},
		"a clock set back":    {Gap{Unseen: -time.Hour}, 100, 11_000},
		"for ever":            {Gap{Unseen: math.MaxInt64}, math.MaxInt64, offsetGapMax},
		"a long, untimed log": {Gap{}, PeakOf(1e12), 60_010_000},
		"by the operator":     {Gap{Unseen: time.Hour, Fixed: new(int64(0))}, 1e6, 0},
	} {
		if got := c.gap.Offsets(c.peak); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestAFixedGapMustFit(t *testing.T) {
	for offsets, fits := range map[int64]bool{-1: false, 0: true, offsetGapMax: true, offsetGapMax + 1: false} {
		if err := CheckFixedGap(&offsets, false); (err == nil) != fits {
			t.Errorf("%d: got %v", offsets, err)
		}
		if CheckFixedGap(&offsets, true) == nil {
			t.Errorf("%d is accepted with --keep-offsets", offsets)
		}
	}
}
