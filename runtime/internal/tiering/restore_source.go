package tiering

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// family are the incarnations that one cluster has written, over all its generations.
type family []catalog.Cluster

// familyOf returns the clusters that are among ids, replace one of them, or are replaced by one.
func familyOf(all []catalog.Cluster, ids ...tiered.IncarnationID) (f family) {
	for _, c := range all {
		if slices.Contains(ids, c.ID) {
			ids = slices.Concat(ids, c.Replaces)
		}
	}
	related := func(id tiered.IncarnationID) bool { return slices.Contains(ids, id) }
	for _, c := range all {
		if related(c.ID) || slices.ContainsFunc(c.Replaces, related) {
			f = append(f, c)
		}
	}
	return f
}

func (f family) ids() (ids []tiered.IncarnationID) {
	for _, c := range f {
		ids = append(append(ids, c.ID), c.Replaces...)
	}
	return ids
}

// newest returns the clusters with a catalog that no other with a catalog replaces.
func newest(all []catalog.Cluster) []catalog.Cluster {
	return slices.DeleteFunc(slices.Clone(all), func(c catalog.Cluster) bool {
		return c.Written.IsZero() || slices.ContainsFunc(all, func(other catalog.Cluster) bool {
			return !other.Written.IsZero() && slices.Contains(other.Replaces, c.ID)
		})
	})
}

var errNoCatalog = refusal("the store has no catalog")

// chooseSource picks the cluster to restore. own is this cluster's family, and ownOnly says that no
// other will do unless it is named.
func chooseSource(all []catalog.Cluster, own family, ownOnly bool, named string) (tiered.IncarnationID, error) {
	choices := newest(own)
	switch {
	case named != "":
		choices = slices.DeleteFunc(slices.Clone(all), func(c catalog.Cluster) bool { return c.ID.String() != named || c.Written.IsZero() })
	case !ownOnly:
		choices = own.others(all)
	}
	switch len(choices) {
	case 0:
		return 0, fmt.Errorf("%w of such a cluster; check the node's --tier, and --source", errNoCatalog)
	case 1:
		return choices[0].ID, nil
	}
	return 0, refusal("the store has several clusters; --dry-run describes the one that --source names: %s", describeClusters(choices))
}

// others returns the newest of each cluster that is not f.
func (f family) others(all []catalog.Cluster) []catalog.Cluster {
	return slices.DeleteFunc(newest(all), func(c catalog.Cluster) bool { return slices.Contains(f.ids(), c.ID) })
}

func describeClusters(list []catalog.Cluster) string {
	var names []string
	for _, c := range list {
		addf(&names, "%s (generation %d, last changed %s)", c.ID, max(c.Generation.Number, 1), timestamp(c.Written))
	}
	return strings.Join(names, ", ")
}

func (s *state) family(all []catalog.Cluster) family {
	return familyOf(all, slices.Concat(s.Replaces, []tiered.IncarnationID{s.current().ID})...)
}

// source is what the store says of the cluster that is restored.
type source struct {
	catalog.Stored
	family family
	status catalog.Status
	// stops are those of all its nodes, if they prove that it ended in this state. Otherwise unproven says why not.
	stops    []catalog.Stop
	unproven error
}

func (e *env) readSource(ctx context.Context, all []catalog.Cluster, id tiered.IncarnationID) (s source, err error) {
	s.family = familyOf(all, id)
	if s.Stored, err = e.catalogs.Get(ctx, id); err == nil {
		s.status, err = e.catalogs.StatusWithStops(ctx, id, s.Nodes)
	}
	s.stops, s.unproven = s.status.CleanStop(s.Stored)
	return s, err
}

// successors returns the clusters with a catalog that have replaced s.
func (s *source) successors() []catalog.Cluster {
	return slices.DeleteFunc(slices.Clone(s.family), func(c catalog.Cluster) bool { return c.Written.IsZero() || !slices.Contains(c.Replaces, s.In) })
}

// lastVersion is the highest version of a topology that s or its successors are known to have had.
func (s *source) lastVersion() int {
	last := controller.LastVersion(s.Items)
	for _, c := range s.successors() {
		last = max(last, c.Generation.FirstVersion)
	}
	return last
}

// descendsFrom reports whether s continues the generation in which a cluster wrote its last catalog.
func (s *source) descendsFrom(v *view) bool {
	return v.progress.Generation == "" || s.Lineage.Has(v.progress.Generation)
}

// goesBack says how a restore of s would put older state in the place of newer, or "".
func (o *order) goesBack(v *view, s *source) string {
	switch later := s.successors(); {
	case !o.Whole:
	case len(later) > 0:
		return fmt.Sprintf("the store has later generations than that in %s: %s", s.In, describeClusters(later))
	case o.Same && o.Newer && !s.descendsFrom(v):
		return fmt.Sprintf("%s in %s branched off before this cluster's %s, whose settings it would replace", s.Lineage.Current(), s.In, v.lineage.Current())
	}
	return ""
}

func (s *source) point() time.Time { return s.status.PointOf(s.Catalog) }

// branch is the time up to which a restore has the source's state.
func (s *source) branch() time.Time { return cmp.Or(s.point(), s.Written) }

// decide fills in the order for a restore of all of s. occupied says that the cluster has work of its own.
func (o *order) decide(v *view, s *source, occupied bool) {
	ours := s.In == v.state.current().ID || slices.Contains(v.state.Replaces, s.In)
	o.Same = s.Cluster == v.ClusterID || slices.Contains(s.family.ids(), v.state.current().ID)
	o.Whole = o.Same || !occupied
	switch {
	case !o.Whole:
		return
	case !ours:
		o.Newer, o.NewerPoint = true, true
	case s.Sequence == 0: // of an earlier release
		o.Newer = s.Written.After(v.lineage.Current().Branch)
		o.NewerPoint = o.Newer
	default:
		o.Newer, o.NewerPoint = s.Sequence > v.progress.Sequence, s.Point.Sequence > v.progress.Sequence
	}
	// The nodes' generation will do only if it descends from the newest that there is.
	if !v.branched() || v.lineage.Compare(s.Lineage) != lineage.Descendant {
		o.Generation = rand.Text()
	}
}

// findAlive returns one of the clusters that runs, or 0. gone has, and gets, the last heartbeats of those that do not.
func (rs *restores) findAlive(ctx context.Context, ids []tiered.IncarnationID, gone map[tiered.IncarnationID]catalog.Heartbeat) (tiered.IncarnationID, error) {
	rs.show("watching the store for a sign of life of the original", 0)
	for _, id := range ids {
		status, err := rs.catalogs.Status(ctx, id)
		if err != nil {
			return 0, err
		}
		if status.Heartbeat == gone[id] {
			continue
		}
		c, _ := rs.catalogs.Get(ctx, id) // without its nodes, a clean stop takes as long as a crash
		if alive, err := rs.catalogs.Alive(ctx, id, c.Nodes); alive || err != nil {
			return id, err
		}
		gone[id] = status.Heartbeat
	}
	return 0, nil
}
