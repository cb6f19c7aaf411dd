package tiering

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
)

// catalogGroup is a group's progress in tiered topics.
type catalogGroup struct {
	Name    string            `json:"name"`
	Share   bool              `json:"share,omitempty"`
	Configs map[string]string `json:"configs,omitempty"`
	Offsets []groupOffset     `json:"offsets"`
}

type groupOffset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

func (e *env) admin() (*kadm.Client, error) {
	client, err := e.Client(kgo.ClientID("sluice-tier"))
	if err != nil {
		return nil, err
	}
	return kadm.NewClient(client), nil
}

// groups asks all coordinators. It fails rather than leave a group out.
func (e *env) groups(ctx context.Context, image *controller.Image) (groups []catalogGroup, err error) {
	if !e.Broker().HasGroups() {
		return nil, nil
	}
	admin, err := e.admin()
	if err != nil {
		return nil, err
	}
	defer admin.Close()
	// A node lists only the groups that it coordinates, so one without a coordinator would go unnoticed.
	before, err := e.coordinators(image)
	if err != nil {
		return nil, err
	}
	listed, err := admin.ListGroups(ctx)
	if after, _ := e.coordinators(image); err != nil || !slices.Equal(before, after) {
		return nil, fmt.Errorf("list groups: %w", cmp.Or(err, errNoCoordinator))
	}
	for _, l := range listed.Sorted() {
		g := catalogGroup{Name: l.Group, Share: l.ProtocolType == "share", Configs: image.Configs(controller.Resource{Kind: controller.GroupResource, Name: l.Group})}
		if g.Offsets, err = g.fetch(ctx, admin); err != nil {
			return nil, fmt.Errorf("offsets of group %q: %w", g.Name, err)
		}
		g.Offsets = slices.DeleteFunc(g.Offsets, func(o groupOffset) bool {
			t, ok := image.Topic(o.Topic)
			return !ok || !t.Tiered() || o.Offset < 0
		})
		if len(g.Offsets) > 0 {
			groups = append(groups, g)
		}
	}
	return groups, nil
}

var errNoCoordinator = errors.New("a group coordinator is being elected")

// coordinators returns the leader epochs of the offsets topic.
func (e *env) coordinators(image *controller.Image) (epochs []int32, err error) {
	t, ok := image.Topic("__consumer_offsets")
	for i := 0; ok && i < len(t.Partitions); i++ {
		var epoch int32
		_, epoch, ok = e.Broker().Leader(partition.ID{Topic: t.Name, Index: int32(i)})
		epochs = append(epochs, epoch)
	}
	if !ok {
		return nil, errNoCoordinator
	}
	return epochs, nil
}

// fetch returns the offsets that the cluster has for g, in order.
func (g catalogGroup) fetch(ctx context.Context, admin *kadm.Client) (offsets []groupOffset, err error) {
	if g.Share {
		described, err := admin.DescribeShareGroupOffsets(ctx, g.Name)
		for _, o := range described[g.Name].Offsets.Sorted() {
			offsets, err = append(offsets, groupOffset{o.Topic, o.Partition, o.StartOffset, ""}), cmp.Or(err, o.Err)
		}
		return offsets, cmp.Or(err, described[g.Name].Err)
	}
	fetched, err := admin.FetchOffsets(ctx, g.Name)
	for _, o := range fetched.Sorted() {
		offsets = append(offsets, groupOffset{o.Topic, o.Partition, o.At, o.Metadata})
	}
	return offsets, cmp.Or(err, fetched.Error())
}

// commit stores the offsets of g, except where the group has one: a repeated restore rewinds nobody.
func (g catalogGroup) commit(ctx context.Context, admin *kadm.Client) error {
	existing, err := g.fetch(ctx, admin)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	var offsets kadm.Offsets
	for _, o := range g.Offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.Offset, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	for _, o := range existing {
		if o.Offset >= 0 {
			offsets.Delete(o.Topic, o.Partition)
		}
	}
	switch {
	case len(offsets) == 0:
		return nil
	case g.Share:
		altered, err := admin.AlterShareGroupOffsets(ctx, g.Name, offsets)
		return cmp.Or(err, altered.Error())
	}
	return admin.CommitAllOffsets(ctx, g.Name, offsets)
}
