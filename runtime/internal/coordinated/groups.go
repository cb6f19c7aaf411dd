// Package coordinated reads and writes the part of the inventory that coordinators keep: group
// offsets and transactional ids. It goes through Kafka's protocol, so the two clusters need not
// have as many partitions in their internal topics.
package coordinated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

// OffsetsTopic is where coordinators keep groups.
const OffsetsTopic = "__consumer_offsets"

// Group is the progress of a consumer or share group.
type Group struct {
	Name    string   `json:"name"`
	Share   bool     `json:"share,omitempty"`
	Offsets []Offset `json:"offsets"` // by topic and partition
}

// Offset is where a group goes on in a partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

// Groups returns the groups that have offsets, by name. It fails rather than leave one out.
func Groups(ctx context.Context, client *kgo.Client) (groups []Group, err error) {
	var listed kadm.ListedGroups
	err = coordwait.ListWhole(ctx, client, OffsetsTopic, func() (err error) {
		listed, err = kadm.NewClient(client).ListGroups(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	return withOffsets(ctx, client, listed)
}

// ReachableGroups is Groups while some partitions of OffsetsTopic are offline. It leaves out only their groups.
func ReachableGroups(ctx context.Context, client *kgo.Client, offline []int32) ([]Group, error) {
	var listed kadm.ListedGroups
	err := coordwait.ListAllBut(ctx, client, OffsetsTopic, offline, func() (err error) {
		listed, err = coordwait.ListGroups(ctx, client, kmsg.ListGroupsRequest{})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	return withOffsets(ctx, client, listed)
}

// withOffsets returns those of the listed groups that have offsets.
func withOffsets(ctx context.Context, client *kgo.Client, listed kadm.ListedGroups) (groups []Group, err error) {
	for _, l := range listed.Sorted() {
		groups = append(groups, Group{Name: l.Group, Share: l.ProtocolType == "share"})
	}
	if groups, err = FetchAll(ctx, client, groups); err != nil {
		return nil, fmt.Errorf("offsets of %w", err)
	}
	return slices.DeleteFunc(groups, func(g Group) bool { return len(g.Offsets) == 0 }), nil
}

// requestGroups bounds the groups of one request.
const requestGroups = 500

// FetchAll returns the groups with the offsets that a cluster has for them. With an error it
// leaves out those that it could not read.
func FetchAll(ctx context.Context, client *kgo.Client, groups []Group) (read []Group, failed error) {
	admin := kadm.NewClient(client)
	for some := range slices.Chunk(groups, requestGroups) {
		var names []string
		for _, g := range some {
			if !g.Share {
				names = append(names, g.Name)
			}
		}
		fetched := admin.FetchManyOffsets(ctx, names...)
		for _, g := range some {
			offsets, err := g.offsets(ctx, admin, fetched[g.Name])
			if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
				failed = fmt.Errorf("group %s: %w", g.Name, err)
				continue
			}
			g.Offsets = slices.DeleteFunc(offsets, func(o Offset) bool { return o.Offset < 0 })
			read = append(read, g)
		}
	}
	return read, failed
}

// offsets asks for those of a share group, which OffsetFetch does not tell.
func (g Group) offsets(ctx context.Context, admin *kadm.Client, fetched kadm.FetchOffsetsResponse) (offsets []Offset, err error) {
	if g.Share {
		described, err := admin.DescribeShareGroupOffsets(ctx, g.Name)
		for _, o := range described[g.Name].Offsets.Sorted() {
			offsets = append(offsets, Offset{o.Topic, o.Partition, o.StartOffset, ""})
			err = cmp.Or(err, o.Err)
		}
		return offsets, cmp.Or(err, described[g.Name].Err)
	}
	delete(fetched.Fetched, "") // a deleted topic
	for _, o := range fetched.Fetched.Sorted() {
		offsets = append(offsets, Offset{o.Topic, o.Partition, o.At, o.Metadata})
	}
	return offsets, cmp.Or(fetched.Err, fetched.Fetched.Error())
}

// Commit stores the offsets of g, which must have no members.
func (g Group) Commit(ctx context.Context, client *kgo.Client) error {
	var offsets kadm.Offsets
	for _, o := range g.Offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	switch {
	case len(offsets) == 0:
		return nil
	case g.Share:
		altered, err := kadm.NewClient(client).AlterShareGroupOffsets(ctx, g.Name, offsets)
		return cmp.Or(err, altered.Error())
	}
	return kadm.NewClient(client).CommitAllOffsets(ctx, g.Name, offsets)
}

// Update is Commit without the start offsets that a share group has already: to set one erases
// what the group has acknowledged beyond it.
func (g Group) Update(ctx context.Context, client *kgo.Client) error {
	if !g.Share {
		return g.Commit(ctx, client)
	}
	current, err := FetchAll(ctx, client, []Group{g})
	if err != nil {
		return err
	}
	g.Offsets = slices.DeleteFunc(slices.Clone(g.Offsets), func(o Offset) bool { return slices.Contains(current[0].Offsets, o) })
	return g.Commit(ctx, client)
}

// Overwrite is Commit. If members prevent that, it tries to remove them for the next call.
func (g Group) Overwrite(ctx context.Context, client *kgo.Client) error {
	err := g.Commit(ctx, client)
	if HasMembers(err) {
		g.RemoveMembers(ctx, client)
	}
	return err
}

// HasMembers reports whether Commit has failed because the group has members.
func HasMembers(err error) bool {
	return errors.Is(err, kerr.UnknownMemberID) || errors.Is(err, kerr.NonEmptyGroup) || errors.Is(err, kerr.RebalanceInProgress) || errors.Is(err, kerr.IllegalGeneration)
}

// RemoveMembers tries to remove the members of a classic group, which an old copy of a cluster
// remembers. Any others leave when their sessions end.
func (g Group) RemoveMembers(ctx context.Context, client *kgo.Client) {
	described, _ := kadm.NewClient(client).DescribeGroups(ctx, g.Name)
	q := kmsg.LeaveGroupRequest{Group: g.Name}
	for _, m := range described[g.Name].Members {
		q.Members = append(q.Members, kmsg.LeaveGroupRequestMember{MemberID: m.MemberID, InstanceID: m.InstanceID})
	}
	_, _ = q.RequestWith(ctx, client)
}

// Rewind takes the offsets of all groups back to limits, where they are beyond. See Overwrite.
func Rewind(ctx context.Context, client *kgo.Client, limits kadm.Offsets) error {
	if len(limits) == 0 {
		return nil
	}
	groups, failed := Groups(ctx, client)
	for _, g := range groups {
		back := Group{Name: g.Name, Share: g.Share}
		for _, o := range g.Offsets {
			if limit, ok := limits.Lookup(o.Topic, o.Partition); ok && o.Offset > limit.At {
				o.Offset = limit.At
				back.Offsets = append(back.Offsets, o)
			}
		}
		if err := back.Overwrite(ctx, client); err != nil {
			failed = fmt.Errorf("rewind group %q, whose consumers must be stopped: %w", g.Name, err)
		}
	}
	return failed
}
