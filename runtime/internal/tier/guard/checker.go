package guard

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// Checker looks for the cluster in the store again and again, and has the controller write its heartbeats.
// It lasts for one run of the tier's actor, and its fields belong to Pass.
type Checker struct {
	*Env
	guard              *Guard
	checks             retry.Step
	triedAt, checkedAt time.Time
	checkedFence       lineage.Fence
	checkedKeys        *[]string
}

// NewChecker returns a Checker whose failures are work of run.
func NewChecker(g *Guard, run *supervise.Run) *Checker {
	return &Checker{Env: g.Env, guard: g, checks: retry.Step{Work: run.Work("finding the cluster in the tier")}}
}

// Err is the failure of the last check. Any goroutine may call it.
func (c *Checker) Err() error { return c.checks.Err() }

// Leads reports whether this node writes for the whole cluster.
func (g *Guard) Leads(v *metadata.View) bool {
	return v.Controller == g.Cluster.Node() && !v.Paused() && v.State.Current().ID != 0 && g.Writable(v)
}

// Pass makes the check that is due.
func (c *Checker) Pass(ctx context.Context) {
	switch v := c.Cluster.View(); {
	case v.Paused() || !v.Uses(controller.Tiering):
		c.guard.writable.Store(0)
		c.guard.verified.Store(0)
		c.checks.Reset()
		if c.Cluster.IsController() && (v.Fence() != c.checkedFence || time.Since(c.checkedAt) >= c.guard.HeartbeatPeriod()) {
			c.checkedAt, c.checkedFence = time.Now(), v.Fence()
			_ = c.guard.ReportPaused(ctx) // it is repeated, and the fence fails the health already
		}
	case c.checks.Due() || time.Since(c.triedAt) >= c.guard.HeartbeatPeriod(): // after a longer backoff it would seem gone
		c.triedAt = time.Now()
		c.checks.Note(ctx, errors.Join(c.noteKeys(v), c.check(ctx)), c.Log, "find the cluster in the tier")
	}
}

// check lets the node upload once the guard has confirmed its store. The controller goes on to ask with each heartbeat.
func (c *Checker) check(ctx context.Context) (err error) {
	v := c.Cluster.View()
	id := uint64(v.State.Current().ID)
	if c.guard.undecided.Load() {
		id = 0
	}
	c.guard.writable.Store(id)
	switch {
	case !c.guard.Genuine(), c.guard.undecided.Load():
		err = c.guard.Confirm(ctx, nil)
	case !v.State.Published:
		c.guard.verified.Store(0)
	case c.guard.verified.Load() != id:
		if err = c.guard.Confirm(ctx, nil); err == nil {
			c.guard.verified.Store(id)
		}
	case c.Draining() && c.guard.beatRecently(): // another would delay the last restore point
	case c.guard.Leads(v) && time.Since(c.checkedAt) >= c.guard.HeartbeatPeriod() && c.Cluster.HasQuorum(ctx):
		if err = c.guard.Confirm(ctx, c.guard.Beat); err == nil {
			c.checkedAt = time.Now()
		}
	}
	switch {
	case err == nil:
		return c.Cluster.Incarnate(ctx)
	case errors.Is(err, catalog.ErrOtherStore) && c.guard.Leads(v):
		return c.changeStore(ctx, v, err)
	}
	return err
}

// noteKeys tells sluice encryption retire, which reads the data directory, what the catalog needs.
func (c *Checker) noteKeys(v *metadata.View) error {
	keys := v.Progress.Keys
	if !v.UsesStore() {
		keys = nil
	}
	if c.checkedKeys != nil && slices.Equal(keys, *c.checkedKeys) {
		return nil
	}
	if err := tierstore.WriteNeededKeys(c.Dir, keys); err != nil {
		return err
	}
	c.checkedKeys = &keys
	return nil
}

// changeStore moves a cluster to the store that all its nodes name, unless topics need the old one.
func (c *Checker) changeStore(ctx context.Context, v *metadata.View, missing error) error {
	switch {
	case v.HasTieredTopics():
		return missing
	case v.Progress.Store == c.Cluster.StoreID:
		return fmt.Errorf("%w. If its content is lost, start over with sluice restore --take-over-tier --accept-loss --yes", missing)
	case !c.Peers.AllNodes(ctx, func(r peer.Report) bool { return r.Store == c.Cluster.StoreID }):
		return missing
	}
	return c.Cluster.ForgetStore(ctx, metadata.Put(formerName(v.Progress.Store), formerState{v.State, v.Progress.Sequence}))
}

// formerName is the object of controller.TierKind with the state that the cluster had in a store
// which it has left. The new --tier may have been a typing error.
func formerName(storeID string) string { return "former-" + storeID }

// formerState is that object.
type formerState struct {
	metadata.State
	Sequence int64 `json:"sequence"` // of its last catalog there
}

// HasReturned reports that the cluster is about to start over in a store that it has left.
func (g *Guard) HasReturned(v *metadata.View) bool {
	_, left := v.Object(controller.TierKind, formerName(g.Cluster.StoreID))
	return left && !v.State.Published
}

