package controller

import (
	"context"
	"encoding/json"
	"math"
	"math/rand/v2"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/sluicehq/sluice/internal/cluster/inventory"
	"github.com/sluicehq/sluice/persistence/record"
)

// PutItems writes or deletes items of another cluster's Items, in their order, and sets the
// marks that they need. It returns the refusal of each, or nil. After an error it can be repeated.
//
// A topology's history only grows: deleting the item undeploys it.
func (r Ref) PutItems(ctx context.Context, items []inventory.Item) (refusals []error, err error) {
	for len(items) > 0 {
		n := 0
		for size := 0; n < min(len(items), partChanges) && size < maxObjectsRequest; n++ {
			size += len(items[n].Value)
			if kind, _ := inventory.KindOf(items[n].Kind); kind.Mark != "" {
				if err := r.Use(ctx, Mark(kind.Mark)); err != nil {
					return refusals, err
				}
			}
		}
		results, err := r.ask(ctx, PutItems{Items: items[:n], Version: 1 + rand.Int64N(math.MaxInt64)})
		if err != nil {
			return refusals, err
		}
		for _, result := range results {
			refusals = append(refusals, result.Err)
		}
		items = items[n:]
	}
	return refusals, nil
}

func (m *machine) putItems(q PutItems, in Input) []Result {
	results := make([]Result, len(q.Items))
	for n, item := range q.Items {
		results[n].Err = m.putItem(item, q.Version, in)
	}
	return results
}

func (m *machine) putItem(item inventory.Item, version int64, in Input) (err error) {
	decode := func(text []byte, to any) {
		if len(text) > 0 && json.Unmarshal(text, to) != nil {
			err = refuse(kerr.InvalidRequest, "%s %.200q is malformed", item.Kind, item.Name)
		}
	}
	var c change
	switch item.Kind {
	case inventory.BrokerConfig, inventory.GroupConfig, inventory.User, inventory.ACL, inventory.Pause:
		c.Configs = &configsSet{Resource: Resource{ResourceKind(item.Kind), item.Name}}
		decode(item.Value, &c.Configs.Values)
	case inventory.NodeConfig:
		c.Configs = &configsSet{Resource: Resource{BrokerResource, item.Name}}
		decode(item.Value, &c.Configs.Values)
	case inventory.Quota:
		c.Quota = new(Quota)
		decode([]byte(item.Name), &c.Quota.Entity)
		decode(item.Value, &c.Quota.Values)
	case inventory.SinkScale:
		c.Sink = new(sinkScaled)
		decode([]byte(item.Name), &c.Sink.SinkID)
		decode(item.Value, &c.Sink.Instances)
	case inventory.FeatureLevel:
		var level int16
		decode(item.Value, &level)
		c.Features = map[string]int16{item.Name: level}
	case inventory.Scaling:
		var history []Generation
		if decode(item.Value, &history); err == nil {
			return m.putScaling(item.Name, history)
		}
	case inventory.RemovedEnds:
		var ends []record.Offset
		if decode(item.Value, &ends); err == nil {
			return m.putRemovedEnds(item.Name, ends)
		}
	case inventory.GrowthFloor:
		var floor record.Offset
		decode(item.Value, &floor)
		m.putGrowthFloor(item.Name, floor)
		return err
	case inventory.Topology:
		var history []Deployment
		if decode(item.Value, &history); err == nil {
			return m.putTopology(item.Name, history, in)
		}
	default:
		if kind, _ := inventory.KindOf(item.Kind); !kind.Itemized() {
			return refuse(kerr.InvalidRequest, "a %s is not copied between clusters", item.Kind)
		}
		return m.alterObjects(AlterObjects{Changes: []ObjectChange{{Kind: ObjectKind(item.Kind), Name: item.Name, Value: item.Value}}, Version: version})
	}
	if err == nil {
		m.stage(c)
	}
	return err
}

func (m *machine) putScaling(topic string, history []Generation) error {
	t, err := topicNamed(m.now(), topic)
	switch {
	case err != nil && len(history) == 0:
		return nil
	case err != nil:
		return err
	case slices.ContainsFunc(history, func(g Generation) bool {
		return g.Partitions < 1 || max(int(g.Partitions), len(g.Seals)) > len(t.Partitions)
	}):
		return refuse(kerr.InvalidPartitions, "the scaling history of topic %s does not fit its %d partitions", topic, len(t.Partitions))
	}
	m.stage(change{Scaling: &scalingSet{t.ID, several(history)}})
	return nil
}

// scalingSet replaces the generations of an ordered topic.
type scalingSet struct {
	ID          TopicID      `json:"id"`
	Generations []Generation `json:"generations,omitempty"`
}

func (e *edit) scaling(c *scalingSet) {
	if t, ok := e.changed(c.ID); ok {
		t.Generations = c.Generations
		e.put(t)
	}
}

// putTopology adds the versions that are newer than this cluster's. If that leaves another
// definition deployed than the last of history, it deploys that as a new version.
func (m *machine) putTopology(name string, history []Deployment, in Input) error {
	var newest Deployment
	if len(history) > 0 {
		newest = history[len(history)-1]
	}
	newest.Name = name
	if err := checkAgents(m.now(), newest); err != nil {
		return err
	}
	for _, d := range history {
		if d.Name == name && d.Version > m.now().lastVersion(name) {
			m.stage(change{Deployment: &d})
		}
	}
	m.assign(in)
	_, err := m.deployment(DeployTopology{Deployment: newest}, in)
	return err
}
