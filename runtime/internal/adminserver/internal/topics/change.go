// Package topics lists, describes and changes topics for the admin API. Changes go
// through a Kafka client with the caller's identity.
package topics

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/localclient"
)

// changeTimeout is how long a change waits for the controller, and for new leaders.
const changeTimeout = int32(30 * time.Second / time.Millisecond)

// here is the node itself. It passes changes on to the controller, and knows of them when
// it answers.
func here(client *kgo.Client) kmsg.Requestor { return client.SeedBrokers()[0] }

// errorOf returns a Kafka error in the broker's own words.
func errorOf(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == nil || message == nil || *message == "" {
		return err
	}
	return localclient.Reword(err, "%s", *message)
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
	topic := kmsg.CreateTopicsRequestTopic{Topic: t.Topic, NumPartitions: cmp.Or(t.Partitions, -1), ReplicationFactor: cmp.Or(t.Replicas, -1)}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(t.Configs[name])})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreateTopicsRequestTopic{topic}, changeTimeout
	resp, err := req.RequestWith(ctx, here(client))
	if err != nil {
		return err
	}
	return errorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// ScalePartitions is how many partitions a topic is to have.
type ScalePartitions struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
}

// Apply returns when the new partitions take records.
func (s *ScalePartitions) Apply(ctx context.Context, client *kgo.Client) error {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.Topics, req.TimeoutMillis = []kmsg.CreatePartitionsRequestTopic{{Topic: s.Topic, Count: s.Partitions}}, changeTimeout
	resp, err := req.RequestWith(ctx, here(client))
	if err != nil {
		return err
	}
	return errorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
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
	return errorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}
