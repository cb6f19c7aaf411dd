package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/runtime/internal/tier/catalog"
	"github.com/sluicehq/sluice/runtime/internal/tier/metadata"
	"github.com/sluicehq/sluice/runtime/internal/tier/peer"
	"github.com/sluicehq/sluice/runtime/internal/tier/tierapi"
)

// family are the incarnations that the copies of one site have written.
type family []catalog.Cluster

func familyOf(all []catalog.Cluster, c ownership.Claim) family {
	return slices.DeleteFunc(slices.Clone(all), func(other catalog.Cluster) bool { return !c.SameSite(other.Claim) })
}

func (f family) ids() (ids []tierstore.IncarnationID) {
	for _, c := range f {
		ids = append(ids, c.Dirs()...)
	}
	return ids
}

// clusterIn returns the zero Cluster if none has the directory.
func clusterIn(all []catalog.Cluster, dir tierstore.IncarnationID) catalog.Cluster {
	if at := slices.IndexFunc(all, func(c catalog.Cluster) bool { return c.Dir == dir }); at >= 0 {
		return all[at]
	}
	return catalog.Cluster{}
}

// newest returns the clusters with a catalog that no other with a catalog supersedes.
func newest(all []catalog.Cluster) []catalog.Cluster {
	all = slices.DeleteFunc(slices.Clone(all), func(c catalog.Cluster) bool { return c.Written.IsZero() })
	claims := catalog.ClaimsOf(all)
	return slices.DeleteFunc(all, func(c catalog.Cluster) bool { return !c.Current(claims) })
}

var errNoCatalog = tierapi.Refusal("the tier has no catalog")

