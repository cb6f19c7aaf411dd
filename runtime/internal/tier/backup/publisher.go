package backup

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/period"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence/encryption"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/guard"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/retry"
)

// publisher writes the catalog of one incarnation, for as long as its node is the controller.
type publisher struct {
	*Env
	in      tierstore.IncarnationID
	points  *points
	retired atomic.Bool

	writing sync.Mutex // guards the rest
	// last is the catalog in the store, or at first a predecessor's; nil until that is read.
	last *catalog.Catalog
	// unreadable says that the store has a catalog which this node cannot carry the point over from.
	unreadable bool
	// These are what last was compared with, and when it was written.
	image     *controller.Image
	keys      string
	writtenAt time.Time
}

func newPublisher(e *Env, v *metadata.View) *publisher {
	p := &publisher{Env: e, in: v.State.Current().ID}
	p.points = &points{publisher: p, outages: newOutages(e.Interval), since: time.Now()}
	return p
}

// sample is what a round has found.
type sample struct {
	highWatermarks map[controller.TopicID][]record.Offset
	// point is nil unless the round is complete. backup says that it has covered all topics.
	point  *catalog.Point
	backup bool
	groups []catalog.Group
}

// load reads the restore point that earlier controllers have made.
func (p *publisher) load(ctx context.Context, v *metadata.View) error {
	for _, in := range catalog.IDsOf(v.State.Incarnations) {
		if in != p.in && !slices.Contains(v.State.Replaces, in) {
			continue
		}
		stored, err := p.Catalogs.Get(ctx, in)
		switch {
		case err == nil:
			p.last = &stored.Catalog
			status, _ := p.Catalogs.Status(ctx, in) // without it the point seems older
			p.points.set(stored.Point, status.PointOf(stored.Catalog))
			return nil
		case errors.Is(err, encryption.ErrKey), errors.Is(err, tierstore.ErrDamaged):
			p.unreadable = v.State.Published
		case !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	p.last = &catalog.Catalog{}
	return nil
}

// publish writes the catalog if the metadata or found, which may be nil, changes it.
func (p *publisher) publish(ctx context.Context, found *sample) error {
	p.writing.Lock()
	defer p.writing.Unlock()
	v := p.Cluster.View()
	switch {
	case v.Paused() || v.State.Current().ID != p.in:
		return retry.ErrPaused
	case p.Guard.HasReturned(v):
		return cmp.Or(p.Guard.ResumeStore(ctx, v), retry.ErrPaused)
	case !v.UsesStore():
		return p.setPublished(ctx, v, false)
	case p.last == nil:
		if err := p.load(ctx, v); err != nil {
			return err
		}
	}
	if p.unreadable && (found == nil || found.point == nil) {
		return nil // the stored offsets are better than none
	}
	var keys string
	if cipher := p.Disk.Cipher(); cipher != nil {
		keys = cipher.Wrapped().String()
	}
	rewriteDue := time.Since(p.writtenAt) > period.TierCatalog.Duration() // somebody may have deleted it
	period.TierCatalog.FiredOnceIf(rewriteDue && !p.writtenAt.IsZero(), p.writtenAt)
	forced := rewriteDue || keys != p.keys || !v.State.Published
	if !forced && found == nil && v.Image == p.image {
		return nil
	}
	next, changed := nextCatalog(*p.last, p.describe(v), found)
	if forced || changed {
		if err := p.write(ctx, v, &next); err != nil {
			return err
		}
		p.writtenAt = time.Now()
	}
	p.last, p.unreadable = &next, false
	p.image, p.keys = v.Image, keys
	p.points.set(next.Point, next.Point.At)
	return p.setPublished(ctx, v, true)
}

// describe returns the part of the catalog that comes from the metadata.
func (p *publisher) describe(v *metadata.View) catalog.Catalog {
	c := catalog.Catalog{
		Cluster: v.ClusterID, Lineage: v.Lineage, Incarnations: v.State.Incarnations, Unused: v.State.Unused, Backup: v.BackedUp(),
		Items: catalog.Carried(v.Items(), v.BackedUp()), Defaults: p.Cluster.Inherited(v), Deleted: v.Tombstones(p.Cluster.Grace(v), time.Now()), Grace: p.Cluster.Grace(v),
	}
	c.Nodes = v.Nodes()
	for _, t := range v.Topics() {
		if !t.Internal {
			c.Topics = append(c.Topics, t.Spec())
		}
	}
	return c
}

// nextCatalog completes next from found, which may be nil, or else from last. It reports whether
// the result differs from last by more than the time of its point. A new point has no Sequence yet.
func nextCatalog(last, next catalog.Catalog, found *sample) (_ catalog.Catalog, changed bool) {
	found = cmp.Or(found, &sample{})
	next.Sequence, next.Groups, next.Point = last.Sequence, last.Groups, last.Point
	next.KeepDeletedGroups(&last)
	if next.Backup && !last.Backup {
		next.Point.At = time.Time{} // it has covered only tiered topics
	}
	known := map[controller.TopicID][]record.Offset{} // a name may be another topic's now
	for _, t := range last.Topics {
		known[t.ID] = last.HighWatermarks[t.Name]
	}
	for id, ends := range found.highWatermarks {
		known[id] = keepKnown(known[id], ends)
	}
	next.HighWatermarks = map[string][]record.Offset{}
	for _, t := range next.Topics {
		if known[t.ID] != nil {
			next.HighWatermarks[t.Name] = known[t.ID]
		}
	}
	if found.point == nil || found.backup != next.Backup {
		return next, !reflect.DeepEqual(next, last)
	}
	next.Groups = found.groups
	next.Point.Topics, next.Point.TransactionalIDs = found.point.Topics, found.point.TransactionalIDs
	next.Point.Outcomes, next.Point.Offline = found.point.Outcomes, found.point.Offline
	keepOffline(&next, &last)
	changed = next.Point.At.IsZero() || !reflect.DeepEqual(next, last)
	next.Point.At = found.point.At
	if changed {
		next.Point.Sequence = 0
	}
	return next, changed
}

// keepKnown returns ends, with the last known value for each partition that had no leader.
func keepKnown(known, ends []record.Offset) []record.Offset {
	ends = slices.Clone(ends)
	for index := range min(len(known), len(ends)) {
		if ends[index] < 0 {
			ends[index] = known[index]
		}
	}
	return ends
}

// write numbers and stores c. The metadata gets the number first, then the heartbeat, then the catalog.
func (p *publisher) write(ctx context.Context, v *metadata.View, c *catalog.Catalog) error {
	catalogs, keys := p.Catalogs, []string(nil)
	if cipher := p.Disk.Cipher(); cipher != nil {
		cipher = cipher.Frozen()
		catalogs.Cipher = func() *encryption.Cipher { return cipher }
		keys = []string{cipher.Wrapped().KeyID}
	}
	var next metadata.Progress
	err := p.Guard.Confirm(ctx, func(ctx context.Context, seen guard.Observation) error {
		if err := p.stillLeads(ctx); err != nil {
			return err
		}
		was := p.Cluster.View().Progress
		next = metadata.Progress{Sequence: was.Sequence + 1, Generation: v.Lineage.Current().ID, Epoch: v.Epoch, Store: p.Cluster.StoreID}
		next.Keys = slices.Compact(slices.Sorted(slices.Values(slices.Concat(was.Keys, keys))))
		if p.writtenAt.IsZero() || !v.State.Published {
			if err := p.Catalogs.PutOrigin(ctx, v.Claim()); err != nil {
				return err
			}
		}
		if err := p.advance(ctx, was.Sequence, next); err != nil {
			return err
		}
		if c.Point.At.IsZero() {
			p.Guard.Point.Store(0)
		}
		return p.Guard.Beat(ctx, seen)
	})
	if err != nil {
		return err
	}
	c.Sequence = next.Sequence
	if c.Point.Sequence == 0 && !c.Point.At.IsZero() {
		c.Point.Sequence = next.Sequence
	}
	if err := catalogs.Put(ctx, *c, func() error { return p.stillLeads(ctx) }); err != nil {
		return err
	}
	p.Guard.StoredCatalog.Store(c.Sequence)
	if slices.Equal(next.Keys, keys) {
		return nil
	}
	next.Keys = keys
	return p.advance(ctx, next.Sequence, next)
}

// advance replaces the progress that has a sequence. If that ever went back, the cluster would take itself for an old copy.
func (p *publisher) advance(ctx context.Context, sequence int64, next metadata.Progress) error {
	stored, version := metadata.Object[metadata.Progress](p.Cluster.View().Image, metadata.ProgressName)
	if stored.Sequence != sequence {
		return controller.ErrNotController
	}
	change := metadata.Put(metadata.ProgressName, next)
	change.IfVersion = version
	return p.Cluster.Controller().AlterObjects(ctx, change)
}

// stillLeads keeps a deposed controller from replacing the catalog.
func (p *publisher) stillLeads(ctx context.Context) error {
	switch v, err := p.Cluster.FreshView(ctx); {
	case err != nil:
		return err
	case !p.Cluster.IsController() || p.retired.Load():
		return controller.ErrNotController
	case v.Paused() || v.State.Current().ID != p.in:
		return retry.ErrPaused
	}
	return nil
}

func (p *publisher) setPublished(ctx context.Context, seen *metadata.View, published bool) error {
	if seen.State.Published == published {
		return nil
	}
	return p.Cluster.Alter(ctx, func(s *metadata.State) bool {
		s.Published = published
		return s.Version == seen.State.Version
	})
}
