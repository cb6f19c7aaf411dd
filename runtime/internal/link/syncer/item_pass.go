package syncer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/finding"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
	"github.com/sluicehq/sluice/runtime/internal/link/session"
)

// readItems reads the source's items for the link's topics, and for those that the pass creates.
func (p *Pass) readItems(ctx context.Context) {
	p.items, p.complete = SourceItems(ctx, p.Session, append(p.Mirrors(), p.Plan.Create...))
	p.holdMoved(ctx)
}

// holdMoved takes out of the pass the items that the clients of promoted topics rely on.
func (p *Pass) holdMoved(ctx context.Context) {
	view := p.View()
	state := moved.State{Promoted: slices.Collect(maps.Keys(view.DeletedPromoted(p.Link)))}
	for _, m := range slices.AppendSeq(slices.Clone(p.Plan.Create), maps.Values(view.Mirrors)) {
		switch {
		case m.MovedIn(p.Link):
			state.Promoted = append(state.Promoted, m.Topic)
		case m.Link != p.Link.Name:
			if m.State == linkapi.Promoted && !m.RolledBack {
				state.Own = append(state.Own, m.Topic)
			}
		case m.OwnedHere():
			state.Kept = append(state.Kept, m.Topic)
		default:
			state.Mirrored = append(state.Mirrored, m.Topic)
		}
	}
	if len(state.Promoted)+len(state.Kept) == 0 {
		return
	}
	for _, t := range view.Topics() {
		if _, copied := view.Mirrors[t.Name]; !copied && !t.Internal && !slices.Contains(state.Promoted, t.Name) {
			state.Own = append(state.Own, t.Name)
		}
	}
	slices.Sort(state.Own)
	slices.Sort(state.Promoted)
	slices.Sort(state.Kept)
	slices.Sort(state.Mirrored)
	state.Local = view.LocalItems()
	state.Copied = session.CopiedItems(p.Session)
	var err error
	if state.Groups, err = p.groupsHere(ctx); err != nil {
		p.Fail("", fmt.Errorf("read the groups here: %w", err))
		p.items, p.complete = nil, nil
		return
	}
	decision := state.Decide(p.items, p.complete)
	p.held, p.split = decision.Held, decision.Split
	maps.Copy(p.items, decision.Literal)
	for _, text := range decision.Notes {
		p.Note("%s", text)
	}
}

// groupsHere returns moved.State.Groups.
func (p *Pass) groupsHere(ctx context.Context) (map[string]bool, error) {
	groups, err := session.ListGroups(ctx, p.Session, p.Local)
	err = cmp.Or(err, cluster.FetchCommits(ctx, p.Local, groups))
	mirrors, found := p.View().Mirrors, map[string]bool{}
	for name, g := range groups {
		if g.Reads(func(topic string) bool {
			return mirrors[topic].Link == p.Link.Name || mirrors[topic].MovedIn(p.Link)
		}) {
			found[name] = mirror.GroupMovedIn(g, p.Link, mirrors)
		}
	}
	return found, err
}

// PlanItems leaves out the held items.
func (p *Pass) planItems() ([]itemChange, map[string]linkmeta.Item) {
	changes, records := PlanItems(p.Session, p.items, p.complete)
	maps.DeleteFunc(records, func(key string, _ linkmeta.Item) bool { return p.held[key] })
	for i := range changes {
		changes[i].split = p.split[changes[i].key]
	}
	return slices.DeleteFunc(changes, func(c itemChange) bool { return p.held[c.key] }), records
}

func (p *Pass) copyItems(ctx context.Context) error {
	changes, records := p.planItems()
	return storeItems(ctx, p.Session, changes, records)
}

// PreviewItems returns what SourceItems does for a link that would create mirrors, and adds the
// findings of their copy. It changes nothing.
func PreviewItems(ctx context.Context, s *session.Session, mirrors []mirror.Topic) (items linkmeta.Items, complete []string) {
	p := Pass{Turn: &Turn{Session: s}, Plan: TopicPlan{Create: mirrors}}
	p.readItems(ctx)
	p.planItems()
	p.noteLocalGrants()
	return p.items, p.complete
}

// noteLocalGrants names who may use a new link's topics only here, as by an ACL that a deleted link has left.
func (p *Pass) noteLocalGrants() {
	if !slices.Contains(p.complete, linkapi.ACL) {
		return
	}
	mirrors := append(p.Mirrors(), p.Plan.Create...)
	var principals []string
	for key := range p.View().LocalItems() {
		a, _ := moved.ACLOf(key)
		if p.items[key] == nil && a.Permission == kmsg.ACLPermissionTypeAllow && slices.ContainsFunc(mirrors, func(m mirror.Topic) bool { return CoversTopic(a, m.Topic) }) {
			principals = append(principals, a.Principal)
		}
	}
	for _, names := range finding.NameLists(principals) {
		p.Note("ACLs that the source does not have give %s access to mirrors; the link leaves them, see sluice acl list", names)
	}
}
