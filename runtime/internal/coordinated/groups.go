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
	err = listWhole(ctx, client, OffsetsTopic, func() (err error) {
		listed, err = kadm.NewClient(client).ListGroups(ctx)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("list groups: %w", err)
	}
	for _, l := range listed.Sorted() {
		g := Group{Name: l.Group, Share: l.ProtocolType == "share"}
		if g.Offsets, err = g.Fetch(ctx, client); err != nil {
			return nil, fmt.Errorf("offsets of group %q: %w", g.Name, err)
		}
		if len(g.Offsets) > 0 {
			groups = append(groups, g)
		}
	}
	return groups, nil
}

// Fetch returns the offsets that a cluster has for g.
func (g Group) Fetch(ctx context.Context, client *kgo.Client) ([]Offset, error) {
	offsets, err := g.fetch(ctx, kadm.NewClient(client))
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil, nil
	}
	return slices.DeleteFunc(offsets, func(o Offset) bool { return o.Offset < 0 }), err
}

func (g Group) fetch(ctx context.Context, client *kadm.Client) (offsets []Offset, err error) {
	if g.Share {
		described, err := client.DescribeShareGroupOffsets(ctx, g.Name)
		for _, o := range described[g.Name].Offsets.Sorted() {
			offsets = append(offsets, Offset{o.Topic, o.Partition, o.StartOffset, ""})
			err = cmp.Or(err, o.Err)
		}
		return offsets, cmp.Or(err, described[g.Name].Err)
	}
	fetched, err := client.FetchOffsets(ctx, g.Name)
	for _, o := range fetched.Sorted() {
		offsets = append(offsets, Offset{o.Topic, o.Partition, o.At, o.Metadata})
	}
	return offsets, cmp.Or(err, fetched.Error())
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
