// Package backup keeps the cluster's state in the store, on the controller: it writes the catalog, makes
// restore points, and purges deleted topics. The records are uploaded by package upload.
package backup

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// Env is what a Keeper needs of its node.
type Env struct {
	Cluster  *metadata.Cluster
	Guard    *guard.Guard
	Peers    *peer.Client
	Tier     *tierstore.Tier
	Catalogs catalog.Store
	Disk     *persistence.Store
	Log      *slog.Logger
	Leaders  func() *broker.Leaders
	Client   func() (*kgo.Client, error)
	// Backup and Interval are as in tier.Options.
	Backup   bool
	Interval time.Duration
}

// Keeper runs what concerns the whole cluster. Each of its passes has a goroutine, which owns the
// fields that are named after it.
type Keeper struct {
	*Env
	checker *guard.Checker
	// publisher is nil unless this node is the controller, and may write.
	publisher atomic.Pointer[publisher]

	writes     retry.Step
	switchedAt time.Time
	// besideOthers says that the cluster was empty, and has found other clusters in the store.
	besideOthers atomic.Bool
	pointWork    *supervise.Work

	groups retry.Step // belongs to PointPass

	purges retry.Step
	purger *purger
}

// NewKeeper returns a Keeper for one run of the tier's actor.
func NewKeeper(e *Env, checker *guard.Checker, run *supervise.Run) *Keeper {
	k := &Keeper{Env: e, checker: checker}
	k.writes.Work = run.Work("writing the catalog")
	k.pointWork = run.Work("making a restore point")
	k.groups.Work = run.Work("putting back the groups' offsets after a repair")
	k.purges.Work = run.Work("purging deleted topics")
	return k
}

// CatalogPass writes the catalog if the metadata has changed.
func (k *Keeper) CatalogPass(ctx context.Context) {
	v, p := k.Cluster.View(), k.publisher.Load()
	switch {
	case !k.Guard.Leads(v):
		p = nil
	case p == nil || p.in != v.State.Current().ID:
		p = newPublisher(k.Env, v)
	}
	if was := k.publisher.Swap(p); was != nil && was != p {
		was.retired.Store(true)
	}
	if p != nil && v.BackedUp() {
		k.pointWork.Blocked(p.points.overdue(k.Interval, time.Now()))
	} else {
		k.pointWork.Done()
	}
	if !k.writes.Due() {
		return
	}
	err := k.switchBackup(ctx, v)
	if err == nil && p != nil {
		err = p.publish(ctx, nil)
	}
	k.writes.Note(ctx, err, k.Log, "write the catalog")
}

// PointPass makes a restore point if one is due.
func (k *Keeper) PointPass(ctx context.Context) {
	v, p := k.Cluster.View(), k.publisher.Load()
	if !v.UsesStore() || v.Paused() {
		k.groups.Reset()
		return
	}
	if !k.groups.Due() {
		return
	}
	err := k.refillGroups(ctx, v)
	k.groups.Note(ctx, err, k.Log, "put back the groups' offsets")
	if err == nil && p != nil {
		p.points.pass(ctx)
	}
}

// PurgePass deletes from the store what the cluster has dropped.
func (k *Keeper) PurgePass(ctx context.Context) {
	v := k.Cluster.View()
	if !k.Guard.Leads(v) || v.Order != nil || v.State.Published && !k.Guard.Verified(v) {
		k.purger = nil
		k.purges.Reset()
		return
	}
	if k.purger == nil {
		k.purger = newPurger(k.Env)
	}
	if k.purges.Due() {
		k.purges.Note(ctx, k.purger.pass(ctx, v), k.Log, "purge deleted topics")
	}
}

// Describe adds the restore point to status, and what an operator must know of the whole cluster.
func (k *Keeper) Describe(status *tierapi.TierStatus) {
	for _, err := range []error{k.checker.Err(), k.writes.Err(), k.purges.Err()} {
		if err != nil {
			status.Failing++
		}
	}
	v := k.Cluster.View()
	if v.UsesStore() && !v.Paused() && v.State.Current().ID != 0 {
		if ms := k.Guard.Point.Load(); ms > 0 {
			status.RestorePoint = time.UnixMilli(ms).UTC()
		}
		since := cmp.Or(status.RestorePoint, time.UnixMicro(v.State.Current().Since))
		status.Backup, status.RestorePointAgeSeconds = v.BackedUp(), max(time.Since(since), time.Millisecond).Seconds()
		status.RestorePointLacks, _ = metadata.Object[string](v.Image, metadata.LacksName)
	}
	if status.RestorePointLacks != "" {
		tierapi.Warn(status, "the last restore point lacks %s, which had no leader; the tier keeps what was uploaded before", status.RestorePointLacks)
	}
	k.describeGrace(v, status)
	lastRefill, _ := metadata.Object[tierapi.TierRestored](v.Image, metadata.RefilledName)
	describeRefill(status, lastRefill, k.Cluster.Grace(v), time.Now())
	switch {
	case v.Fence().Set(): // it speaks for itself
	case k.Guard.Undecided():
		tierapi.Warn(status, "uploads wait: the cluster is %s", guard.WatchingForOriginal)
	case v.RestoreIncomplete():
		tierapi.Warn(status, "a restore from the tier is not complete; sluice restore --from-tier finishes it")
	case k.besideOthers.Load() && !v.InUse() && !v.BackedUp():
		tierapi.Warn(status, "this cluster is empty, and its tier has another one; to get that back, run sluice restore --from-tier before clients connect")
	case len(v.State.Unused) > 0:
		tierapi.Warn(status, "the tier keeps records that this cluster lacks: %s; see sluice restore --take-over-tier --dry-run", v.State.Unused[0])
	case len(v.State.WithOwnership(false)) > 0:
		tierapi.Warn(status, "this cluster was restored, and deletes nothing that it found in the tier; once you have checked it, see sluice restore --take-over-tier --dry-run")
	}
}

