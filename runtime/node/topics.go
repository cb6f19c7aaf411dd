package node

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// Plan says what Deploy would do, or why it would not.
func (h *agentHost) Plan(t *topologies.Topology) (topologies.Plan, error) {
	old, _ := h.topology(t.Name)
	return h.plan(h.interrupted, old, t)
}

// plan is the difference of two topologies, with what channels that stop hold,
// and with what is true of the topics that are there already: nobody may have
// deployed them.
func (h *agentHost) plan(ctx context.Context, old, t *topologies.Topology) (topologies.Plan, error) {
	p, err := h.diff(old, t)
	if err != nil {
		return topologies.Plan{}, err
	}
	h.tellHeld(p)
	if err := h.schemas.plan(ctx, p, t); err != nil {
		return topologies.Plan{}, err
	}
	if len(t.Topics) == 0 {
		return p, nil
	}
	if h.cluster.Broker() == nil {
		return topologies.Plan{}, fmt.Errorf("%w: topology %s has topics, and this node has no broker; start it with --kafka", admin.ErrBadConfig, t.Name)
	}
	image := h.cluster.Broker().Catalog.Controller().Image()
	for i := range p.Changes {
		c := &p.Changes[i]
		wanted, ok := t.Topic(c.Name)
		if c.Category != topologies.TopicCategory || !ok {
			continue
		}
		is, there := image.Topic(c.Name)
		if !there {
			c.Action, c.Why = topologies.Start, ""
			continue
		}
		if err := fitting(wanted, is); err != nil {
			return topologies.Plan{}, fmt.Errorf("%w: %w", admin.ErrBadConfig, err)
		}
		change, edits := topicChange(wanted, is, old, topicDefaults(h.cluster.Broker().Catalog, image))
		*c, p.Edits = change, append(p.Edits, edits...)
	}
	return p, nil
}

// tellHeld adds to the changes of channels that stop what these hold.
func (h *agentHost) tellHeld(p topologies.Plan) {
	for i := range p.Changes {
		c := &p.Changes[i]
		agent, name := c.NameBefore()
		a, runs := h.Agent(agent)
		if !runs || c.Category != kinds.Channel || c.Action != topologies.Stop && c.Action != topologies.Restart {
			continue
		}
		holds := a.Report.Holds
		agentStays := slices.ContainsFunc(p.Changes, func(o topologies.Change) bool { return o.Agent == agent && o.Action != topologies.Stop })
		if c.Action == topologies.Stop && agentStays {
			holds = a.Report.HoldsIfRemoved
		}
		if held := holds(name); held != "" {
			c.Why = strings.TrimPrefix(c.Why+"; "+held, "; ")
			switch {
			case strings.HasSuffix(held, " is lost"):
				c.Warning = "the events in this memory channel are lost unless its sinks deliver them in time"
			case strings.HasSuffix(held, " dead letters"):
				c.Warning = "the events in this memory channel become dead letters unless its sinks deliver them in time; see sluice dlq list"
			}
		}
	}
}

// fitting says why a topic cannot become what is wanted.
func fitting(wanted *topologies.Topic, is *controller.Topic) error {
	if count := wanted.Count(wanted.Partitions); count > 0 && count < len(is.Partitions) {
		return fmt.Errorf("%s: topic %s has %d partitions, and cannot shrink to %d: records would be lost",
			wanted.Partitions.Pos, is.Name, len(is.Partitions), count)
	}
	if factor := wanted.Count(wanted.Replicas); factor > 0 && factor != int(is.ReplicationFactor()) {
		return fmt.Errorf("%s: topic %s has %d replicas, and a deployment cannot change that; use sluice scale", wanted.Replicas.Pos, is.Name, is.ReplicationFactor())
	}
	return nil
}

// configOps lead to the configs that are wanted. What somebody else has set
// stays; what the topology before had set and this one has not is taken back.
func configOps(wanted *topologies.Topic, is *controller.Topic, old *topologies.Topology) []controller.ConfigOp {
	var ops []controller.ConfigOp
	settings := wanted.Settings()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if text := settings[name]; is.Configs[name] != text {
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.Set, Value: &text})
		}
	}
	if old == nil {
		return ops
	}
	was, ok := old.Topic(is.Name)
	if !ok {
		return ops
	}
	for _, name := range slices.Sorted(maps.Keys(was.Settings())) {
		_, stays := settings[name]
		if _, set := is.Configs[name]; set && !stays {
			ops = append(ops, controller.ConfigOp{Name: name, Op: controller.Delete})
		}
	}
	return ops
}

// topicsMax is how long a deployment waits until its topics have leaders.
const topicsMax = 30 * time.Second

// declare makes the topics of t, and registers its schemas.
func (h *agentHost) declare(ctx context.Context, old, t *topologies.Topology) error {
	if err := makeTopics(ctx, h.cluster.Broker(), old, t); err != nil {
		return err
	}
	return h.schemas.register(ctx, t)
}

// makeTopics makes the topics of t and changes those that are there. What the
// controller would refuse of any it refuses before one is made.
func makeTopics(ctx context.Context, b *broker.Broker, old, t *topologies.Topology) error {
	if len(t.Topics) == 0 {
		return nil
	}
	control := b.Catalog.Controller()
	image := control.Image()
	var fresh []controller.NewTopic
	var grown []controller.MorePartitions
	var altered []controller.Alteration
	var names []string
	for i := range t.Topics {
		wanted := &t.Topics[i]
		names = append(names, wanted.Name)
		is, there := image.Topic(wanted.Name)
		if !there {
			fresh = append(fresh, newTopic(wanted))
			continue
		}
		if count := wanted.Count(wanted.Partitions); count > len(is.Partitions) {
			grown = append(grown, controller.MorePartitions{Name: is.Name, Count: int32(count)})
		}
		if ops := configOps(wanted, is, old); len(ops) > 0 {
			altered = append(altered, controller.Alteration{Resource: controller.Resource{Kind: controller.TopicResource, Name: is.Name}, Ops: ops})
		}
	}
	for _, checking := range []bool{true, false} {
		for _, change := range []func() ([]controller.Result, error){
			func() ([]controller.Result, error) { return control.CreateTopics(ctx, fresh, checking) },
			func() ([]controller.Result, error) { return control.CreatePartitions(ctx, grown, checking) },
			func() ([]controller.Result, error) { return control.AlterConfigs(ctx, altered, checking) },
		} {
			if err := done(change()); err != nil {
				return err
			}
		}
	}
	if old != nil || ctx.Done() == nil {
		// At the start a node waits for others as long as it takes, and serves meanwhile.
		// Nobody can end the wait of a change.
		bounded, cancel := context.WithTimeout(ctx, topicsMax)
		defer cancel()
		ctx = bounded
	}
	return b.Progress.AwaitLeaders(ctx, names...)
}

// done is the first error of results.
func done(results []controller.Result, err error) error {
	for _, r := range results {
		if err == nil && r.Err != nil {
			err = fmt.Errorf("%w: %w", admin.ErrBadConfig, r.Err)
		}
	}
	return err
}

func newTopic(wanted *topologies.Topic) controller.NewTopic {
	topic := controller.NewTopic{Name: wanted.Name, Partitions: -1, Factor: -1, Configs: map[string]*string{}}
	if count := wanted.Count(wanted.Partitions); count > 0 {
		topic.Partitions = int32(count)
	}
	if factor := wanted.Count(wanted.Replicas); factor > 0 {
		topic.Factor = int16(factor)
	}
	for name, text := range wanted.Settings() {
		topic.Configs[name] = &text
	}
	return topic
}
