package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/kafka/coordwait"
	"github.com/sluicehq/sluice/internal/kafka/laggroup"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// ShareProtocol is the Protocol of a share group.
const ShareProtocol = "share"

// Group is a consumer, streams or share group in one cluster.
type Group struct {
	Name, Protocol string
	Active         bool // it has members
	Commits        map[partition.ID]Commit
	// Refused is set when it has members in this cluster, and its offsets here are not the source's.
	Refused bool
	Ahead   bool // it keeps higher offsets in this cluster
	Kept    bool // see keepsOffset in package syncer
	// Renew has equal offsets committed again, so that they expire no sooner than at the source.
	Renew    bool
	Rejected error // why this cluster will not store its offsets
}

// Commit is a group's position in one partition.
type Commit struct {
	Offset   int64
	Metadata string
}

// Empty returns the group without its offsets.
func (g *Group) Empty() *Group {
	return &Group{Name: g.Name, Protocol: g.Protocol, Commits: map[partition.ID]Commit{}}
}

// EmptyGroups is Empty for each of groups.
func EmptyGroups(groups map[string]*Group) map[string]*Group {
	empty := map[string]*Group{}
	for name, g := range groups {
		empty[name] = g.Empty()
	}
	return empty
}

// FetchCommits fills in the groups, and removes those for which that fails.
func FetchCommits(ctx context.Context, c *Cluster, groups map[string]*Group) error {
	var asked []coordinated.Group
	for name, g := range groups {
		asked = append(asked, coordinated.Group{Name: name, Share: g.Protocol == ShareProtocol})
	}
	read, err := coordinated.FetchAll(ctx, c.Client, asked)
	answered := map[string]bool{}
	for _, g := range read {
		answered[g.Name] = true
		for _, o := range g.Offsets {
			if o.Metadata != laggroup.Metadata || !c.HidesLag {
				groups[g.Name].Commits[partition.ID{Topic: o.Topic, Index: o.Partition}] = Commit{o.Offset, o.Metadata}
			}
		}
	}
	maps.DeleteFunc(groups, func(name string, _ *Group) bool { return !answered[name] })
	return err
}

// CommitTo stores the group's offsets in c.
func (g *Group) CommitTo(ctx context.Context, c *Cluster) error {
	all := coordinated.Group{Name: g.Name, Share: g.Protocol == ShareProtocol}
	for id, at := range g.Commits {
		all.Offsets = append(all.Offsets, coordinated.Offset{Topic: id.Topic, Partition: id.Index, Offset: at.Offset, Metadata: at.Metadata})
	}
	if err := backoff.Retry(ctx, coordwait.For(RequestTimeout), func() error { return all.Update(ctx, c.Client) }); err != nil {
		return fmt.Errorf("commit the offsets of group %s: %w", g.Name, err)
	}
	return nil
}

// Has allows a nil group.
func (g *Group) Has(id partition.ID) bool {
	if g == nil {
		return false
	}
	_, ok := g.Commits[id]
	return ok
}

// Reads reports whether g has an offset for one of topics. It allows a nil group.
func (g *Group) Reads(topics func(string) bool) bool {
	if g == nil {
		return false
	}
	for id := range g.Commits {
		if topics(id.Topic) {
			return true
		}
	}
	return false
}

// Subscription returns the topics of a stable group's members, or none if c does not tell them.
func (g *Group) Subscription(ctx context.Context, c *Cluster) (topics []string) {
	stable := func(state string) bool { return strings.EqualFold(state, "Stable") }
	if g.Protocol == ShareProtocol {
		described, _ := c.Admin.DescribeShareGroups(ctx, g.Name)
		for _, member := range described[g.Name].Members {
			topics = append(topics, member.SubscribedTopicNames...)
		}
		return topics
	}
	if classic, _ := c.Admin.DescribeGroups(ctx, g.Name); stable(classic[g.Name].State) {
		if topics = classic[g.Name].JoinTopics(); len(topics) > 0 {
			return topics
		}
	}
	if described, _ := c.Admin.DescribeConsumerGroups(ctx, g.Name); stable(described[g.Name].State) {
		for _, member := range described[g.Name].Members {
			topics = slices.Concat(topics, member.SubscribedTopics, member.TargetAssignment.Topics())
		}
	}
	return topics
}

// listWait is how long a list waits for a coordinator, as long as the source's client repeats a request.
const listWait = 3 * time.Second

// Groups lists those in one of states, or in any. With an error they may not be all.
func (c *Cluster) Groups(ctx context.Context, states ...string) (kadm.ListedGroups, error) {
	all := kadm.ListedGroups{}
	return all, c.listWhole(ctx, coordinated.OffsetsTopic, func() error {
		listed, err := coordwait.ListGroups(ctx, c.Client, kmsg.ListGroupsRequest{StatesFilter: states})
		maps.Copy(all, listed)
		return err
	})
}

// Transactions is Groups for transactional ids.
func (c *Cluster) Transactions(ctx context.Context, states ...string) (kadm.ListedTransactions, error) {
	all := kadm.ListedTransactions{}
	return all, c.listWhole(ctx, coordinated.TransactionsTopic, func() error {
		listed, err := coordwait.ListTransactions(ctx, c.Client, states...)
		maps.Copy(all, listed)
		return err
	})
}

// listWhole calls add, which asks all brokers and adds to a list, until the list has the part of
// each coordinator of an internal topic. It calls add at least once.
func (c *Cluster) listWhole(ctx context.Context, topic string, add func() error) error {
	added := false
	err := backoff.Retry(ctx, coordwait.For(listWait), func() error {
		called := false
		call := func() error {
			added, called = true, true
			return add()
		}
		if _, unseen := c.unseen.Load(topic); !unseen {
			err := coordwait.ListWhole(ctx, c.Client, topic, call)
			if called || err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
				return err
			}
		}
		// Without the topic's leaders, a second list finds a coordinator that has moved between two
		// answers of the first. Of one that is missing only the brokers can tell.
		if err := call(); err != nil {
			return err
		}
		return call()
	})
	if !added {
		_ = add() // the others can be copied, and err says that they are not all
	}
	return err
}

// noteUnseen updates Cluster.unseen from the metadata of all topics.
func (c *Cluster) noteUnseen(topics []kmsg.MetadataResponseTopic) {
	for _, name := range []string{coordinated.OffsetsTopic, coordinated.TransactionsTopic} {
		if slices.ContainsFunc(topics, func(t kmsg.MetadataResponseTopic) bool { return nullable.OrEmpty(t.Topic) == name }) {
			c.unseen.Delete(name)
		} else {
			c.unseen.Store(name, true)
		}
	}
}
