package link

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/coordwait"
	"github.com/sluicehq/sluice/internal/inventory"
	"github.com/sluicehq/sluice/internal/laggroup"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// group is a consumer, streams or share group in one cluster.
type group struct {
	name, protocol string
	active         bool // it has members
	commits        map[partition.ID]commit
	// refused is set when it has members in this cluster, and its offsets here are not the source's.
	refused bool
	ahead   bool // it keeps higher offsets in this cluster
	kept    bool // see keepsOffset
	// renew has equal offsets committed again, so that they expire no sooner than at the source.
	renew    bool
	rejected error // why this cluster will not store its offsets
}

type commit struct {
	offset   int64
	metadata string
}

const shareProtocol = "share"

func (g *group) empty() *group {
	return &group{name: g.name, protocol: g.protocol, commits: map[partition.ID]commit{}}
}

func emptyGroups(groups map[string]*group) map[string]*group {
	empty := map[string]*group{}
	for name, g := range groups {
		empty[name] = g.empty()
	}
	return empty
}

// groupFilter selects the link's groups. A standby also has those of log channels.
func groupFilter(l linkmeta.Link) func(string) bool {
	wanted, _ := linkapi.Filter(l.Groups, nil) // checkSettings has compiled them
	return func(name string) bool {
		return wanted(name) && !slices.Contains(l.Skip, "groups") || l.Standby && inventory.RoleOf(name) == inventory.Events
	}
}

// listGroups returns the link's groups in c, without their offsets. With an error they may not be all.
func listGroups(ctx context.Context, s *session, c *cluster) (map[string]*group, error) {
	groups := map[string]*group{}
	if s.skips("groups") && !s.link.Standby {
		return groups, nil
	}
	wanted := groupFilter(s.link)
	idle := func(state string) bool { return strings.EqualFold(state, "Empty") || strings.EqualFold(state, "Dead") }
	listed, err := c.groups(ctx)
	var stateless []string // brokers before 2.6 list no states
	for name, l := range listed {
		if wanted(name) {
			if groups[name] = (&group{name: name, protocol: l.ProtocolType, active: !idle(l.State), commits: map[partition.ID]commit{}}); l.State == "" {
				stateless = append(stateless, name)
			}
		}
	}
	for some := range slices.Chunk(stateless, requestNames) {
		described, failed := c.admin.DescribeGroups(ctx, some...)
		for _, name := range some {
			groups[name].active = !idle(described[name].State)
		}
		err = cmp.Or(err, failed)
	}
	return groups, err
}

// readGroups returns the link's groups in c that have offsets for mirrors. With an error they may not be all.
func readGroups(ctx context.Context, s *session, c *cluster, mirrors []mirror) (map[string]*group, error) {
	if len(mirrors) == 0 {
		return map[string]*group{}, nil
	}
	groups, err := listGroups(ctx, s, c)
	err = cmp.Or(fetchCommitsFor(ctx, s, c, groups, mirrors), err)
	counts := map[string]int{}
	for _, m := range mirrors {
		counts[m.Topic] = m.partitions
	}
	maps.DeleteFunc(groups, func(_ string, g *group) bool {
		maps.DeleteFunc(g.commits, func(id partition.ID, _ commit) bool { return int(id.Index) >= counts[id.Topic] })
		return len(g.commits) == 0
	})
	return groups, err
}

// fetchCommits fills in the groups, and removes those for which that fails.
func fetchCommits(ctx context.Context, c *cluster, groups map[string]*group) error {
	var asked []coordinated.Group
	for name, g := range groups {
		asked = append(asked, coordinated.Group{Name: name, Share: g.protocol == shareProtocol})
	}
	read, err := coordinated.FetchAll(ctx, c.Client, asked)
	answered := map[string]bool{}
	for _, g := range read {
		answered[g.Name] = true
		for _, o := range g.Offsets {
			if o.Metadata != laggroup.Metadata || !c.hidesLag {
				groups[g.Name].commits[partition.ID{Topic: o.Topic, Index: o.Partition}] = commit{o.Offset, o.Metadata}
			}
		}
	}
	maps.DeleteFunc(groups, func(name string, _ *group) bool { return !answered[name] })
	return err
}

func (g *group) commitTo(ctx context.Context, c *cluster) error {
	all := coordinated.Group{Name: g.name, Share: g.protocol == shareProtocol}
	for id, at := range g.commits {
		all.Offsets = append(all.Offsets, coordinated.Offset{Topic: id.Topic, Partition: id.Index, Offset: at.offset, Metadata: at.metadata})
	}
	if err := coordwait.Retry(ctx, requestTimeout, func() error { return all.Update(ctx, c.Client) }); err != nil {
		return fmt.Errorf("commit the offsets of group %s: %w", g.name, err)
	}
	return nil
}

