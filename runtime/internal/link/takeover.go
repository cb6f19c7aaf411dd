package link

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/lineage"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/fleet"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A standby keeps what would act on the outside as items of its link, and writes it when it takes
// over. Every step here can be repeated.

// beginGeneration continues the source's lineage, before any topic is writable.
func beginGeneration(ctx context.Context, s *session) error {
	if s.link.Generation == "" {
		return nil
	}
	source := linkmeta.FindSource(s.view().Image, s.link.Name)
	g := controller.NewGeneration{
		ID: s.link.Generation, Parent: parentLineage(source, s.link, s.mirrors()), Cause: lineage.Promotion, Branch: source.Point,
		LastVersion: lastKeptVersion(copiedItems(s)),
	}
	if s.link.Failover {
		g.Cause = lineage.Failover
	}
	return s.control().BeginGeneration(ctx, g, nil)
}

func lastKeptVersion(copied map[string]linkmeta.Item) (last int) {
	for key, item := range copied {
		var d controller.Deployment
		if kind, _ := linkmeta.SplitKey(key); kind == linkmeta.TopologyVersion && json.Unmarshal(item.Kept, &d) == nil {
			last = max(last, d.Version)
		}
	}
	return last
}

// parentLineage includes a restore of the source that the standby has not followed, which is superseded too.
func parentLineage(source linkmeta.Source, l linkmeta.Link, mirrors []mirror) lineage.Lineage {
	switch {
	case source.Older.Current().Began.After(source.Lineage.Current().Began):
		return source.Older
	case len(source.Lineage) > 0:
		return source.Lineage
	case len(mirrors) > 0: // of a release without generations
		return lineage.Founded(mirrors[0].Origin)
	}
	return lineage.Founded(l.Cluster)
}

// handOverMirrors gives the topics that were mirrors at the source to their own links, which go on here.
func handOverMirrors(ctx context.Context, s *session) error {
	var changes []controller.ObjectChange
	for _, m := range s.mirrors(linkapi.Mirroring) {
		var theirs linkmeta.Mirror
		if json.Unmarshal(keptMirror(s, m), &theirs) != nil {
			continue
		}
		if _, taken := s.view().Object(linkmeta.LinkKind, theirs.Link); taken {
			continue
		}
		m.Standby = theirs.Standby
		theirs.MirrorPolicy = m.MirrorPolicy
		theirs.Version = m.Version
		changes = append(changes, theirs.Change())
	}
	return s.put(ctx, changes...)
}

// keptMirror is nil unless the topic is a mirror at the source too.
func keptMirror(s *session, m mirror) json.RawMessage {
	return copiedItems(s)[linkmeta.Key(linkapi.MirrorKind, m.ID.String())].Kept
}

// keptTopologies returns the histories. A definition that a promotion has had undeployed, or that
// came without a history, is appended without a version, and so is deployed as a new one.
func keptTopologies(l linkmeta.Link, copied map[string]linkmeta.Item) (items []inventory.Item) {
	histories, current := map[string][]controller.Deployment{}, map[string]controller.Deployment{}
	for key, item := range copied {
		var d controller.Deployment
		switch kind, _ := linkmeta.SplitKey(key); {
		case kind == linkmeta.TopologyVersion && json.Unmarshal(item.Kept, &d) == nil:
			histories[d.Name] = append(histories[d.Name], d)
		case kind == linkapi.Topology && json.Unmarshal(item.Value, &d) == nil:
			d.By = "link " + l.Name
			current[d.Name] = d
		}
	}
	for _, history := range histories {
		slices.SortFunc(history, func(a, b controller.Deployment) int { return cmp.Compare(a.Version, b.Version) })
	}
	for name, d := range current {
		if history := histories[name]; len(history) == 0 || history[len(history)-1].Text != d.Text {
			histories[name] = append(history, d)
		}
	}
	for name, history := range histories {
		items = append(items, inventory.Item{Kind: inventory.Topology, Name: name, Value: linkmeta.JSON(history)})
	}
	return items
}

// merged reports whether kept items of a kind are combined with this cluster's, rather than written as they are.
func merged(kind string) bool { return kind == linkmeta.TopologyVersion || kind == linkapi.MirrorKind }

// takeover is what a standby writes.
type takeover struct {
	items            []inventory.Item
	transactionalIDs []string
	conflicts        []string // keys of which this cluster has its own
}

