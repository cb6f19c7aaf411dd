package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/topologies/configs"
)

// CreateTopics (19), versions 0 to 7: new topics, each with a result of its own.
//
//   - A number of partitions or a replication factor of -1 is the default.
//   - The answer comes when the new partitions take records, so that nobody has
//     to try again right after it.
//   - Who has used up controller_mutation_rate is refused from version 6 on.
//   - From version 5 on the answer has the configs that the topic goes by, from 7
//     on its id. To validate only changes nothing.
func (h *topicHandler) newTopics(r *request) {
	req := r.body.(*kmsg.CreateTopicsRequest)
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	topics := make([]controller.NewTopic, len(req.Topics))
	bad, charged := make([]error, len(req.Topics)), make([]int, len(req.Topics))
	for i := range req.Topics {
		topics[i], bad[i] = newTopic(&req.Topics[i])
		_, exists := h.image().Topic(topics[i].Name)
		if bad[i] == nil && !req.ValidateOnly && !exists {
			charged[i] = h.partitionsOf(&topics[i])
			if bad[i] = h.throttler.mutates(r, charged[i], 6); bad[i] != nil {
				topics[i].Name = "" // no topic has this name
			}
		}
	}
	results, err := h.catalog.Controller().CreateTopics(ctx, topics, req.ValidateOnly)
	var made []string
	resp := kmsg.NewPtrCreateTopicsResponse()
	for i := range req.Topics {
		t := kmsg.NewCreateTopicsResponseTopic()
		t.Topic = req.Topics[i].Topic
		failed := resultOf(results, err, i)
		if bad[i] != nil {
			failed = bad[i]
		}
		t.ErrorCode, t.ErrorMessage = codeOf(failed), explain(failed)
		if failed != nil && bad[i] == nil {
			h.throttler.spared(r, charged[i])
		}
		if failed == nil {
			made = append(made, t.Topic)
			for name, value := range topics[i].Configs {
				if !req.ValidateOnly {
					topic := controller.Resource{Kind: controller.TopicResource, Name: t.Topic}
					logNoEffect(h.log, topic, name)
					h.ceilings.warn(h.log, topic, name, value)
				}
			}
			h.describeNew(&t, results[i].Topic, req.ValidateOnly)
		}
		resp.Topics = append(resp.Topics, t)
	}
	if !req.ValidateOnly {
		_ = h.progress.AwaitLeaders(ctx, made...) // they are made, also when their leaders are slow
	}
	r.answer(resp)
}

// partitionsOf is how many partitions a new topic is to have.
func (h *topicHandler) partitionsOf(t *controller.NewTopic) int {
	switch {
	case len(t.Replicas) > 0:
		return len(t.Replicas)
	case t.Partitions > 0:
		return int(t.Partitions)
	}
	return int(h.image().Shared("num.partitions", int64(h.catalog.Settings().NumPartitions)))
}

// newTopic is a topic as the controller is asked for it. One that is wrong in
// itself is made impossible to make.
func newTopic(q *kmsg.CreateTopicsRequestTopic) (controller.NewTopic, error) {
	t := controller.NewTopic{Name: q.Topic, Partitions: q.NumPartitions, Factor: q.ReplicationFactor}
	for i := range q.ReplicaAssignment {
		a := &q.ReplicaAssignment[i]
		if t.Replicas == nil {
			t.Replicas = map[int32][]int32{}
		}
		if _, twice := t.Replicas[a.Partition]; twice {
			t.Name = "" // no topic has this name
			return t, &controller.Refusal{Code: kerr.InvalidReplicaAssignment, Why: "duplicate partition in the replica assignment"}
		}
		t.Replicas[a.Partition] = brokerid.Map(a.Replicas, brokerid.Node)
	}
	for i := range q.Configs {
		c := &q.Configs[i]
		if t.Configs == nil {
			t.Configs = map[string]*string{}
		}
		t.Configs[c.Name] = c.Value // the last one counts, as in Kafka
	}
	return t, nil
}

// describeNew fills in what a new topic is.
func (h *topicHandler) describeNew(to *kmsg.CreateTopicsResponseTopic, t *controller.Topic, onlyChecked bool) {
	if !onlyChecked {
		to.TopicID = t.ID
	}
	to.NumPartitions, to.ReplicationFactor = int32(len(t.Partitions)), t.ReplicationFactor()
	image := h.image()
	for n := range configs.Topic {
		c := &configs.Topic[n]
		v, source := c.Default, controller.FromTable
		if text, own := t.Configs[c.Name]; own {
			v, source = text, controller.FromTopic
		} else if values := image.Values(controller.Resource{Kind: controller.TopicResource}, c, h.catalog.Node(), h.catalog.Settings().Configs); len(values) > 0 {
			v, source = values[0].Text, values[0].Source
		}
		if c.Hidden && source == controller.FromTable {
			continue
		}
		config := kmsg.NewCreateTopicsResponseTopicConfig()
		config.Name, config.Value, config.ReadOnly, config.Source, config.IsSensitive = c.Name, shown(c, v), c.ReadOnly, int8(source), c.Sensitive
		to.Configs = append(to.Configs, config)
	}
}
