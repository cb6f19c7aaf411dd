package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/service"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// keeper runs what concerns the whole cluster. Each of its passes has a goroutine, which owns the
// fields that are named after it.
type keeper struct {
	*env
	guard *guard
	// publisher is nil unless this node is the controller, and may write.
	publisher atomic.Pointer[publisher]

	checks             retry
	triedAt, checkedAt time.Time
	checkedFence       lineage.Fence
	checkedKeys        *[]string

	writes     retry
	switchedAt time.Time
	// backupWaits is why the backup could not begin when this node last tried.
	backupWaits atomic.Pointer[string]
	// besideOthers says that the cluster was empty, and has found other clusters in the store.
	besideOthers atomic.Bool
	pointWork    *supervise.Work

	groups retry // belongs to pointPass

	purges   retry
	purger   *purger
	probedAt time.Time
}

func newKeeper(e *env, g *guard, run *service.Run) *keeper {
	k := &keeper{env: e, guard: g}
	k.checks.work = run.Work("finding the cluster in the store")
	k.writes.work = run.Work("writing the catalog")
	k.pointWork = run.Work("making a restore point")
	k.groups.work = run.Work("putting back the groups' offsets after a repair")
	k.purges.work = run.Work("purging deleted topics")
	return k
}

// leads reports whether this node writes for the whole cluster.
func (k *keeper) leads(v *view) bool {
	id := uint64(v.state.current().ID)
	return v.Controller == k.Broker().Node() && !v.paused() && id != 0 && id == k.writable.Load()
}

func (k *keeper) checkPass(ctx context.Context) {
	switch v := k.view(); {
	case v.paused() || !v.Enabled(controller.FeatureTiering):
		k.writable.Store(0)
		k.verified.Store(0)
		k.checks.reset()
		if k.isController() && (v.Fence() != k.checkedFence || time.Since(k.checkedAt) >= k.heartbeatPeriod()) {
			k.checkedAt, k.checkedFence = time.Now(), v.Fence()
			_ = k.guard.reportPaused(ctx) // it is repeated, and the fence fails the health already
		}
	case k.checks.due() || time.Since(k.triedAt) >= k.heartbeatPeriod(): // after a longer backoff it would seem gone
		k.triedAt = time.Now()
		k.checks.note(ctx, errors.Join(k.noteKeys(v), k.check(ctx)), k.Log, "find the cluster in the store")
	}
}

// check lets the node upload once the guard has confirmed its store. The controller goes on to ask with each heartbeat.
func (k *keeper) check(ctx context.Context) (err error) {
	v := k.view()
	id := uint64(v.state.current().ID)
	if k.guard.undecided.Load() {
		id = 0
	}
	k.writable.Store(id)
	switch {
	case !k.genuine.Load(), k.guard.undecided.Load():
		err = k.guard.confirm(ctx, nil)
	case !v.state.Published:
		k.verified.Store(0)
	case k.verified.Load() != id:
		if err = k.guard.confirm(ctx, nil); err == nil {
			k.verified.Store(id)
		}
	case k.draining.Load() && k.guard.beatRecently(): // another would delay the last restore point
	case k.leads(v) && time.Since(k.checkedAt) >= k.heartbeatPeriod() && k.hasQuorum(ctx):
		if err = k.guard.confirm(ctx, k.guard.beat); err == nil {
			k.checkedAt = time.Now()
		}
	}
	switch {
	case err == nil:
		return k.incarnate(ctx)
	case errors.Is(err, catalog.ErrOtherStore) && k.leads(v):
		return k.changeStore(ctx, v, err)
	}
	return err
}

// changeStore moves a cluster to the store that all its nodes name, unless topics need the old one.
func (k *keeper) changeStore(ctx context.Context, v *view, missing error) error {
	switch {
	case v.hasTieredTopics():
		return missing
	case v.progress.Store == k.storeID():
		return fmt.Errorf("%w. If its content is lost, start over with sluice restore --take-over-tier --accept-loss --yes", missing)
	case !k.allNodes(ctx, func(r PeerReport) bool { return r.Store == k.storeID() }):
		return missing
	}
	return k.forgetStore(ctx, put(formerName(v.progress.Store), formerState{v.state, v.progress.Sequence}))
}

// forgetStore has the cluster start over in the store that its nodes have now.
func (e *env) forgetStore(ctx context.Context, changes ...controller.ObjectChange) error {
	changes = append(changes, remove(reportName))
	for _, o := range e.view().Objects(controller.TierDeletedKind) {
		changes = append(changes, controller.ObjectChange{Kind: o.Kind, Name: o.Name})
	}
	return e.alter(ctx, func(s *state) bool {
		e.Log.Warn("the cluster starts over in this store; delete its directories in the old one", "directories", idsOf(s.Incarnations))
		*s = state{version: s.version}
		return true
	}, changes...)
}

