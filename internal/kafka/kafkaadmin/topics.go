package kafkaadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// DefaultTimeout is how long a broker may take for a change of topics, unless a caller needs more.
const DefaultTimeout = 15 * time.Second

// NewTopic describes a topic to create. A count of -1 is the cluster's default.
type NewTopic struct {
	Partitions int32
	Replicas   int16
	Assignment [][]int32 // the brokers of each partition, instead of the counts
	Configs    map[string]*string
	DryRun     bool
}

// CreateTopics creates a topic like t under each name.
func CreateTopics(ctx context.Context, broker kmsg.Requestor, t NewTopic, timeout time.Duration, names ...string) ([]Result, error) {
	topic := kmsg.CreateTopicsRequestTopic{NumPartitions: t.Partitions, ReplicationFactor: t.Replicas}
	for p, brokers := range t.Assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: brokers})
	}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: t.Configs[name]})
	}
	req := &kmsg.CreateTopicsRequest{TimeoutMillis: int32(timeout.Milliseconds()), ValidateOnly: t.DryRun}
	for _, name := range names {
		topic.Topic = name
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var results []Result
	for _, a := range resp.Topics {
		results = append(results, Result{a.Topic, ErrorOf(a.ErrorCode, a.ErrorMessage), TopicID(a.TopicID), a.NumPartitions, a.ReplicationFactor})
	}
	return byName(results)
}

// DeleteTopics deletes topics with all their records.
func DeleteTopics(ctx context.Context, broker kmsg.Requestor, timeout time.Duration, names ...string) ([]Result, error) {
	req := &kmsg.DeleteTopicsRequest{TopicNames: names, TimeoutMillis: int32(timeout.Milliseconds())}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}
	var results []Result
	for _, a := range resp.Topics {
		results = append(results, Result{Name: nullable.OrEmpty(a.Topic), Err: ErrorOf(a.ErrorCode, a.ErrorMessage)})
	}
	return byName(results)
}

// Scaling is how many partitions a topic is to have.
type Scaling struct {
	Topic  string
	Count  int32
	Added  [][]int32 // if set, the brokers of each new partition
	DryRun bool
}

// ScaleTopic changes a topic's partition count.
func ScaleTopic(ctx context.Context, broker kmsg.Requestor, s Scaling, timeout time.Duration) error {
	topic := kmsg.CreatePartitionsRequestTopic{Topic: s.Topic, Count: s.Count}
	for _, brokers := range s.Added {
		topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: brokers})
	}
	req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{topic}, TimeoutMillis: int32(timeout.Milliseconds()), ValidateOnly: s.DryRun}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return cmp.Or(err, errNoResult)
	}
	return ErrorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// DeleteRecords deletes the records below an offset in each of the partitions; -1 is their end.
func DeleteRecords(ctx context.Context, c *kadm.Client, partitions kadm.TopicsSet, before int64) (kadm.DeleteRecordsResponses, error) {
	offsets := kadm.Offsets{}
	partitions.Each(func(topic string, p int32) { offsets.AddOffset(topic, p, before, -1) })
	return fromAllBrokers(ctx, func(ctx context.Context) (kadm.DeleteRecordsResponses, error) { return c.DeleteRecords(ctx, offsets) })
}

// Selection names partitions of a topic: all, if Partitions is empty.
type Selection struct {
	Topic      string
	Partitions []int32
}

// NoPartitionError is a selected partition that its topic does not have.
type NoPartitionError struct {
	Topic     string
	Partition int32
}

func (e *NoPartitionError) Error() string {
	return fmt.Sprintf("the partition %s-%d does not exist; see sluice topic describe", e.Topic, e.Partition)
}

// Select returns the selected partitions. It fails unless all of them exist.
func Select(ctx context.Context, c *kadm.Client, only ...Selection) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	for _, s := range only {
		topics, err := ListTopics(ctx, c, s.Topic)
		if err != nil {
			return nil, err
		}
		all := topics[s.Topic].Partitions
		for _, p := range s.Partitions {
			if _, exists := all[p]; !exists {
				return nil, &NoPartitionError{s.Topic, p}
			}
			set.Add(s.Topic, p)
		}
		if len(s.Partitions) == 0 {
			set.Add(s.Topic, all.Numbers()...)
		}
	}
	return set, nil
}

// DescribeConfigs returns the configs of a resource, with their synonyms and documentation.
func DescribeConfigs(ctx context.Context, broker kmsg.Requestor, kind kmsg.ConfigResourceType, name string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true}
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) == 0 {
		return nil, cmp.Or(err, errNoResult)
	}
	return resp.Resources[0].Configs, ErrorOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// ConfigChange sets and unsets configs of resources of one kind.
type ConfigChange struct {
	Kind  kmsg.ConfigResourceType
	Set   map[string]*string
	Unset []string
	// CheckName, if set, says why sluice knows no config of this name.
	CheckName func(string) error
	DryRun    bool
}

// AlterConfigs changes each resource, wholly or not at all.
func AlterConfigs(ctx context.Context, broker kmsg.Requestor, change ConfigChange, names ...string) ([]Result, error) {
	type config = kmsg.IncrementalAlterConfigsRequestResourceConfig
	var configs []config
	for _, name := range slices.Sorted(maps.Keys(change.Set)) {
		configs = append(configs, config{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: change.Set[name]})
	}
	for _, name := range change.Unset {
		if err := change.checkUnset(ctx, broker, name, names); err != nil {
			return nil, &RefusedError{kerr.InvalidConfig, err.Error()}
		}
		configs = append(configs, config{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: change.DryRun}
	for _, name := range names {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: change.Kind, ResourceName: name, Configs: configs})
	}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) == 0 {
		return nil, cmp.Or(err, errNoResult)
	}
	var results []Result
	for _, a := range resp.Resources {
		results = append(results, Result{Name: a.ResourceName, Err: ErrorOf(a.ErrorCode, a.ErrorMessage)})
	}
	return results, nil
}

// checkUnset finds a misspelt name, which Kafka's protocol lets pass. Another vendor's broker
// may have configs that sluice does not know.
func (c ConfigChange) checkUnset(ctx context.Context, broker kmsg.Requestor, config string, resources []string) error {
	if c.CheckName == nil || c.CheckName(config) == nil {
		return nil
	}
	for _, name := range resources {
		described, _ := DescribeConfigs(ctx, broker, c.Kind, name) // on an error, it does not have the config
		if slices.ContainsFunc(described, func(d kmsg.DescribeConfigsResponseResourceConfig) bool { return d.Name == config && !d.ReadOnly }) {
			return nil
		}
	}
	return c.CheckName(config)
}
