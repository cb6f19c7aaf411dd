package session

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/cluster/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/cluster"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
	"github.com/sluicehq/sluice/runtime/internal/link/mirror"
)

// GroupFilter selects the link's groups. A standby also has those of log channels.
func GroupFilter(l linkmeta.Link) func(string) bool {
	wanted, _ := linkapi.Filter(l.Groups, nil) // checkSettings has compiled them
	return func(name string) bool {
		return wanted(name) && !slices.Contains(l.Skip, "groups") || l.Standby && inventory.RoleOf(name) == inventory.Events
	}
}

// ListGroups returns the link's groups in c, without their offsets. With an error they may not be all.
func ListGroups(ctx context.Context, s *Session, c *cluster.Cluster) (map[string]*cluster.Group, error) {
	groups := map[string]*cluster.Group{}
	if s.Skips("groups") && !s.Link.Standby {
		return groups, nil
	}
	wanted := GroupFilter(s.Link)
	idle := func(state string) bool { return strings.EqualFold(state, "Empty") || strings.EqualFold(state, "Dead") }
	listed, err := c.Groups(ctx)
	var stateless []string // brokers before 2.6 list no states
	for name, l := range listed {
		if wanted(name) {
			if groups[name] = (&cluster.Group{Name: name, Protocol: l.ProtocolType, Active: !idle(l.State), Commits: map[partition.ID]cluster.Commit{}}); l.State == "" {
				stateless = append(stateless, name)
			}
		}
	}
	for some := range slices.Chunk(stateless, cluster.RequestNames) {
		described, failed := c.Admin.DescribeGroups(ctx, some...)
		for _, name := range some {
			groups[name].Active = !idle(described[name].State)
		}
		err = cmp.Or(err, failed)
	}
	return groups, err
}

// ReadGroups returns the link's groups in c that have offsets for mirrors. With an error they may not be all.
func ReadGroups(ctx context.Context, s *Session, c *cluster.Cluster, mirrors []mirror.Topic) (map[string]*cluster.Group, error) {
	if len(mirrors) == 0 {
		return map[string]*cluster.Group{}, nil
	}
	groups, err := ListGroups(ctx, s, c)
	err = cmp.Or(fetchCommitsFor(ctx, s, c, groups, mirrors), err)
	counts := map[string]int{}
	for _, m := range mirrors {
		counts[m.Topic] = m.Partitions
	}
	maps.DeleteFunc(groups, func(_ string, g *cluster.Group) bool {
		maps.DeleteFunc(g.Commits, func(id partition.ID, _ cluster.Commit) bool { return int(id.Index) >= counts[id.Topic] })
		return len(g.Commits) == 0
	})
	return groups, err
}

// fetchCommitsFor is cluster.FetchCommits, but the source may refuse a group that has moved in and reads none of mirrors.
func fetchCommitsFor(ctx context.Context, s *Session, c *cluster.Cluster, groups map[string]*cluster.Group, mirrors []mirror.Topic) error {
	unread := maps.Clone(groups)
	err := cluster.FetchCommits(ctx, c, groups)
	if err == nil || c != s.Source {
		return err
	}
	maps.DeleteFunc(unread, func(name string, _ *cluster.Group) bool { return groups[name] != nil })
	failures := len(unread)
	DropMovedIn(ctx, s, unread, mirror.NamedIn(mirrors))
	if len(unread) == failures {
		return err
	}
	err = cluster.FetchCommits(ctx, c, unread) // for an error that names one of these
	maps.Copy(groups, unread)
	return err
}

// DropMovedIn removes the groups that have moved in, and have no offset here for a needed topic.
func DropMovedIn(ctx context.Context, s *Session, groups map[string]*cluster.Group, needed func(topic string) bool) {
	ours := cluster.EmptyGroups(groups)
	_ = cluster.FetchCommits(ctx, s.Local, ours) // without an answer, a group has not moved in
	maps.DeleteFunc(groups, func(name string, _ *cluster.Group) bool {
		return mirror.GroupMovedIn(ours[name], s.Link, s.View().Mirrors) && !ours[name].Reads(needed)
	})
}
