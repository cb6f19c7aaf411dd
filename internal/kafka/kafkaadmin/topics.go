package kafkaadmin

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// RefusedError is an error code in a broker's answer. Its text is the broker's message, if there is one.
type RefusedError struct {
	Code    error
	Message string
}

func (e *RefusedError) Error() string { return cmp.Or(e.Message, e.Code.Error()) }
func (e *RefusedError) Unwrap() error { return e.Code }

// ErrorOf returns the error fields of an answer as a RefusedError, or nil.
func ErrorOf(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	return &RefusedError{kerr.ErrorForCode(code), nullable.OrEmpty(message)}
}

// NewTopic is a topic to create. A count of -1 is the cluster's default.
type NewTopic struct {
	Name       string
	Partitions int32
	Replicas   int16
	Assignment [][]int32 // the brokers of each partition, instead of the counts
	Configs    map[string]*string
}

// CreateTopic gives the broker timeoutMs to create t.
func CreateTopic(ctx context.Context, broker kmsg.Requestor, t NewTopic, timeoutMs int32) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: t.Replicas}
	for p, brokers := range t.Assignment {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(p), Replicas: brokers})
	}
	for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: t.Configs[name]})
	}
	req := &kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: timeoutMs}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return err
	}
	return ErrorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// ScaleTopic gives a topic count partitions. added, if set, has the brokers of each new one.
func ScaleTopic(ctx context.Context, broker kmsg.Requestor, name string, count int32, added [][]int32, timeoutMs int32) error {
	topic := kmsg.CreatePartitionsRequestTopic{Topic: name, Count: count}
	for _, brokers := range added {
		topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: brokers})
	}
	req := &kmsg.CreatePartitionsRequest{Topics: []kmsg.CreatePartitionsRequestTopic{topic}, TimeoutMillis: timeoutMs}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Topics) == 0 {
		return err
	}
	return ErrorOf(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
}

// DescribeConfigs returns the configs of a resource, with their synonyms and documentation.
func DescribeConfigs(ctx context.Context, broker kmsg.Requestor, kind kmsg.ConfigResourceType, name string) ([]kmsg.DescribeConfigsResponseResourceConfig, error) {
	req := &kmsg.DescribeConfigsRequest{IncludeSynonyms: true, IncludeDocumentation: true}
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) == 0 {
		return nil, err
	}
	return resp.Resources[0].Configs, ErrorOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

// AlterConfigs sets and unsets configs of a resource, all or none.
func AlterConfigs(ctx context.Context, broker kmsg.Requestor, kind kmsg.ConfigResourceType, name string, set map[string]*string, unset []string) error {
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, config := range slices.Sorted(maps.Keys(set)) {
		resource.Configs = append(resource.Configs, change{Name: config, Op: kmsg.IncrementalAlterConfigOpSet, Value: set[config]})
	}
	for _, config := range unset {
		resource.Configs = append(resource.Configs, change{Name: config, Op: kmsg.IncrementalAlterConfigOpDelete})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, broker)
	if err != nil || len(resp.Resources) == 0 {
		return err
	}
	return ErrorOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}
