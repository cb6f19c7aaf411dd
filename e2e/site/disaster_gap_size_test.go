package site

import (
	"fmt"

	"github.com/sluicehq/sluice/runtime/admin"
)

// checkGapSizes wants a gap in each partition that was refilled after a crash, and none on empty
// nodes after a clean stop.
func checkGapSizes(restored admin.TierRestored, end ending) error {
	for _, p := range restored.Partitions {
		if p.Next > 0 && (p.Gap > 0) != (end == killed) {
			return fmt.Errorf("after the ending %q, %s-%d has a gap of %d offsets", end, p.Topic, p.Partition, p.Gap)
		}
	}
	return nil
}
