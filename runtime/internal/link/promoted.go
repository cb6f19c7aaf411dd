package link

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/moved"
)

// A promoted topic belongs to this cluster, even while links copy others from its source.

// ownedHere holds from the decision of a cut-over to the end of a rollback.
func (m mirror) ownedHere() bool {
	return m.Link != "" && m.State != linkapi.Mirroring && !m.RolledBack && !m.Rehearsal
}

// movedIn reports whether the topic's clients have come here from the source of l, by any link.
// A standby's failover of single topics only keeps their records: the primary goes on.
func (m mirror) movedIn(l linkmeta.Link) bool {
	if m.Link == l.Name {
		return m.ownedHere() && (!l.Standby || !m.Failover)
	}
	return m.inheritedBy(l) || !l.Standby && m.promotedFrom(l.Cluster)
}

// promotedFrom also holds once the topic's link is deleted.
func (m mirror) promotedFrom(cluster string) bool {
	owned := m.ownedHere() || m.Link == "" && m.State == linkapi.Promoted
	return owned && cluster != "" && m.Promotion != nil && m.Promotion.Source == cluster
}

// promotingLink returns the PromotedBy of a standby's copy of m.
func (m mirror) promotingLink() string {
	if m.ownedHere() && !m.Standby {
		return m.Link
	}
	return m.PromotedBy
}

var errInherited = errors.New("it was promoted before a standby took over, so the link can no longer copy it back; the source lacks its newer records")

// inheritedBy reports whether l promoted the topic on a former primary. Here it belongs to the
// standby's link, which needs its offsets for the failback, so l has no way back.
func (m mirror) inheritedBy(l linkmeta.Link) bool {
	return m.PromotedBy != "" && m.PromotedBy == l.Name && m.Link != l.Name && m.State == linkapi.Promoted
}

func (v *view) inherited(l linkmeta.Link) (list []mirror) {
	for _, t := range v.Topics() {
		if m := v.mirrors[t.Name]; m.inheritedBy(l) {
			list = append(list, m)
		}
	}
	return list
}

func (f *findings) noteInherited(v *view, l linkmeta.Link) {
	for _, m := range v.inherited(l) {
		f.note("%s of link %s: %s", m.Topic, l.Name, errInherited)
	}
}

// deletedMirrors returns, by name, the last copy of each of a link's topics that was deleted here.
func (v *view) deletedMirrors(link string) map[string]mirror {
	last := map[string]mirror{}
	for _, m := range v.deleted() {
		if (m.Link == link || m.PromotedBy == link) && v.mirrors[m.Topic].Link != link && m.Created >= last[m.Topic].Created {
			last[m.Topic] = mirror{Mirror: m}
		}
	}
	return last
}

func (v *view) decodeDeleted() (deleted []linkmeta.Mirror) {
	for _, o := range v.Objects(linkapi.MirrorKind) {
		if m := linkmeta.Decode[linkmeta.Mirror](o); v.mirrors[m.Topic].ID != m.ID {
			deleted = append(deleted, m)
		}
	}
	return deleted
}

// deletedPromoted returns the names that a link does not copy again, whatever the source has under
// them. A standby does copy a topic that its primary has recreated.
func (v *view) deletedPromoted(l linkmeta.Link) map[string]bool {
	names := map[string]bool{}
	for name, m := range v.deletedMirrors(l.Name) {
		if m.State == linkapi.Promoted && !l.Standby && !l.Reversed {
			names[name] = true
		}
	}
	return names
}

// needsSource is false once all of a link's topics are promoted, at once or one by one.
func (v *view) needsSource(l linkmeta.Link) bool {
	if l.State != linkapi.Mirroring || l.Standby {
		return l.State != linkapi.Promoted
	}
	promoted := len(v.of(l.Name, linkapi.Promoted)) + len(v.deletedPromoted(l)) + len(v.inherited(l))
	return promoted == 0 || len(v.of(l.Name, linkapi.Mirroring)) > 0
}

