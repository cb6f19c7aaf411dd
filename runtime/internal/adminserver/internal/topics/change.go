// Package topics lists, describes and changes topics for the admin API. Changes go
// through a Kafka client with the caller's identity.
package topics

import (
	"cmp"
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
)

// changeTimeout is how long a change waits for the controller, and for new leaders.
const changeTimeout = int32(30 * time.Second / time.Millisecond)

// here is the node itself. It passes changes on to the controller, and knows of them when
// it answers.
func here(client *kgo.Client) kmsg.Requestor { return client.SeedBrokers()[0] }

// valuesOf is configs as a request takes them.
func valuesOf(configs map[string]string) map[string]*string {
	values := map[string]*string{}
	for name, value := range configs {
		values[name] = &value
	}
	return values
}

// NewTopic is a topic to create. A count of 0 is the cluster's default.
type NewTopic struct {
	Topic      string            `json:"topic"`
	Partitions int32             `json:"partitions,omitempty"`
	Replicas   int16             `json:"replicas,omitempty"`
	Configs    map[string]string `json:"configs,omitempty"`
}

// Create returns when the topic takes records.
func (t *NewTopic) Create(ctx context.Context, client *kgo.Client) error {
	topic := kafkaadmin.NewTopic{Name: t.Topic, Partitions: cmp.Or(t.Partitions, -1), Replicas: cmp.Or(t.Replicas, -1), Configs: valuesOf(t.Configs)}
	return kafkaadmin.CreateTopic(ctx, here(client), topic, changeTimeout)
}

// ScalePartitions is how many partitions a topic is to have.
type ScalePartitions struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
}

// Apply returns when the new partitions take records.
func (s *ScalePartitions) Apply(ctx context.Context, client *kgo.Client) error {
	return kafkaadmin.ScaleTopic(ctx, here(client), s.Topic, s.Partitions, nil, changeTimeout)
}

// DeleteTopic names a topic to delete with all its records.
type DeleteTopic struct {
	Topic string `json:"topic"`
}

// Apply returns when the topic is gone.
func (d *DeleteTopic) Apply(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames, req.Topics, req.TimeoutMillis = []string{d.Topic}, []kmsg.DeleteTopicsRequestTopic{{Topic: &d.Topic}}, changeTimeout
	resp, err := req.RequestWith(ctx, here(client))
	if err != nil {
		return err
	}
	return kafkaadmin.ErrorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}
