package migrate

import (
	"github.com/sluicehq/sluice/persistence/internal/index"
	"github.com/sluicehq/sluice/persistence/internal/layout"
	"github.com/sluicehq/sluice/persistence/internal/writes"
)

// Store is what the store's own steps work on.
type Store struct {
	Logs  func() []*index.Log
	Queue writes.Queue
}

// Steps returns the store's part of the table.
//
// Small batches that formats 1 to 4 left in Badger need no step. They are valid in every format, and
// the packer moves them while the node serves.
func (s Store) Steps() []Step {
	return []Step{
		// Every offset gap in which a repair has dropped records has the reason layout.LostInRepair.
		{"name the losses of repairs", s.nameLosses},
	}
}

// lostInFirstRelease is what 2bd0d21 wrote for layout.LostInRepair.
const lostInFirstRelease = "given up in a repair"

func (s Store) nameLosses(progress Progress) error {
	var sets []layout.KV
	logs := s.Logs()
	for i, l := range logs {
		progress(i, len(logs))
		gaps, err := l.OffsetGaps()
		if err != nil {
			return err
		}
		for _, gap := range gaps {
			if gap.Why == lostInFirstRelease {
				sets = append(sets, layout.EncodeOffsetGap(l.GID, gap.Span, layout.LostInRepair))
			}
		}
	}
	if len(sets) == 0 {
		return nil
	}
	return writes.SetAll(s.Queue, sets)
}
