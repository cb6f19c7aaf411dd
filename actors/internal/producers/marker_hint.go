package producers

import (
	"math"

	"github.com/sluicehq/sluice/persistence/record"
)

// MarkerHint is what a coordinator knows besides the marker. It lets a partition tell, after a loss,
// which transaction a commit marker ends, although its producer keeps one epoch for many.
//
// A hint travels in the two header fields that a leader overwrites, so it never reaches the log.
type MarkerHint struct {
	// LastAbort is the epoch's last abort marker in the partition.
	LastAbort Abort
	// Stale says that the coordinator may have lost later transactions of the producer.
	Stale bool
	// First goes with Stale. It is the Fingerprint of the transaction's first offset; 0: unknown.
	First int32
}

// Abort places an abort marker: by its offset, or if that is unknown, by a negated time. 0: none.
type Abort int64

// AbortAfter is the producer's first marker after a time, in ms since the Unix epoch.
func AbortAfter(ms int64) Abort { return Abort(-ms) }

// After returns the time of an AbortAfter.
func (a Abort) After() (ms int64, byTime bool) { return -int64(a), a < 0 }

// MaxSkewMillis is how far a marker's timestamp may be ahead of a node's clock.
const MaxSkewMillis = 60_000

// Fingerprint is positive, and fits into a leader epoch. It is 0 for no offset.
func Fingerprint(o record.Offset) int32 {
	if o < 0 {
		return 0
	}
	return int32(o%math.MaxInt32) + 1
}

// Put writes h into a new marker.
func (h MarkerHint) Put(marker record.Batch) {
	record.SetBaseOffset(marker, record.Offset(h.LastAbort))
	if h.Stale {
		record.SetLeaderEpoch(marker, h.First) // a new marker has -1
	}
}

// hintOf reads the hint of a marker that is not appended yet.
func hintOf(marker record.Batch) MarkerHint {
	return MarkerHint{LastAbort: Abort(marker.BaseOffset()), Stale: marker.LeaderEpoch() >= 0, First: max(marker.LeaderEpoch(), 0)}
}
