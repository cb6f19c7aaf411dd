package cutover

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/lineage"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
	"github.com/sluicehq/sluice/runtime/internal/link/syncer"
)

// A standby keeps what would act on the outside as items of its link, and writes it when it takes
// over. Every step here can be repeated.

// beginGeneration continues the source's lineage, before any topic is writable.
func beginGeneration(ctx context.Context, s *session.Session) error {
	if s.Link.Generation == "" {
		return nil
	}
	source := linkmeta.FindSource(s.View().Image, s.Link.Name)
	g := controller.NewGeneration{
		ID: s.Link.Generation, Parent: parentLineage(source, s.Link, s.Mirrors()), Cause: lineage.Promotion, Branch: source.Point,
		LastVersion: lastKeptVersion(session.CopiedItems(s)),
	}
	if s.Link.Failover {
		g.Cause = lineage.Failover
	}
	return s.Control().BeginGeneration(ctx, g, nil)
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
func parentLineage(source linkmeta.Source, l linkmeta.Link, mirrors []mirror.Topic) lineage.Lineage {
	switch {
	case source.Older.Current().Began.After(source.Lineage.Current().Began):
		return source.Older
	case !source.LacksInventory():
		return source.Lineage
	case len(mirrors) > 0:
		return lineage.Founded(mirrors[0].Origin)
	}
	return lineage.Founded(l.Cluster)
}

// transferMirrors gives the topics that were mirrors at the source to their own links, which go on here.
func transferMirrors(ctx context.Context, s *session.Session) error {
	var changes []controller.ObjectChange
	for _, m := range s.Mirrors(linkapi.Mirroring) {
		var theirs linkmeta.Mirror
		if json.Unmarshal(keptMirror(s, m), &theirs) != nil {
			continue
		}
		if _, taken := s.View().Object(linkmeta.LinkKind, theirs.Link); taken {
			continue
		}
		m.Standby = theirs.Standby
		theirs.MirrorPolicy = m.MirrorPolicy
		theirs.Version = m.Version
		changes = append(changes, theirs.Change())
	}
	return s.Put(ctx, changes...)
}

// keptMirror is nil unless the topic is a mirror at the source too.
func keptMirror(s *session.Session, m mirror.Topic) json.RawMessage {
	return session.CopiedItems(s)[linkmeta.Key(linkapi.MirrorKind, m.ID.String())].Kept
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

// takeover is what a standby writes.
type takeover struct {
	items            []inventory.Item
	transactionalIDs []string
	Conflicts        []string // keys of which this cluster has its own
}

// PlanTakeover decides what a standby writes of the items that it has kept. It does no I/O.
func PlanTakeover(l linkmeta.Link, copied map[string]linkmeta.Item, local linkmeta.Items) (t takeover) {
	for _, item := range keptTopologies(l, copied) {
		if local[linkmeta.Key(linkapi.Topology, item.Name)] == nil {
			t.items = append(t.items, item)
		}
	}
	for key, item := range copied {
		kind, name := linkmeta.SplitKey(key)
		owner, _, _ := strings.Cut(name, "/")
		switch {
		case item.Kept == nil, syncer.Merged(kind), bytes.Equal(local[key], item.Kept):
		case kind == linkmeta.TransactionalID:
			t.transactionalIDs = append(t.transactionalIDs, name)
		case (kind == linkmeta.ItemKind || kind == linkmeta.FindingKind) && local[linkmeta.Key(linkmeta.LinkKind, owner)] != nil:
		case local[key] != nil && !l.Reversed: // a former primary's is only out of date
			t.Conflicts = append(t.Conflicts, key)
		default:
			t.items = append(t.items, inventory.Item{Kind: kind, Name: name, Value: item.Kept})
		}
	}
	slices.SortFunc(t.items, inventory.Compare)
	return t
}

// takeOver starts what a standby has kept.
func takeOver(ctx context.Context, s *session.Session) error {
	t := PlanTakeover(s.Link, session.CopiedItems(s), s.View().LocalItems())
	if len(t.transactionalIDs) > 0 {
		if err := s.Connect(); s.Local == nil { // the source is not needed
			return err
		}
		err := backoff.Retry(ctx, cluster.Poll.For(cluster.StepTimeout), func() error { return coordinated.Register(ctx, s.Local.Client, t.transactionalIDs) })
		if err != nil {
			s.Note("not all transactional ids are registered, which their producers do again: %s", err)
		}
	}
	for _, key := range t.Conflicts {
		s.Fail("", fmt.Errorf("the source's %s is not taken over: this cluster has its own", key))
	}
	return putKept(ctx, s, t.items)
}

// DeployRefused tries again the topologies that takeOver could not deploy.
func DeployRefused(ctx context.Context, s *session.Session) error {
	items := PlanTakeover(s.Link, session.CopiedItems(s), s.View().LocalItems()).items
	return putKept(ctx, s, slices.DeleteFunc(items, func(item inventory.Item) bool {
		_, refused := s.View().Object(linkmeta.FindingKind, s.Link.Name+"/"+linkmeta.Key(item.Kind, item.Name))
		return !refused
	}))
}

func putKept(ctx context.Context, s *session.Session, items []inventory.Item) error {
	refusals, err := s.Control().PutItems(ctx, items)
	for i, refusal := range refusals {
		key := linkmeta.Key(items[i].Kind, items[i].Name)
		switch d, deployed := s.View().Deployment(items[i].Name); {
		case items[i].Kind == inventory.Topology && refusal != nil:
			text := fmt.Sprintf("%s is not deployed: %s; remove the cause and run sluice link failover again, or use sluice deploy", key, finding.Describe(refusal))
			err = cmp.Or(err, s.Put(ctx, linkmeta.Finding{Topology: items[i].Name, Text: text, Problem: true}.Change(s.Link.Name+"/"+key)))
		case refusal != nil:
			s.Fail("", fmt.Errorf("the source's %s is not taken over: %w", key, refusal))
		case items[i].Kind == inventory.Topology && deployed:
			reportDeployed(s, d)
		}
	}
	return err
}

func reportDeployed(s *session.Session, d *controller.Deployment) {
	withoutHosts := linkmeta.FindSource(s.View().Image, s.Link.Name).LacksInventory()
	if s.HasEdgeAgents(d.Text) && withoutHosts {
		s.Fail("", fmt.Errorf("topology %s is deployed, but the link has not copied the source's edge hosts, so they must join this cluster; see sluice fleet token create", d.Name))
		return
	}
	s.Note("topology %s is deployed; sluice health shows when it runs", d.Name)
}

// NoteKept names the topologies among a standby's items.
func NoteKept(f *finding.Findings, copied map[string]linkmeta.Item) {
	for key, item := range copied {
		if item.Value != nil {
			f.Note("%s starts at the failover", key)
		}
	}
}
