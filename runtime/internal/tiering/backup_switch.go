package tiering

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// switchBackup starts the backup if this node asks for it, and ends it once no node does.
func (k *keeper) switchBackup(ctx context.Context, v *view) error {
	if v.paused() || k.Backup == v.BackedUp() || !k.Backup && !k.leads(v) {
		return nil
	}
	if !k.Backup || !v.inUse() || k.backupWaits.Load() != nil {
		if time.Since(k.switchedAt) < k.heartbeatPeriod() {
			return nil
		}
		k.switchedAt = time.Now()
	}
	if !k.Backup {
		if !k.allNodes(ctx, func(r PeerReport) bool { return !r.Backup }) {
			return nil
		}
		k.Log.Warn("no node has --tier-backup any more; deleting the backup")
		return k.controller().AlterObjects(ctx, put(droppedName, true), remove(controller.TierBackup))
	}
	if !v.inUse() {
		// Empty nodes beside another cluster's files may be about to restore it, with read access only.
		if others, err := k.catalogs.Incarnations(ctx); err != nil || len(others) > 0 {
			return err
		}
	}
	for _, f := range []controller.Feature{controller.FeatureRecovery, controller.FeatureTiering} {
		err := k.controller().Enable(ctx, f)
		if refused, ok := errors.AsType[*controller.Refusal](err); ok { // a rolling upgrade waits for health after each node
			k.backupWaits.Store(&refused.Why)
			return nil
		}
		if err != nil {
			return fmt.Errorf("--tier-backup: %w", err)
		}
	}
	return k.controller().AlterObjects(ctx, put(controller.TierBackup, true), remove(droppedName))
}
