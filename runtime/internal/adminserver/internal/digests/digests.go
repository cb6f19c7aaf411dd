// Package digests lists a cluster's inventory without its values, so that two copies can be compared.
package digests

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/internal/topic/offsetgap"
	"github.com/sluicehq/sluice/internal/topic/offsetgap/gapquery"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/coordinated"
)

// The kinds besides those of package inventory.
const (
	topicConfig     = "topic-config"
	topologyHistory = "topology-history"
	groupOffsets    = "group-offsets"
	transactionalID = "transactional-id"
)

const digestBytes = 8

func item(kind, name string, value []byte) admin.InventoryItem {
	sum := sha256.Sum256(fmt.Appendf(nil, "%q %q %s", kind, name, value))
	return admin.InventoryItem{Kind: kind, Name: name, Digest: hex.EncodeToString(sum[:digestBytes])}
}

// Read asks the coordinators for what image lacks. It fails rather than leave something out.
func Read(ctx context.Context, image *controller.Image, client *kgo.Client) (admin.Inventory, error) {
	groups, err := coordinated.Groups(ctx, client)
	if err != nil {
		return admin.Inventory{}, err
	}
	ids, err := coordinated.TransactionalIDs(ctx, client)
	if err != nil {
		return admin.Inventory{}, err
	}
	items := []admin.InventoryItem{}
	for _, i := range image.Items() {
		if i.Kind != inventory.GrowthFloor && i.Kind != inventory.OffsetGaps { // a recovery changes them
			items = append(items, ofItem(i)...)
		}
	}
	for _, t := range image.Topics() {
		items = append(items, ofTopic(t)...)
	}
	normalizeOffsets(ctx, image, client, groups)
	for _, g := range groups {
		items = append(items, ofGroup(g)...)
	}
	for _, id := range ids {
		items = append(items, item(transactionalID, id, nil)) // a copy gives it a new producer id
	}
	slices.SortFunc(items, func(a, b admin.InventoryItem) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Name, b.Name))
	})
	return admin.Inventory{Lineage: image.Lineage(), Fence: image.Fence(), Items: items}, nil
}

// ofItem lists what a topology runs apart from its history, to which a promotion adds versions.
func ofItem(i inventory.Item) []admin.InventoryItem {
	var history []controller.Deployment
	if i.Kind != inventory.Topology || json.Unmarshal(i.Value, &history) != nil || len(history) == 0 {
		return []admin.InventoryItem{item(i.Kind, i.Name, i.Value)}
	}
	items := []admin.InventoryItem{item(topologyHistory, i.Name, i.Value)}
	if text := history[len(history)-1].Text; text != "" {
		items = append(items, item(i.Kind, i.Name, []byte(text)))
	}
	return items
}

// ofTopic leaves out the replicas, which each cluster places itself.
func ofTopic(t *controller.Topic) []admin.InventoryItem {
	if inventory.RoleOf(t.Name) == inventory.Internal {
		return nil
	}
	items := []admin.InventoryItem{item(inventory.Topic, t.Name, fmt.Append(nil, len(t.Partitions)))}
	for key, value := range t.Configs {
		items = append(items, item(topicConfig, t.Name+" "+key, []byte(value)))
	}
	return items
}

// ofGroup returns an item for each topic that the group has offsets in.
func ofGroup(g coordinated.Group) (items []admin.InventoryItem) {
	byTopic := map[string][]byte{}
	for _, o := range g.Offsets {
		byTopic[o.Topic] = fmt.Appendf(byTopic[o.Topic], "%v %d %d %q\n", g.Share, o.Partition, o.Offset, o.Metadata)
	}
	for topic, offsets := range byTopic {
		items = append(items, item(groupOffsets, g.Name+" "+topic, offsets))
	}
	return items
}

// gapsTimeout bounds the wait for partitions without a leader, whose offsets are taken as they are.
const gapsTimeout = 5 * time.Second

// normalizeOffsets puts each offset right after the last record before it. A recovery moves a group
// past its offset gap, and the group must still have the digest that it had in the original, also
// when retention has deleted that gap.
func normalizeOffsets(ctx context.Context, image *controller.Image, client *kgo.Client, groups []coordinated.Group) {
	var partitions kadm.Offsets
	for _, g := range groups {
		for _, o := range g.Offsets {
			partitions.AddOffset(o.Topic, o.Partition, 0, -1)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, gapsTimeout)
	defer cancel()
	gaps, _ := gapquery.WithLastMarkers(ctx, client, partitions)
	recorded := map[string]offsetgap.Recorded{}
	for _, o := range image.Objects(inventory.OffsetGaps) {
		recorded[o.Name] = offsetgap.ParseRecorded(o.Value)
	}
	for _, g := range groups {
		for i, o := range g.Offsets {
			all := recorded[o.Topic][o.Partition].With(gaps[o.Topic][o.Partition]...)
			g.Offsets[i].Offset = all.Before(o.Offset)
		}
	}
}
