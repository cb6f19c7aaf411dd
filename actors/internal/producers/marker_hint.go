package producers

import "github.com/sluicehq/sluice/persistence/record"

// MarkerHint is what a coordinator knows besides the marker. It lets a partition tell, after a loss,
// which transaction a commit marker ends, although its producer keeps one epoch for many.
//
// A hint travels in the two header fields that a leader overwrites, so earlier releases ignore it.
type MarkerHint struct {
	// LastAbort is the epoch's last abort marker in the partition.
	LastAbort Abort
	// Stale says that the coordinator may have lost later transactions of the producer.
	Stale bool
}

// Abort places an abort marker: by its offset, or if that is unknown, by a negated time. 0: none.
type Abort int64

// AbortAfter is the producer's first marker after a time, in ms since the Unix epoch.
func AbortAfter(ms int64) Abort { return Abort(-ms) }

// After returns the time of an AbortAfter.
func (a Abort) After() (ms int64, byTime bool) { return -int64(a), a < 0 }

// MaxSkewMillis is how far a marker's timestamp may be ahead of a node's clock.
const MaxSkewMillis = 60_000

// staleEpoch replaces the leader epoch of a new marker, which is -1.
const staleEpoch = 0

// Put writes h into a new marker.
func (h MarkerHint) Put(marker record.Batch) {
	record.SetBaseOffset(marker, record.Offset(h.LastAbort))
	if h.Stale {
		record.SetLeaderEpoch(marker, staleEpoch)
	}
}

// hintOf reads the hint of a marker that is not appended yet.
func hintOf(marker record.Batch) MarkerHint {
	return MarkerHint{LastAbort: Abort(marker.BaseOffset()), Stale: marker.LeaderEpoch() == staleEpoch}
}
