package standby

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/internal/cluster/ownership"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// checkSuccessor says why this cluster cannot follow the source of e yet.
func checkSuccessor(e linkmeta.Export, superseded bool) error {
	switch {
	case e.Fence.Set():
		return fmt.Errorf("the source is fenced (%s): %s", e.Fence.Kind, e.Fence.Why)
	case superseded && e.Role == linkmeta.Following:
		return errors.New("the source is still a standby; run sluice link failover there first")
	}
	return nil
}

// precedence decides what of an old primary's inventory the source's replaces. It does no I/O.
type precedence struct {
	export     linkmeta.Export
	cluster    string // this one's id
	superseded bool   // see failback
}

// whole reports that what the source lacks was not left out on purpose.
func (p precedence) whole() bool { return p.superseded && p.export.Role == linkmeta.WholeSuccessor }

// takes reports whether the source takes over a writable topic. atSource says that the source has its name.
func (p precedence) takes(ours linkmeta.Mirror, atSource bool) bool {
	theirs := p.export.Mirrors[ours.Topic]
	fromHere := theirs.State == linkapi.Promoted && theirs.Origin == p.cluster
	switch role := inventory.RoleOf(ours.Topic); {
	case theirs.State == linkapi.Promoted && theirs.ID == ours.ID:
		return p.superseded || fromHere && theirs.Generation > ours.Generation
	case fromHere: // it was created again here
		return p.superseded
	case role == inventory.Records:
		return false
	default: // each cluster has made its own
		return p.superseded && atSource || p.whole() && role == inventory.Schemas
	}
}

// currentAt is a time, in Unix milliseconds, at which this cluster had all that the source had of a
// topic. The source may have dropped tombstones since.
func (p precedence) currentAt(topic string, t forkedTopic) int64 {
	switch {
	case slices.ContainsFunc(t.partitions, func(f fork) bool { return f.end < f.branch }):
		return 1 // an old disk, of unknown age
	case p.superseded:
		return ownership.LastTakeover(p.export.Lineage).Began.UnixMilli()
	}
	return p.export.Mirrors[topic].Created
}

// overrides is what makes the source's items win.
type overrides struct {
	finding.Findings
	// copied has the sums to record as the link's last copy. A sync pass then replaces or deletes
	// the local items that have them.
	copied   map[string]string
	undeploy []string
	remove   []inventory.Item
}

// items compares the local items with the source's, and with what the source had copied from here.
func (p precedence) items(local, source linkmeta.Items) overrides {
	y := overrides{copied: map[string]string{}}
	base := cmp.Or(p.export.Secrets, new(linkmeta.Secrets)).Copied
	for key, value := range local {
		kind, name := linkmeta.SplitKey(key)
		sum := linkmeta.Sum(value)
		onlyHere := source[key] == nil && base[key] == ""
		changedHere := !onlyHere && sum != base[key] && sum != linkmeta.Sum(source[key])
		switch {
		case slices.Contains([]string{linkmeta.TopologyVersion, linkapi.MirrorKind, linkmeta.LinkKind, linkmeta.ItemKind, linkmeta.FindingKind}, kind):
			continue // a history stays, and standDown sees to links
		case inventory.OnlyRises(kind), kind == inventory.OffsetGaps:
			continue
		case !p.superseded && (onlyHere || changedHere && kind != linkapi.Topology):
			continue
		case kind == linkapi.Topology:
			y.undeploy = append(y.undeploy, name)
			y.Note("%s is undeployed here", key)
		case changedHere && base[key] == "" && (kind == linkapi.User || kind == inventory.BrokerConfig):
			continue // each cluster has its own, which the sync pass notes
		case onlyHere && (!p.whole() || outlivesFailback(kind, name)):
			y.Note("%s is only here, and stays", key)
			continue
		case linkmeta.Deferred(key):
			y.remove = append(y.remove, inventory.Item{Kind: kind, Name: name})
		default:
			y.copied[key] = sum
		}
		if onlyHere {
			y.Note("%s was only here, and is removed", key)
		} else if changedHere {
			y.Note("%s had a value that was only here, and follows the source", key)
		}
	}
	return y
}

// outlivesFailback reports whether even a whole standby may lack an item for good reason.
func outlivesFailback(kind, name string) bool {
	return kind == inventory.FeatureLevel || inventory.OfTopic(kind) || kind == inventory.BrokerConfig && name == "default.replication.factor"
}