// FinalPoint makes the restore point for a node that stops.
func (k *Keeper) FinalPoint(ctx context.Context) error {
	v, p := k.Cluster.View(), k.publisher.Load()
	if p == nil || !v.State.Published || k.Backup && !v.BackedUp() {
		return cmp.Or(k.writes.Err(), k.checker.Err(), controller.ErrNotController)
	}
	if err := p.points.make(ctx, final); err != nil {
		return err
	}
	return k.Guard.Confirm(ctx, k.Guard.Beat) // it has the point's time
}

// describeRefill warns of what the last incomplete refill has lost, for the grace period.
func describeRefill(status *tierapi.TierStatus, last tierapi.TierRestored, grace time.Duration, now time.Time) {
	if until := last.Finished.Add(grace); now.Before(until) {
		for _, loss := range last.Losses() {
			tierapi.Warn(status, "after a refill from the tier, %s; the nodes' logs name any other partitions, and this warning ends at %s", loss, tierapi.Timestamp(until))
		}
	}
}

// switchBackup starts the backup if this node asks for it, and ends it once no node has for the grace period.
func (k *Keeper) switchBackup(ctx context.Context, v *metadata.View) error {
	switch {
	case v.BackedUp() && k.Guard.Leads(v):
		return k.reviewBackup(ctx, v)
	case !v.BackedUp() && k.Backup && !v.Paused():
		return k.beginBackup(ctx, v)
	}
	return nil
}

// switchDue is true once in each heartbeat period.
func (k *Keeper) switchDue() bool {
	if time.Since(k.switchedAt) < k.Guard.HeartbeatPeriod() {
		return false
	}
	k.switchedAt = time.Now()
	return true
}

func (k *Keeper) reviewBackup(ctx context.Context, v *metadata.View) error {
	wanted := k.Backup
	if !wanted {
		if !k.switchDue() {
			return nil
		}
		reports, err := k.Peers.AskAll(ctx, peer.ReportTimeout, peer.Request{})
		for _, r := range reports {
			wanted = wanted || r.Backup
		}
		if !wanted && err != nil { // the silent node may have the flag
			return nil
		}
	}
	was, _ := metadata.Object[metadata.BackupGrace](v.Image, metadata.GraceName)
	switch next, ends := was.Step(k.Cluster.Grace(v), wanted, time.Now()); {
	case ends:
		k.Log.Warn("no node has had --tier-backup for --tier-backup-grace; deleting the backup")
		return k.Cluster.Controller().AlterObjects(ctx, metadata.Put(metadata.DroppedName, true), metadata.Remove(controller.TierBackup), metadata.Put(metadata.GraceName, metadata.BackupGrace{Period: next.Period}))
	case next != was:
		return k.Cluster.Controller().AlterObjects(ctx, metadata.Put(metadata.GraceName, next))
	}
	return nil
}

// describeGrace warns of a backup that is about to end.
func (k *Keeper) describeGrace(v *metadata.View, status *tierapi.TierStatus) {
	if g, _ := metadata.Object[metadata.BackupGrace](v.Image, metadata.GraceName); v.BackedUp() && !k.Backup && !g.Since.IsZero() {
		tierapi.Warn(status, "no node has --tier-backup, so the backup goes on only until %s, and is then deleted; put the flag back, or delete it now with --tier-backup-grace 0s", tierapi.Timestamp(g.Since.Add(g.Period)))
	}
}

func (k *Keeper) beginBackup(ctx context.Context, v *metadata.View) error {
	if !v.InUse() && !k.switchDue() {
		return nil
	}
	if !v.InUse() {
		// Empty nodes beside another cluster's files may be about to restore it, with read access only.
		if others, err := k.Catalogs.Incarnations(ctx); err != nil || len(others) > 0 {
			k.besideOthers.Store(len(others) > 0)
			return err
		}
	}
	if err := k.Cluster.Controller().Use(ctx, controller.Tiering); err != nil {
		return fmt.Errorf("--tier-backup: %w", err)
	}
	return k.Cluster.Controller().AlterObjects(ctx, metadata.Put(controller.TierBackup, true), metadata.Remove(metadata.DroppedName))
}