// resumeForRolledBack has a promoted link mirror again once a topic that has gone back is deleted here.
func resumeForRolledBack(ctx context.Context, s *session, topics map[string]sourceTopic) error {
	if s.link.State != linkapi.Promoted || !canRollBack(s.link) {
		return nil
	}
	deleted := s.view().deletedMirrors(s.link.Name)
	missing := s.topicPlanner(new(findings)).missing(topics)
	if !slices.ContainsFunc(missing, func(m mirror) bool { return deleted[m.Topic].RolledBack }) {
		return nil
	}
	resumed := s.link
	resumed.State = linkapi.Mirroring
	return s.put(ctx, resumed.Change())
}

// readItems reads the source's items for the link's topics, and for those that the pass creates.
func (p *pass) readItems(ctx context.Context) {
	p.items, p.complete = sourceItems(ctx, p.session, append(p.mirrors(), p.plan.create...))
	p.holdMoved(ctx)
}

// holdMoved takes out of the pass the items that the clients of promoted topics rely on.
func (p *pass) holdMoved(ctx context.Context) {
	view := p.view()
	state := moved.State{Promoted: slices.Collect(maps.Keys(view.deletedPromoted(p.link)))}
	for _, m := range slices.AppendSeq(slices.Clone(p.plan.create), maps.Values(view.mirrors)) {
		switch {
		case m.movedIn(p.link):
			state.Promoted = append(state.Promoted, m.Topic)
		case m.Link != p.link.Name:
			if m.State == linkapi.Promoted && !m.RolledBack {
				state.Own = append(state.Own, m.Topic)
			}
		case m.ownedHere():
			state.Kept = append(state.Kept, m.Topic)
		default:
			state.Mirrored = append(state.Mirrored, m.Topic)
		}
	}
	if len(state.Promoted)+len(state.Kept) == 0 {
		return
	}
	for _, t := range view.Topics() {
		if _, copied := view.mirrors[t.Name]; !copied && !t.Internal && !slices.Contains(state.Promoted, t.Name) {
			state.Own = append(state.Own, t.Name)
		}
	}
	slices.Sort(state.Own)
	slices.Sort(state.Promoted)
	slices.Sort(state.Kept)
	slices.Sort(state.Mirrored)
	state.Local = view.items()
	state.Copied = copiedItems(p.session)
	var err error
	if state.Groups, err = p.groupsHere(ctx); err != nil {
		p.fail("", fmt.Errorf("read the groups here: %w", err))
		p.items, p.complete = nil, nil
		return
	}
	decision := state.Decide(p.items, p.complete)
	p.held, p.split = decision.Held, decision.Split
	maps.Copy(p.items, decision.Literal)
	for _, text := range decision.Notes {
		p.note("%s", text)
	}
}

// groupsHere returns moved.State.Groups.
func (p *pass) groupsHere(ctx context.Context) (map[string]bool, error) {
	groups, err := listGroups(ctx, p.session, p.local)
	err = cmp.Or(err, fetchCommits(ctx, p.local, groups))
	mirrors, found := p.view().mirrors, map[string]bool{}
	for name, g := range groups {
		if g.reads(func(topic string) bool {
			return mirrors[topic].Link == p.link.Name || mirrors[topic].movedIn(p.link)
		}) {
			found[name] = g.movedIn(p.link, mirrors)
		}
	}
	return found, err
}

// planItems leaves out the held items.
func (p *pass) planItems() ([]itemChange, map[string]linkmeta.Item) {
	changes, records := planItems(p.session, p.items, p.complete)
	maps.DeleteFunc(records, func(key string, _ linkmeta.Item) bool { return p.held[key] })
	for i := range changes {
		changes[i].split = p.split[changes[i].key]
	}
	return slices.DeleteFunc(changes, func(c itemChange) bool { return p.held[c.key] }), records
}

func (p *pass) copyItems(ctx context.Context) error {
	changes, records := p.planItems()
	return storeItems(ctx, p.session, changes, records)
}

// noteLinkProblems turns into notes the problems from first on that are not about one topic.
func (f *findings) noteLinkProblems(first int) {
	later := slices.Clone(f.problems[first:])
	f.problems = f.problems[:first]
	for _, p := range later {
		if p.topic == "" {
			f.note("all topics are promoted, so only new topics and late writes at the source may be missed: %s", p.text)
		} else {
			f.problems = append(f.problems, p)
		}
	}
}
