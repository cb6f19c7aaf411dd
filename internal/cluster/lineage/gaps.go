package lineage

import (
	"errors"
	"fmt"
	"time"
)

// Clients, sinks and hosts remember numbers that the parent gave out after the branch, so a
// generation continues beyond them. The gaps grow with the time that it has not seen, which also
// keeps two restores of one backup apart.
const (
	// WideGapMin is the least WideGap.
	WideGapMin       = 1 << 24
	offsetsPerSecond = 1_000_000
	offsetGapMax     = 1 << 40 // Kafka sinks have 46 bits for a channel's position

	// peakMargin is by what factor a partition may have exceeded its Peak.
	peakMargin = 10
	// The floor is for a partition that had been quiet. A reader that takes 10,000 offsets at a
	// time crosses it in at most ten steps.
	floorMin       = 10_000
	floorPerSecond = 1000
	floorMax       = 100_000

	termGapMin = 1000
	termGapMax = 1 << 24 // leader epochs have 31 bits

	versionGapMin = 100
)

// PeakWindow is the time in which a Peak is counted.
const PeakWindow = time.Minute

// Peak is how many offsets a partition gave to records in its busiest PeakWindow. It is at least 1,
// or 0 if it is unknown.
type Peak int64

// PeakOf is the Peak to assume for so many offsets that nobody has timed: they may have come at
// once, up to the rate that WideGap allows for.
func PeakOf(offsets int64) Peak {
	return Peak(min(max(offsets, 1), seconds(PeakWindow)*offsetsPerSecond/peakMargin))
}

// Gap sizes the offset gaps of one restore or failover. A burst can outrun such a gap, so nothing
// may recognize a branch by its size; see Branched.
type Gap struct {
	// Unseen is for how long the parent may have gone on.
	Unseen time.Duration `json:"unseen"`
	// Fixed is the operator's choice, or nil.
	Fixed *int64 `json:"fixed,omitempty"`
}

// Offsets is how many a partition of a user's topic skips.
func (g Gap) Offsets(peak Peak) int64 {
	if g.Fixed != nil {
		return *g.Fixed
	}
	unseen := max(g.Unseen, 0)
	floor := min(floorMin+unseen.Seconds()*floorPerSecond, floorMax)
	windows := 1 + unseen.Seconds()/PeakWindow.Seconds() // a window's records may come in its first moment
	return int64(min(floor+peakMargin*float64(peak)*windows, offsetGapMax))
}

// CheckFixedGap refuses a Gap.Fixed that a partition cannot skip, or that contradicts keepOffsets.
func CheckFixedGap(offsets *int64, keepOffsets bool) error {
	if offsets != nil && keepOffsets {
		return errors.New("--offset-gap and --keep-offsets exclude each other")
	}
	if offsets != nil && (*offsets < 0 || *offsets > offsetGapMax) {
		return fmt.Errorf("--offset-gap is %d; choose 0 to %d, or leave it out", *offsets, int64(offsetGapMax))
	}
	return nil
}

func seconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// WideGap is how many offsets a log skips whatever its rate. Channels and sluice's own topics get
// it: their offsets are also sequence numbers, and no client has to cross the gap.
func WideGap(unseen time.Duration) int64 {
	return min(WideGapMin+seconds(unseen)*offsetsPerSecond, offsetGapMax)
}

// TermGap is how many Raft terms, and so leader epochs, a partition skips.
func TermGap(unseen time.Duration) int64 { return min(termGapMin+seconds(unseen), termGapMax) }

// Branched reports whether a TermGap lies between the leader epochs of two batches. It allows for
// elections that the parent held after the branch.
func Branched(earlier, later int32) bool { return int64(later)-int64(earlier) >= termGapMin/2 }

func versionGap(unseen time.Duration) int { return versionGapMin + int(seconds(unseen)) }
