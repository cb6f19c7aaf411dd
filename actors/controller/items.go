package controller

import (
	"encoding/json"
	"slices"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/persistence/record"
)

// Items returns the metadata that copies of the cluster carry as items, sorted by inventory.Compare.
// It is derived from a snapshot, so it cannot miss what the metadata keeps.
func (i *Image) Items() (items []inventory.Item) {
	for _, c := range i.changes() {
		if kind, _ := inventory.KindOf(c.kind()); kind.Itemized() || c.Topic != nil {
			items = append(items, itemsOf(i, c)...)
		}
	}
	slices.SortFunc(items, inventory.Compare)
	return items
}

// kind is the kind of the inventory that c changes.
func (c change) kind() string {
	switch {
	case c.Cluster != nil, c.Snapshot != nil:
		return inventory.Cluster
	case c.Broker != nil:
		return inventory.Node
	case c.Topic != nil, c.Gone != nil, c.Partitions != nil, c.Shrunk != nil:
		return inventory.Topic
	case c.Replicas != nil, c.Target != nil, c.Assigned != nil:
		return inventory.Placement
	case c.Generation != nil, c.Sealed != nil, c.Scaling != nil:
		return inventory.Scaling
	case c.Quota != nil:
		return inventory.Quota
	case c.Features != nil:
		return inventory.FeatureLevel
	case c.Producers != nil:
		return inventory.ProducerIDs
	case c.Deployed != nil, c.Deployment != nil:
		return inventory.Topology
	case c.Sink != nil:
		return inventory.SinkScale
	case c.Object != nil:
		return c.Object.Kind
	case c.Configs == nil:
		return ""
	case c.Configs.Kind == BrokerResource && c.Configs.Name != "":
		return inventory.NodeConfig
	case c.Configs.Kind == userResource && c.Configs.Name == "": // how this cluster was seeded
		return inventory.Cluster
	}
	return string(c.Configs.Kind)
}

// itemsOf converts a change of a snapshot of i.
func itemsOf(i *Image, c change) (items []inventory.Item) {
	add := func(kind, name string, value any) {
		items = append(items, inventory.Item{Kind: kind, Name: name, Value: mustJSON(value)})
	}
	switch {
	case c.Topic != nil:
		return topicItems(c.Topic.Name, c.Topic.Generations, i.removedEnds(c.Topic.ID), i.GrowthFloor(c.Topic.ID))
	case c.Configs != nil:
		add(c.kind(), c.Configs.Name, c.Configs.Values)
	case c.Quota != nil:
		add(inventory.Quota, string(mustJSON(c.Quota.Entity)), c.Quota.Values)
	case c.Deployment != nil && c.Deployment.Version == i.lastVersion(c.Deployment.Name):
		add(inventory.Topology, c.Deployment.Name, i.deployed[c.Deployment.Name])
	case c.Sink != nil:
		add(inventory.SinkScale, string(mustJSON(c.Sink.SinkID)), c.Sink.Instances)
	case c.Object != nil && !isStrayItem(c.Object):
		add(c.Object.Kind, c.Object.Name, c.Object.Value)
	}
	for name, level := range c.Features {
		add(inventory.FeatureLevel, name, level)
	}
	return items
}

// Items returns those that were deleted with the topic.
func (d *DeletedTopic) Items() []inventory.Item {
	return topicItems(d.Name, d.Generations, d.RemovedEnds, d.GrowthFloor)
}

func topicItems(topic string, history []Generation, removedEnds []record.Offset, growthFloor record.Offset) (items []inventory.Item) {
	if len(history) > 0 {
		items = append(items, inventory.Item{Kind: inventory.Scaling, Name: topic, Value: mustJSON(history)})
	}
	if len(removedEnds) > 0 {
		items = append(items, inventory.Item{Kind: inventory.RemovedEnds, Name: topic, Value: mustJSON(removedEnds)})
	}
	if growthFloor > 0 {
		items = append(items, inventory.Item{Kind: inventory.GrowthFloor, Name: topic, Value: mustJSON(growthFloor)})
	}
	return items
}

// mustJSON encodes a value of the metadata, whose log is JSON.
func mustJSON(v any) json.RawMessage {
	text, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return text
}

// LastVersion returns the highest version of a topology among items.
func LastVersion(items []inventory.Item) (last int) {
	for _, item := range items {
		var history []Deployment
		if item.Kind == inventory.Topology && json.Unmarshal(item.Value, &history) == nil && len(history) > 0 {
			last = max(last, history[len(history)-1].Version)
		}
	}
	return last
}
