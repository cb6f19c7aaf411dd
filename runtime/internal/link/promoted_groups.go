package link

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/linkapi"
	"github.com/sluicehq/sluice/runtime/internal/link/linkmeta"
)

// A group that has offsets here for a promoted topic has moved in. It may also read topics that are
// still mirrored, in either cluster. Those offsets follow the source until a client commits here.

// notWritten, among the offsets that a link has written, marks one that a client has committed here.
const notWritten = -1

// reads reports whether g has an offset for one of topics. It allows a nil group.
func (g *group) reads(topics func(string) bool) bool {
	if g == nil {
		return false
	}
	for id := range g.commits {
		if topics(id.Topic) {
			return true
		}
	}
	return false
}

// movedIn needs all the offsets that g has in this cluster.
func (g *group) movedIn(l linkmeta.Link, mirrors map[string]mirror) bool {
	return g.reads(func(topic string) bool { return mirrors[topic].movedIn(l) })
}

// keepsOffset reports whether a group that has moved in ignores the source's offset for a mirror.
// A lower one from a group that no longer runs there is a reset.
func keepsOffset(theirs, ours *group, id partition.ID, written offsets) bool {
	have, has := ours.commits[id]
	last, known := written[id]
	if !has {
		return false
	}
	if known && have.offset != last {
		return true
	}
	return theirs.commits[id].offset < have.offset && !theirs.active
}

// recallClientCommits fills in written for the mirrors of a group that has moved in, as is needed after
// a restart. Consumers commit a leader epoch, and a link does not.
func recallClientCommits(ctx context.Context, s *session, ours *group, written offsets) error {
	mirrors := s.view().mirrors
	if ours.protocol == shareProtocol || !ours.movedIn(s.link, mirrors) {
		return nil
	}
	unknown := slices.DeleteFunc(slices.Collect(maps.Keys(ours.commits)), func(id partition.ID) bool {
		_, known := written[id]
		return known || mirrors[id.Topic].State != linkapi.Mirroring
	})
	if len(unknown) == 0 {
		return nil
	}
	fetched, err := s.local.admin.FetchOffsets(ctx, ours.name)
	if err != nil {
		return err
	}
	for _, id := range unknown {
		written[id] = ours.commits[id].offset
		if fetched[id.Topic][id.Index].LeaderEpoch >= 0 {
			written[id] = notWritten
		}
	}
	return nil
}

// fetchCommitsFor is fetchCommits, but the source may refuse a group that has moved in and reads none of mirrors.
func fetchCommitsFor(ctx context.Context, s *session, c *cluster, groups map[string]*group, mirrors []mirror) error {
	unread := maps.Clone(groups)
	err := fetchCommits(ctx, c, groups)
	if err == nil || c != s.source {
		return err
	}
	maps.DeleteFunc(unread, func(name string, _ *group) bool { return groups[name] != nil })
	failures := len(unread)
	dropMovedIn(ctx, s, unread, namedIn(mirrors))
	if len(unread) == failures {
		return err
	}
	err = fetchCommits(ctx, c, unread) // for an error that names one of these
	maps.Copy(groups, unread)
	return err
}

// dropMovedIn removes the groups that have moved in, and have no offset here for a needed topic.
func dropMovedIn(ctx context.Context, s *session, groups map[string]*group, needed func(topic string) bool) {
	ours := emptyGroups(groups)
	_ = fetchCommits(ctx, s.local, ours) // without an answer, a group has not moved in
	maps.DeleteFunc(groups, func(name string, _ *group) bool {
		return ours[name].movedIn(s.link, s.view().mirrors) && !ours[name].reads(needed)
	})
}

// dispensable reports whether g has moved in, and reads none of the topics of ends.
func (g *group) dispensable(ctx context.Context, s *session, ends offsets) bool {
	groups := map[string]*group{g.name: g}
	dropMovedIn(ctx, s, groups, func(topic string) bool { return keyOf(ends)(partition.ID{Topic: topic}) })
	return len(groups) == 0
}

func namedIn(mirrors []mirror) func(topic string) bool {
	names := map[string]bool{}
	for _, m := range mirrors {
		names[m.Topic] = true
	}
	return func(topic string) bool { return names[topic] }
}

// subscription returns the topics of a stable group's members, or none if c does not tell them.
func (g *group) subscription(ctx context.Context, c *cluster) (topics []string) {
	stable := func(state string) bool { return strings.EqualFold(state, "Stable") }
	if g.protocol == shareProtocol {
		described, _ := c.admin.DescribeShareGroups(ctx, g.name)
		for _, member := range described[g.name].Members {
			topics = append(topics, member.SubscribedTopicNames...)
		}
		return topics
	}
	if classic, _ := c.admin.DescribeGroups(ctx, g.name); stable(classic[g.name].State) {
		if topics = classic[g.name].JoinTopics(); len(topics) > 0 {
			return topics
		}
	}
	if described, _ := c.admin.DescribeConsumerGroups(ctx, g.name); stable(described[g.name].State) {
		for _, member := range described[g.name].Members {
			topics = slices.Concat(topics, member.SubscribedTopics, member.TargetAssignment.Topics())
		}
	}
	return topics
}