// ResumeStore continues the backup that the cluster has left in this store, if that is still there.
func (g *Guard) ResumeStore(ctx context.Context, v *metadata.View) error {
	name := formerName(g.Cluster.StoreID)
	left, _ := metadata.Object[formerState](v.Image, name)
	former := left.State
	stored, err := g.Catalogs.Get(ctx, former.Current().ID)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, encryption.ErrKey), errors.Is(err, tierstore.ErrDamaged), len(v.State.Incarnations) > 1:
		return g.Cluster.Controller().AlterObjects(ctx, metadata.Remove(name))
	case err != nil:
		return err
	}
	switch owner, err := g.Catalogs.Liveness(ctx, stored.In); {
	case err != nil:
		return err
	case stored.Sequence > left.Sequence || !ownership.MayDisplace(owner, false): // this is a clone, and its original has stayed
		return g.Cluster.Controller().AlterObjects(ctx, metadata.Remove(name))
	}
	deleted := stored.Deleted
	for _, t := range stored.Topics { // some may have been deleted meanwhile
		deleted = append(deleted, controller.DeletedTopic{TopicSpec: t, At: time.Now().UnixMilli()})
	}
	for _, d := range deleted {
		_, exists := v.TopicByID(d.ID)
		if _, known := v.Object(controller.TierDeletedKind, d.ID.Hex()); exists || known {
			continue
		}
		if err := g.Cluster.Controller().AlterObjects(ctx, metadata.PutTombstone(d, 0)); err != nil {
			return err
		}
	}
	g.Log.Info("the cluster continues its earlier backup in this tier", "directory", former.Current().ID)
	former.Version = v.State.Version
	return g.Cluster.Controller().AlterObjects(ctx, former.Change(), metadata.Remove(name))
}

// LiveOwner returns the directory of a rival that may not be displaced, or 0.
func (g *Guard) LiveOwner(ctx context.Context, all []ownership.Claim, rival func(ownership.Claim) bool, force bool) (tierstore.IncarnationID, error) {
	for _, c := range all {
		if !rival(c) || !c.Current(all) || ownership.MayDisplace(ownership.Undecided, force) {
			continue
		}
		if owner, err := g.Catalogs.Liveness(ctx, c.Dir); !ownership.MayDisplace(owner, force) {
			return c.Dir, err
		}
	}
	return 0, nil
}

// CheckPrimaryGone fails if the store shows that another primary with the lineage l runs.
// A store that does not answer shows nothing: it may have been lost with that primary.
func (g *Guard) CheckPrimaryGone(ctx context.Context, l lineage.Lineage) error {
	primary, own := ownership.Claim{Lineage: l}, g.Cluster.View().State.Current().ID
	var alive tierstore.IncarnationID
	err := g.Silence.Await(ctx, admitTimeout, func(ctx context.Context) error {
		var all []catalog.Cluster
		err := backoff.Retry(ctx, retry.For(admitSilence), func() (err error) {
			all, err = g.Catalogs.Clusters(ctx)
			return err
		})
		if err == nil {
			alive, _ = g.LiveOwner(ctx, catalog.ClaimsOf(all), func(c ownership.Claim) bool { return c.Dir != own && c.Competes(primary) }, false)
		}
		return err
	})
	if err == nil && alive != 0 { // also if a look at its heartbeat has failed
		return fmt.Errorf("its heartbeats in the tier, in %s, are not known to have ended", alive)
	}
	return ctx.Err()
}

// Fence returns one that is set by the tier.
func Fence(kind lineage.FenceKind, format string, args ...any) lineage.Fence {
	return lineage.Fence{Kind: kind, By: ownership.ByTier, Why: fmt.Sprintf(format, args...)}
}

// CloneFence is for a cluster that shares its directory with another copy.
func CloneFence(in tierstore.IncarnationID) lineage.Fence {
	return Fence(lineage.Superseded, "another copy of these disks has written to %s in the tier. For a drill, run sluice restore --from-tier --rehearse here. "+
		"To go on here instead, stop the other copy, and see docs/operate/recover.md#a-fenced-cluster", in)
}

// fenceFor returns the fence that a verdict calls for, if any. in is the cluster's directory.
func fenceFor(verdict ownership.Verdict, in tierstore.IncarnationID) lineage.Fence {
	switch verdict.Action {
	case ownership.CatchUp:
		return Fence(lineage.Restoring, "the disks may be an old copy, and the cluster is catching up with the tier; sluice restore --from-tier shows the result")
	case ownership.StopForWriter:
		return CloneFence(in)
	case ownership.StopForCopy:
		return Fence(lineage.Superseded, "another copy of this cluster has replaced it, and has the directory %s in the tier. "+
			"If that copy is gone, continue from it with sluice restore --from-tier; if it was a drill, see docs/operate/recover.md#a-fenced-cluster", verdict.Copy.Dir)
	}
	return verdict.Fence
}