// chooseSource picks the cluster to restore. own is this cluster's family, and ownOnly says that no
// other will do unless it is named.
func chooseSource(all []catalog.Cluster, own family, ownOnly bool, named string) (tierstore.IncarnationID, error) {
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
	return 0, tierapi.Refusal("the tier has several clusters; --dry-run describes the one that --source names: %s", describeClusters(choices))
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
		addf(&names, "%s (%s, last changed %s)", c.Dir, what, tierapi.Timestamp(c.Written))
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

func readSource(ctx context.Context, catalogs catalog.Store, all []catalog.Cluster, id tierstore.IncarnationID) (s source, err error) {
	s.claim, s.claims = clusterIn(all, id).Claim, catalog.ClaimsOf(all)
	s.family = familyOf(all, s.claim)
	if s.Stored, err = catalogs.Get(ctx, id); err == nil {
		s.status, err = catalogs.StatusWithStops(ctx, id, s.Nodes)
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
func (s *source) descendsFrom(v *metadata.View) bool {
	return v.Progress.Generation == "" || s.Lineage.Has(v.Progress.Generation)
}

func (s *source) point() time.Time { return s.status.PointOf(s.Catalog) }

// branch is the time up to which a restore has the source's state.
func (s *source) branch() time.Time { return cmp.Or(s.point(), s.Written) }

// holders returns those of dirs, newest first, that may have a partition's records. One that was empty at
// a point of the newest has no manifest there, which would hide what a discarded clone has left in the others.
func (s *source) holders(at peer.Place, dirs []tierstore.IncarnationID) []tierstore.IncarnationID {
	point, known := s.Point.Range(at.Topic, at.Index)
	_, offline := s.Point.FindOffline(at.Topic, at.Index)
	if known && !offline && point.End == 0 && len(s.Unused) == 0 && s.Point.At.After(time.UnixMicro(s.Incarnations[0].Since)) {
		return dirs[:1]
	}
	return dirs
}

// describe adds what the catalog and the stopped nodes say of a partition.
func (s *source) describe(t *topicPlan, p *partitionPlan) {
	p.point, _ = s.Point.Range(t.ID, p.Index)
	outage, offline := s.Point.FindOffline(t.ID, p.Index)
	if offline {
		p.offlineSince = cmp.Or(outage.Since, p.newest().Written)
	}
	p.newerThanPoint = p.point.End == 0 && !s.Point.At.IsZero() && t.deleted == nil
	if all := s.HighWatermarks[t.Name]; int(p.Index) < len(all) && t.deleted == nil {
		p.highest = all[p.Index]
	}
	if s.stops == nil {
		p.reached = max(p.highest, p.newest().Reached)
	}
	for _, stop := range s.stops {
		p.reached = max(p.reached, stop.Ends[t.ID][p.Index])
	}
	p.endKnown = t.deleted == nil && !offline && s.provesEnd(p)
	p.row.Problem = cmp.Or(p.row.Problem, p.tier.Problem, p.backup.Problem)
	if p.row.Problem == "" && s.Backup && !s.Point.At.IsZero() && p.point.End > max(p.point.Start, p.newest().Next) {
		p.row.Problem = fmt.Sprintf("it was uploaded up to offset %d, and the tier no longer has that", p.point.End-1)
	}
}

// savedState is empty if the store lacks records of p: their writers then have to send what they still have.
func (s *source) savedState(p *partitionPlan) partition.SavedState {
	if p.row.Problem != "" || p.reached > p.newest().Next {
		return partition.SavedState{}
	}
	return catalog.MergeStates(s.stops, catalog.Partition(p.Place))
}

// provesEnd reports that all nodes have stopped cleanly, and none with records of p beyond a log end that the store has.
func (s *source) provesEnd(p *partitionPlan) bool {
	unsaved := slices.ContainsFunc(s.stops, func(stop catalog.Stop) bool { return stop.Unsaved != "" })
	return s.stops != nil && !unsaved && p.reached <= max(p.point.End, p.newest().Reached)
}

// checkStops drops the proof of a clean stop if a partition contradicts it.
func (pl *plan) checkStops(context.Context) error {
	s := &pl.source
	live := slices.DeleteFunc(slices.Clone(pl.topics), func(t *topicPlan) bool { return t.deleted != nil })
	if errors.Is(s.unproven, catalog.ErrOldCatalog) && (pl.Whole || len(live) == len(pl.topics)) && (!pl.Same || pl.Newer) {
		addf(&pl.report.Lost, "the source's last catalog is missing or damaged, so topics, settings and group offsets are as of %s; if the tier is a copy, copy it again", tierapi.Timestamp(s.Written))
	}
	for _, t := range live {
		for _, p := range t.partitions {
			if s.unproven == nil {
				s.unproven = s.contradiction(t, p, pl.Same)
			}
		}
	}
	if s.stops == nil || s.unproven == nil {
		return nil
	}
	s.stops = nil
	for _, t := range live {
		for _, p := range t.partitions {
			compared := p.reached
			s.describe(t, p)
			p.reached, p.saved = max(p.reached, compared), partition.SavedState{}
			p.local.Reached = p.local.Reached && p.reached == compared
		}
	}
	return nil
}

// contradiction says why the stops do not describe the end of p, or is nil. same is order.Same.
func (s *source) contradiction(t *topicPlan, p *partitionPlan, same bool) error {
	hasEnd := func(stop catalog.Stop) bool {
		_, found := stop.Ends[t.ID][p.Index]
		return found
	}
	end := max(p.reached, p.highest, p.point.End)
	stopped := catalog.LastStop(s.stops).Add(time.Second) // a stop does not wait for the uploads that it cancels
	switch {
	case !slices.ContainsFunc(s.stops, hasEnd):
		return fmt.Errorf("no node of the source had %s-%d when it stopped", t.Name, p.Index)
	case p.newest().Last.End > end, p.newest().Written.After(stopped):
		return catalog.ErrRanAgain
	case same && p.local.Last.End > end && inventory.RoleOf(t.Name) == inventory.Records: // it did not reach the store then
		return catalog.ErrRanAgain
	}
	return nil
}