func planTakeover(l linkmeta.Link, copied map[string]linkmeta.Item, local linkmeta.Items) (t takeover) {
	for _, item := range keptTopologies(l, copied) {
		if local[linkmeta.Key(linkapi.Topology, item.Name)] == nil {
			t.items = append(t.items, item)
		}
	}
	for key, item := range copied {
		kind, name := linkmeta.SplitKey(key)
		owner, _, _ := strings.Cut(name, "/")
		switch {
		case item.Kept == nil, merged(kind), bytes.Equal(local[key], item.Kept):
		case kind == linkmeta.TransactionalID:
			t.transactionalIDs = append(t.transactionalIDs, name)
		case (kind == linkmeta.ItemKind || kind == linkmeta.FindingKind) && local[linkmeta.Key(linkmeta.LinkKind, owner)] != nil:
		case local[key] != nil && !l.Reversed: // a former primary's is only out of date
			t.conflicts = append(t.conflicts, key)
		default:
			t.items = append(t.items, inventory.Item{Kind: kind, Name: name, Value: item.Kept})
		}
	}
	slices.SortFunc(t.items, inventory.Compare)
	return t
}

// takeOver starts what a standby has kept.
func takeOver(ctx context.Context, s *session) error {
	t := planTakeover(s.link, copiedItems(s), s.view().items())
	if len(t.transactionalIDs) > 0 {
		if err := s.connect(); s.local == nil { // the source is not needed
			return err
		}
		err := retry(ctx, stepTimeout, func() error { return coordinated.Register(ctx, s.local.Client, t.transactionalIDs) })
		if err != nil {
			s.note("not all transactional ids are registered, which their producers do again: %s", err)
		}
	}
	for _, key := range t.conflicts {
		s.fail("", fmt.Errorf("the source's %s is not taken over: this cluster has its own", key))
	}
	return putKept(ctx, s, t.items)
}

// deployRefused tries again the topologies that takeOver could not deploy.
func deployRefused(ctx context.Context, s *session) error {
	items := planTakeover(s.link, copiedItems(s), s.view().items()).items
	return putKept(ctx, s, slices.DeleteFunc(items, func(item inventory.Item) bool {
		_, refused := s.view().Object(linkmeta.FindingKind, s.link.Name+"/"+linkmeta.Key(item.Kind, item.Name))
		return !refused
	}))
}

func putKept(ctx context.Context, s *session, items []inventory.Item) error {
	refusals, err := s.control().PutItems(ctx, items)
	for i, refusal := range refusals {
		key := linkmeta.Key(items[i].Kind, items[i].Name)
		switch d, deployed := s.view().Deployment(items[i].Name); {
		case items[i].Kind == inventory.Topology && refusal != nil:
			text := fmt.Sprintf("%s is not deployed: %s; remove the cause and run sluice link failover again, or use sluice deploy", key, describe(refusal))
			err = cmp.Or(err, s.put(ctx, linkmeta.Finding{Topology: items[i].Name, Text: text, Problem: true}.Change(s.link.Name+"/"+key)))
		case refusal != nil:
			s.fail("", fmt.Errorf("the source's %s is not taken over: %w", key, refusal))
		case items[i].Kind == inventory.Topology && deployed:
			reportDeployed(s, d)
		}
	}
	return err
}

func reportDeployed(s *session, d *controller.Deployment) {
	withoutHosts := len(linkmeta.FindSource(s.view().Image, s.link.Name).Lineage) == 0
	if release, err := fleet.ReleaseOf(d.Text); err == nil && len(release.Agents) > 0 && withoutHosts {
		s.fail("", fmt.Errorf("topology %s is deployed, but the source's release does not tell its edge hosts, so they must join this cluster; see sluice fleet token create", d.Name))
		return
	}
	s.note("topology %s is deployed; sluice health shows when it runs", d.Name)
}

// standDown undoes takeOver on a former primary, apart from the topologies: it deletes what its
// successor has taken over, and makes the mirrors of such links its own link's.
func standDown(ctx context.Context, s *session) error {
	secrets := cmp.Or(s.export.Secrets, new(linkmeta.Secrets))
	var gone []inventory.Item
	var changes []controller.ObjectChange
	for key := range s.view().items() {
		kind, name := linkmeta.SplitKey(key)
		switch {
		case !linkmeta.Deferred(key), secrets.Items[key] == nil && secrets.Copied[key] == "":
			continue
		case kind == linkapi.Topology, kind == linkmeta.TopologyVersion, kind == linkapi.MirrorKind:
			continue
		case kind == linkmeta.LinkKind && name == s.link.Name:
			continue
		case kind == linkmeta.LinkKind:
			for _, m := range s.view().of(name, linkapi.Mirroring) {
				m.Link = s.link.Name
				m.Standby = true
				changes = append(changes, m.Change())
			}
			gone = append(gone, inventory.Item{Kind: linkmeta.SourceKind, Name: name})
		}
		gone = append(gone, inventory.Item{Kind: kind, Name: name})
	}
	if err := s.put(ctx, changes...); err != nil {
		return err
	}
	refusals, err := s.control().PutItems(ctx, gone)
	return cmp.Or(err, cmp.Or(refusals...))
}
