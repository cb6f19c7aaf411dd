package lineage

import "time"

// Clients, sinks and hosts remember numbers that the parent gave out after the branch, so a
// generation continues beyond them. The gaps grow with the time that it has not seen, which also
// keeps two restores of one backup apart.
const (
	// OffsetGapMin is the least OffsetGap.
	OffsetGapMin     = 1 << 24
	offsetsPerSecond = 1_000_000
	offsetGapMax     = 1 << 40 // feeders have 46 bits for a channel's position

	termGapMin = 1000
	termGapMax = 1 << 24 // leader epochs have 31 bits

	versionGapMin = 100
)

func seconds(d time.Duration) int64 { return int64(max(d, 0) / time.Second) }

// OffsetGap is how many offsets a partition skips.
func OffsetGap(unseen time.Duration) int64 {
	return min(OffsetGapMin+seconds(unseen)*offsetsPerSecond, offsetGapMax)
}

// TermGap is how many Raft terms, and so leader epochs, a partition skips.
func TermGap(unseen time.Duration) int64 { return min(termGapMin+seconds(unseen), termGapMax) }

func versionGap(unseen time.Duration) int { return versionGapMin + int(seconds(unseen)) }