// dropDeletedCommits deletes the offsets that the link has written, and the source no longer has.
// It asks each group's coordinator, since a listing lacks the groups of a broker that is down.
func dropDeletedCommits(ctx context.Context, s *session, listed map[string]*group, wanted func(topic string) bool) error {
	written, theirs, ours := s.syncOf(s.link.Name).committed, map[string]*group{}, map[string]*group{}
	for name, commits := range written {
		maps.DeleteFunc(commits, func(id partition.ID, _ int64) bool { return s.view().mirrors[id.Topic].State != linkapi.Mirroring })
		for id := range commits {
			if g := (&group{name: name}); wanted(id.Topic) && !listed[name].has(id) {
				theirs[name], ours[name] = g.empty(), g.empty()
			}
		}
	}
	_ = fetchCommits(ctx, s.source, theirs) // those without an answer stay
	if err := fetchCommits(ctx, s.local, ours); err != nil || len(theirs) == 0 {
		return err
	}
	known, _, err := s.source.topics(ctx)
	if err != nil {
		return atSource("list topics", err)
	}
	for name, g := range theirs {
		if ours[name].movedIn(s.link, s.view().mirrors) {
			maps.DeleteFunc(written[name], func(id partition.ID, _ int64) bool { return !g.has(id) })
			continue
		}
		var gone kadm.TopicsSet
		for id, at := range written[name] {
			switch {
			case g.has(id), !wanted(id.Topic):
			case !ours[name].has(id) || ours[name].commits[id].offset != at: // deleted already, or this cluster's own
				delete(written[name], id)
			case s.view().mirrors[id.Topic].checkIn(known) == nil: // a topic that is lost at the source keeps its offsets here
				gone.Add(id.Topic, id.Index)
			}
		}
		_, _ = s.local.admin.DeleteOffsets(ctx, name, gone) // or the next pass does
	}
	maps.DeleteFunc(written, func(_ string, commits offsets) bool { return len(commits) == 0 })
	return nil
}

// has allows a nil group.
func (g *group) has(id partition.ID) bool {
	if g == nil {
		return false
	}
	_, ok := g.commits[id]
	return ok
}

// commitPlanner decides which of the source's offsets to commit here.
type commitPlanner struct {
	link    linkmeta.Link
	mirrors map[string]mirror
	reports map[partition.ID]replicaReport
}

// plan returns the offsets to commit. It adds to written those that are equal, and sets theirs.ahead and kept.
func (p commitPlanner) plan(theirs, ours *group, written offsets) (update *group, err error) {
	update = ours.empty()
	movedIn := ours.movedIn(p.link, p.mirrors)
	for id, want := range theirs.commits {
		report, led := p.reports[id]
		have, has := ours.commits[id]
		want.offset = min(want.offset, report.End)
		// An offset goes back only if the source surely has the group's last word.
		mayRewind := theirs.active || p.link.Standby || p.link.Reversed || have.offset == written[id]
		switch m := p.mirrors[id.Topic]; {
		case m.State != linkapi.Mirroring || int(id.Index) >= m.partitions:
		case !led:
			err = fmt.Errorf("the offsets of group %s wait for a leader of %s", theirs.name, id)
		case has && have == want:
			written[id] = want.offset
			if theirs.renew {
				update.commits[id] = want
			}
		case movedIn && keepsOffset(theirs, ours, id, written):
			theirs.kept = true
		case has && have.offset > want.offset && !mayRewind:
			theirs.ahead = true
		default:
			update.commits[id] = want
		}
	}
	return update, err
}

func copyCommits(ctx context.Context, s *session, groups map[string]*group) error {
	if len(groups) == 0 {
		return nil
	}
	here := emptyGroups(groups)
	failed := fetchCommits(ctx, s.local, here)
	reports, _ := s.askLeaders(ctx, PeerRequest{Link: s.link.Name})
	if err := s.control().CatchUp(ctx); err != nil { // another coordinator may have promoted them
		return err
	}
	view, written := s.view(), s.syncOf(s.link.Name).committed
	var updates []*group
	for name, local := range here {
		if written[name] == nil {
			written[name] = offsets{}
		}
		if err := recallClientCommits(ctx, s, local, written[name]); err != nil {
			failed = err
			continue
		}
		update, err := commitPlanner{s.link, view.mirrors, reports}.plan(groups[name], local, written[name])
		failed = cmp.Or(failed, err)
		if groups[name].kept {
			s.note("group %s has moved here, and keeps offsets for mirror topics that differ from the source's", name)
		}
		if groups[name].ahead {
			s.note("group %s has read further here than at the source, and keeps those offsets", name)
		}
		if len(update.commits) > 0 {
			updates = append(updates, update)
		}
		if s.link.Standby && !local.movedIn(s.link, view.mirrors) {
			claimNewOffsets(written[name], update, local)
		}
	}
	failed = cmp.Or(failed, s.storeCopiedOffsets(ctx))
	for i, err := range concurrently(updates, func(g *group) error { return g.commitTo(ctx, s.local) }) {
		switch name := updates[i].name; {
		case coordinated.HasMembers(err):
			groups[name].refused = true
			s.note("group %s has members here, so its offsets are not copied", name)
		case err != nil:
			failed = err
			if !isTransient(err) {
				groups[name].rejected = err
			}
			if here[name].movedIn(s.link, view.mirrors) { // the commit may be stored, and must not count as a client's
				maps.DeleteFunc(written[name], func(id partition.ID, _ int64) bool { return updates[i].has(id) })
			}
		default:
			for id, at := range updates[i].commits {
				written[name][id] = at.offset
			}
		}
	}
	return failed
}
