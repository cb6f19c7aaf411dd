package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
)

// graceName is the object of controller.TierKind with the backupGrace.
const graceName = "backup-grace"

// backupGrace is in the metadata, so that a start which omits a flag deletes nothing.
type backupGrace struct {
	Period time.Duration `json:"period"`
	// Since is when no node had --tier-backup any more; zero while one has.
	Since time.Time `json:"since,omitzero"`
}

// step takes the present period, and whether a node may have --tier-backup. It reports that the backup ends.
func (g backupGrace) step(period time.Duration, wanted bool, now time.Time) (_ backupGrace, ends bool) {
	if wanted {
		return backupGrace{Period: period}, false
	}
	since := cmp.Or(g.Since, now)
	return backupGrace{period, since}, now.Sub(since) >= period
}

// grace is how long a deleted topic is kept, and a backup that no node asks for.
func (e *env) grace(v *view) time.Duration {
	if !e.GraceOmitted {
		return e.Grace
	}
	stored, _ := object[backupGrace](v.Image, graceName)
	return max(e.Grace, stored.Period)
}

// switchBackup starts the backup if this node asks for it, and ends it once no node has for the grace period.
func (k *keeper) switchBackup(ctx context.Context, v *view) error {
	switch {
	case v.BackedUp() && k.leads(v):
		return k.reviewBackup(ctx, v)
	case !v.BackedUp() && k.Backup && !v.paused():
		return k.beginBackup(ctx, v)
	}
	return nil
}

// switchDue is true once in each heartbeat period.
func (k *keeper) switchDue() bool {
	if time.Since(k.switchedAt) < k.heartbeatPeriod() {
		return false
	}
	k.switchedAt = time.Now()
	return true
}

func (k *keeper) reviewBackup(ctx context.Context, v *view) error {
	wanted := k.Backup
	if !wanted {
		if !k.switchDue() {
			return nil
		}
		reports, err := k.askAll(ctx, reportTimeout, PeerRequest{})
		for _, r := range reports {
			wanted = wanted || r.Backup
		}
		if !wanted && err != nil { // the silent node may have the flag
			return nil
		}
	}
	was, _ := object[backupGrace](v.Image, graceName)
	switch next, ends := was.step(k.grace(v), wanted, time.Now()); {
	case ends:
		k.Log.Warn("no node has had --tier-backup for --tier-backup-grace; deleting the backup")
		return k.controller().AlterObjects(ctx, put(droppedName, true), remove(controller.TierBackup), put(graceName, backupGrace{Period: next.Period}))
	case next != was:
		return k.controller().AlterObjects(ctx, put(graceName, next))
	}
	return nil
}

// describeGrace warns of a backup that is about to end.
func (k *keeper) describeGrace(v *view, status *TierStatus) {
	if g, _ := object[backupGrace](v.Image, graceName); v.BackedUp() && !k.Backup && !g.Since.IsZero() {
		status.warn("no node has --tier-backup, so the backup goes on only until %s, and is then deleted; put the flag back, or delete it now with --tier-backup-grace 0s", timestamp(g.Since.Add(g.Period)))
	}
}

func (k *keeper) beginBackup(ctx context.Context, v *view) error {
	if (!v.inUse() || k.backupWaits.Load() != nil) && !k.switchDue() {
		return nil
	}
	if !v.inUse() {
		// Empty nodes beside another cluster's files may be about to restore it, with read access only.
		if others, err := k.catalogs.Incarnations(ctx); err != nil || len(others) > 0 {
			k.besideOthers.Store(len(others) > 0)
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
	_ = k.controller().Enable(ctx, controller.FeatureRefill) // purgePass repeats it
	return k.controller().AlterObjects(ctx, put(controller.TierBackup, true), remove(droppedName))
}
