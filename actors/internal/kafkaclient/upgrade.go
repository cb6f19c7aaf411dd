package kafkaclient

import (
	"math"
	"os"
	"time"

	"github.com/sluicehq/sluice/internal/topic/topiccopy"
)

// The checkpoints of earlier releases name no copy, and their commitments may lack the group, the cluster
// and the time. An empty group or cluster needs no conversion: changeTo takes it for the present one.

// unlabeled is nil for a checkpoint that names its copy.
func unlabeled(at Position) *topiccopy.Unlabeled {
	if at.Copy != 0 {
		return nil
	}
	// The epoch may be that of the log's end, and not of a record. So only later records must have reached it.
	return &topiccopy.Unlabeled{Known: at.Offset > 0 && at.Epoch > 0, From: at.Offset, End: math.MaxInt64, Epoch: at.Epoch}
}

// undatedLastSeen is committer.lastSeen for commitments without a time: when their file was written, or zero.
func undatedLastSeen(file string) time.Time {
	info, err := os.Stat(file)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
