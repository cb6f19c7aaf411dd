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
	"github.com/sluicehq/sluice/internal/ownership"
	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/runtime/internal/tiering/catalog"
)

// family are the incarnations that the copies of one site have written.
type family []catalog.Cluster

func familyOf(all []catalog.Cluster, c ownership.Claim) family {
	return slices.DeleteFunc(slices.Clone(all), func(other catalog.Cluster) bool { return !c.SameSite(other.Claim) })
}

func (f family) ids() (ids []tiered.IncarnationID) {
	for _, c := range f {
		ids = append(ids, c.Dirs()...)
	}
	return ids
}

// clusterIn returns the zero Cluster if none has the directory.
func clusterIn(all []catalog.Cluster, dir tiered.IncarnationID) catalog.Cluster {
	if at := slices.IndexFunc(all, func(c catalog.Cluster) bool { return c.Dir == dir }); at >= 0 {
		return all[at]
	}
	return catalog.Cluster{}
}

// newest returns the clusters with a catalog that no other with a catalog supersedes.
func newest(all []catalog.Cluster) []catalog.Cluster {
	all = slices.DeleteFunc(slices.Clone(all), func(c catalog.Cluster) bool { return c.Written.IsZero() })
	claims := claimsOf(all)
	return slices.DeleteFunc(all, func(c catalog.Cluster) bool { return !c.Current(claims) })
}

var errNoCatalog = refusal("the store has no catalog")

// chooseSource picks the cluster to restore. own is this cluster's family, and ownOnly says that no
// other will do unless it is named.
func chooseSource(all []catalog.Cluster, own family, ownOnly bool, named string) (tiered.IncarnationID, error) {
	choices := newest(own)
	switch {
	case named != "":
		choices = slices.DeleteFunc(slices.Clone(all), func(c catalog.Cluster) bool { return c.Dir.String() != named || c.Written.IsZero() })
	case !ownOnly:
		choices = own.others(all)
	}
	switch len(choices) {
	case 0:
		return 0, fmt.Errorf("%w of such a cluster; check the node's --tier, and --source", errNoCatalog)
	case 1:
		return choices[0].Dir, nil
	}
	return 0, refusal("the store has several clusters; --dry-run describes the one that --source names: %s", describeClusters(choices))
}

// others returns the newest of each cluster that is not f.
func (f family) others(all []catalog.Cluster) []catalog.Cluster {
	return slices.DeleteFunc(newest(all), func(c catalog.Cluster) bool { return slices.Contains(f.ids(), c.Dir) })
}

func describeClusters(list []catalog.Cluster) string {
	var names []string
	for _, c := range list {
		what := fmt.Sprint("generation ", cmp.Or(c.Lineage.Current().Number, c.Generation.Number, 1))
		if c.Standby {
			what = "a standby"
		}
		addf(&names, "%s (%s, last changed %s)", c.Dir, what, timestamp(c.Written))
	}
	return strings.Join(names, ", ")
}

// source is what the store says of the cluster that is restored.
type source struct {
	catalog.Stored
	// claim is its own, and claims are all in the store.
	claim  ownership.Claim
	claims []ownership.Claim
	family family
	status catalog.Status
	// stops are those of all its nodes, if they prove that it ended in this state. Otherwise unproven says why not.
	stops    []catalog.Stop
	unproven error
}

func (e *env) readSource(ctx context.Context, all []catalog.Cluster, id tiered.IncarnationID) (s source, err error) {
	s.claim, s.claims = clusterIn(all, id).Claim, claimsOf(all)
	s.family = familyOf(all, s.claim)
	if s.Stored, err = e.catalogs.Get(ctx, id); err == nil {
		s.status, err = e.catalogs.StatusWithStops(ctx, id, s.Nodes)
	}
	s.stops, s.unproven = s.status.CleanStop(s.Stored)
	return s, err
}

// successors returns the clusters with a catalog that have replaced s.
func (s *source) successors() []catalog.Cluster {
	return slices.DeleteFunc(slices.Clone(s.family), func(c catalog.Cluster) bool { return c.Written.IsZero() || !c.Supersedes(s.claim) })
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
	o.Same = s.Cluster == v.ClusterID || v.claim().SameSite(s.claim)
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