// releaseItems stops what the source has taken over, and lets the next sync overwrite the rest.
func (f *failback) releaseItems(ctx context.Context) error {
	s := f.s
	source, _ := syncer.SourceItems(ctx, s.Session, f.taken)
	y := f.precedence().items(s.View().LocalItems(), source)
	s.Notes = append(s.Notes, y.Notes...)
	for _, text := range y.Notes { // the answer may be cut short, or never arrive
		s.Log.Info("link reverse", "link", s.Link.Name, "note", text)
	}
	for _, name := range y.undeploy {
		if _, err := s.Control().Deploy(ctx, controller.Deployment{Name: name, At: time.Now().UnixMilli(), By: "link " + s.Link.Name}); err != nil {
			return err
		}
	}
	if err := cmp.Or(syncer.PutItems(ctx, s.Control(), y.remove...), standDown(ctx, s.Session)); err != nil {
		return err
	}
	changes := session.Forget(s.Session)
	for key, sum := range y.copied {
		changes = append(changes, linkmeta.Item{Key: key, Sum: sum}.Change(s.Link.Name))
	}
	return s.Put(ctx, changes...)
}

// dropOwnOffsets deletes the group offsets of mirrors that the source does not have.
func (f *failback) dropOwnOffsets(ctx context.Context) error {
	s := f.s
	var ours, theirs map[string]*cluster.Group
	err := backoff.Retry(ctx, cluster.Poll.For(session.CutoverWait), func() (err error) {
		ours, err = session.ReadGroups(ctx, s.Session, s.Local, s.Mirrors(linkapi.Mirroring))
		theirs = cluster.EmptyGroups(ours)
		return cmp.Or(err, finding.AtSource("read group offsets", cluster.FetchCommits(ctx, s.Source, theirs)))
	})
	if err != nil {
		s.Note("group offsets that are only here stay: %s", err)
		return ctx.Err()
	}
	for name, g := range ours {
		var own kadm.TopicsSet
		for id := range g.Commits {
			if !theirs[name].Has(id) {
				own.Add(id.Topic, id.Index)
			}
		}
		if len(own) > 0 {
			s.Note("group %s had offsets for %s only here; %s", name, finding.Some(own.Topics()), f.dropOffsets(ctx, g, own))
		}
	}
	return nil
}

// dropOffsets returns what has become of them.
func (f *failback) dropOffsets(ctx context.Context, g *cluster.Group, own kadm.TopicsSet) string {
	if !f.precedence().whole() || g.Protocol == cluster.ShareProtocol {
		return "they stay"
	}
	deleted, err := f.s.Local.Admin.DeleteOffsets(ctx, g.Name, own)
	if err = cmp.Or(err, deleted.Error()); err != nil {
		return "they stay: " + finding.Describe(err)
	}
	return "they are deleted"
}

// standDown undoes takeOver on a former primary, apart from the topologies: it deletes what its
// successor has taken over, and makes the mirrors of such links its own link's.
func standDown(ctx context.Context, s *session.Session) error {
	secrets := cmp.Or(s.Export.Secrets, new(linkmeta.Secrets))
	var gone []inventory.Item
	var changes []controller.ObjectChange
	for key := range s.View().LocalItems() {
		kind, name := linkmeta.SplitKey(key)
		switch {
		case !linkmeta.Deferred(key), secrets.Items[key] == nil && secrets.Copied[key] == "":
			continue
		case kind == linkapi.Topology, kind == linkmeta.TopologyVersion, kind == linkapi.MirrorKind:
			continue
		case kind == linkmeta.LinkKind && name == s.Link.Name:
			continue
		case kind == linkmeta.LinkKind:
			for _, m := range s.View().Of(name, linkapi.Mirroring) {
				m.Link = s.Link.Name
				m.Standby = true
				changes = append(changes, m.Change())
			}
			gone = append(gone, inventory.Item{Kind: linkmeta.SourceKind, Name: name})
		}
		gone = append(gone, inventory.Item{Kind: kind, Name: name})
	}
	if err := s.Put(ctx, changes...); err != nil {
		return err
	}
	return syncer.PutItems(ctx, s.Control(), gone...)
}
