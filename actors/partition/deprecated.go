package partition

import (
	"context"

	"github.com/sluicehq/sluice/persistence/partitionlog"
)

// Deprecated: use SaveState.
func (l TierLog) HostPositions() []partitionlog.HostPosition { return l.SaveState().Hosts }

// Deprecated: use EndRestore.
func (m MirrorRef) EndTransactions(ctx context.Context, hosts ...partitionlog.HostPosition) error {
	return m.EndRestore(ctx, SavedState{Hosts: hosts})
}
