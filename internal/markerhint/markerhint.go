// Package markerhint lets a partition tell, after a loss, which transaction a commit marker ends,
// although its producer keeps one epoch for many.
//
// A hint travels in the two header fields that a leader overwrites, so earlier releases ignore it.
package markerhint

import "github.com/sluicehq/sluice/persistence/record"

// Hint is what a coordinator knows besides the marker.
type Hint struct {
	// LastAbort is the offset of the epoch's last abort marker in the partition; 0: none.
	LastAbort record.Offset
	// Stale says that the coordinator may have lost later transactions of the producer.
	Stale bool
}

// MaxSkewMillis is how far a marker's timestamp may be ahead of a node's clock.
const MaxSkewMillis = 60_000

// staleEpoch replaces the leader epoch of a new marker, which is -1.
const staleEpoch = 0

// Put writes h into a new marker.
func (h Hint) Put(marker record.Batch) {
	record.SetBaseOffset(marker, h.LastAbort)
	if h.Stale {
		record.SetLeaderEpoch(marker, staleEpoch)
	}
}

// Of reads the hint of a marker that is not appended yet.
func Of(marker record.Batch) Hint {
	return Hint{LastAbort: marker.BaseOffset(), Stale: marker.LeaderEpoch() == staleEpoch}
}