// noteKeys tells sluice encryption retire, which reads the data directory, what the catalog needs.
func (k *keeper) noteKeys(v *view) error {
	keys := v.progress.Keys
	if !v.usesStore() {
		keys = nil
	}
	if k.checkedKeys != nil && slices.Equal(keys, *k.checkedKeys) {
		return nil
	}
	if err := tiered.WriteNeededKeys(k.Dir, keys); err != nil {
		return err
	}
	k.checkedKeys = &keys
	return nil
}

func (k *keeper) catalogPass(ctx context.Context) {
	v, p := k.view(), k.publisher.Load()
	switch {
	case !k.leads(v):
		p = nil
	case p == nil || p.in != v.state.current().ID:
		p = newPublisher(k.guard, v)
	}
	if was := k.publisher.Swap(p); was != nil && was != p {
		was.retired.Store(true)
	}
	if p != nil && v.BackedUp() {
		k.pointWork.Blocked(p.points.overdue(k.Interval, time.Now()))
	} else {
		k.pointWork.Done()
	}
	if !k.writes.due() {
		return
	}
	err := k.switchBackup(ctx, v)
	if err == nil && p != nil {
		err = p.publish(ctx, nil)
	}
	k.writes.note(ctx, err, k.Log, "write the catalog")
}

func (k *keeper) pointPass(ctx context.Context) {
	v, p := k.view(), k.publisher.Load()
	if !v.usesStore() || v.paused() {
		k.groups.reset()
		return
	}
	if !k.groups.due() {
		return
	}
	err := k.refillGroups(ctx, v)
	k.groups.note(ctx, err, k.Log, "put back the groups' offsets")
	if err == nil && p != nil {
		p.points.pass(ctx)
	}
}

func (k *keeper) purgePass(ctx context.Context) {
	v := k.view()
	if !k.leads(v) || v.order != nil || v.state.Published && k.verified.Load() != k.writable.Load() {
		k.purger = nil
		k.purges.reset()
		return
	}
	if time.Since(k.probedAt) >= k.heartbeatPeriod() {
		_ = k.controller().Enable(ctx, controller.FeatureRefill) // refused until all nodes are upgraded
		_ = k.controller().Enable(ctx, controller.FeatureTierMerge)
		k.probedAt = time.Now()
	}
	if k.purger == nil {
		k.purger = newPurger(k.guard)
	}
	if k.purges.due() {
		k.purges.note(ctx, k.purger.pass(ctx, v), k.Log, "purge deleted topics")
	}
}

func (k *keeper) describe(status *TierStatus) {
	for _, step := range []*retry{&k.checks, &k.writes, &k.purges} {
		if step.err() != nil {
			status.Failing++
		}
	}
	v := k.view()
	if v.usesStore() && !v.paused() && v.state.current().ID != 0 {
		if ms := k.guard.point.Load(); ms > 0 {
			status.RestorePoint = time.UnixMilli(ms).UTC()
		}
		since := cmp.Or(status.RestorePoint, time.UnixMicro(v.state.current().Since))
		status.Backup, status.RestorePointAgeSeconds = v.BackedUp(), max(time.Since(since), time.Millisecond).Seconds()
		status.RestorePointLacks, _ = object[string](v.Image, lacksName)
	}
	if status.RestorePointLacks != "" {
		status.warn("the last restore point lacks %s, which had no leader; the tier keeps what was uploaded before", status.RestorePointLacks)
	}
	k.describeGrace(v, status)
	lastRefill, _ := object[TierRestored](v.Image, refilledName)
	describeRefill(status, lastRefill, k.grace(v), time.Now())
	if why := k.backupWaits.Load(); why != nil && !v.BackedUp() {
		status.warn("--tier-backup has not begun: %s", *why)
	}
	switch {
	case v.Fence().Set(): // it speaks for itself
	case k.guard.undecided.Load():
		status.warn("uploads wait: the cluster is %s", watchingForOriginal)
	case v.state.Restoring || v.order != nil:
		status.warn("a restore from the tier is not complete; sluice restore --from-tier finishes it")
	case k.besideOthers.Load() && !v.inUse() && !v.BackedUp():
		status.warn("this cluster is empty, and its tier has another one; to get that back, run sluice restore --from-tier before clients connect")
	case len(v.state.Unused) > 0:
		status.warn("the tier keeps records that this cluster lacks: %s; see sluice restore --take-over-tier --dry-run", v.state.Unused[0])
	case len(v.state.withOwnership(false)) > 0:
		status.warn("this cluster was restored, and deletes nothing that it found in the tier; once you have checked it, see sluice restore --take-over-tier --dry-run")
	}
}
