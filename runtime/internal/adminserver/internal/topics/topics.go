// Package topics lists, describes and changes topics for the admin API. Changes go
// through a Kafka client with the caller's identity.
package topics

import (
	"cmp"
	"context"
	"net/url"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/admin"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/clusterstate"
	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/paging"
	"github.com/sluicehq/sluice/topologies/configs"
)

// Query selects a page of the topics, or of one topic's partitions.
type Query struct {
	paging.Query
	Topic    string
	Internal bool
}

// ParseQuery reads the parameters of paging.Parse, topic and internal.
func ParseQuery(v url.Values) (Query, error) {
	page, err := paging.Parse(v, orders)
	return Query{page, v.Get("topic"), v.Get("internal") == "true"}, err
}

type state = admin.TopicState

var orders = paging.Orders[state]{
	"name":       func(a, b state) int { return cmp.Compare(a.Name, b.Name) },
	"partitions": func(a, b state) int { return cmp.Compare(a.PartitionCount, b.PartitionCount) },
	"replicas":   func(a, b state) int { return cmp.Compare(a.Replicas, b.Replicas) },
	"records":    func(a, b state) int { return cmp.Compare(a.Records, b.Records) },
	"bytes":      func(a, b state) int { return cmp.Compare(a.Bytes, b.Bytes) },
	"rate":       func(a, b state) int { return cmp.Compare(a.Rate, b.Rate) },
	"groups":     func(a, b state) int { return cmp.Compare(a.Groups, b.Groups) },
	// The worst first.
	"health": func(a, b state) int { return cmp.Or(b.Offline-a.Offline, b.UnderReplicated-a.UnderReplicated) },
}

// TopicList is a page of topics.
type TopicList struct {
	paging.Page[admin.TopicState]
	Totals  admin.ClusterTotals `json:"totals"`
	Brokers []TopicBroker       `json:"brokers"`
}

// TopicBroker is a node that can hold replicas.
type TopicBroker struct {
	Number  int32  `json:"number" broker:"id"`
	Name    string `json:"name"`
	Address string `json:"address,omitempty"`
}

// List returns q's page of the topics.
func List(s *clusterstate.Snapshot, q Query) TopicList {
	all := make([]state, len(s.Topics))
	for i := range s.Topics {
		all[i] = s.Topics[i].TopicState
	}
	page := paging.Select(all, q.Query, func(t state) bool { return (q.Internal || !t.Internal) && q.Matches(t.Name) }, orders)
	return TopicList{page, s.Overview(admin.OverviewQuery{}).Totals, brokersOf(s)}
}

func brokersOf(s *clusterstate.Snapshot) []TopicBroker {
	brokers := []TopicBroker{}
	for i := range s.Nodes {
		if n := &s.Nodes[i]; !n.ControllerOnly {
			brokers = append(brokers, TopicBroker{n.Number, n.Name, n.Kafka})
		}
	}
	return brokers
}

// TopicDetail is a topic with a page of its partitions.
type TopicDetail struct {
	Topic      admin.TopicState   `json:"topic"`
	UUID       string             `json:"uuid"`
	Ordered    bool               `json:"ordered,omitempty"`
	Partitions []TopicPartition   `json:"partitions"`
	Groups     []admin.GroupState `json:"groups"`
	Brokers    []TopicBroker      `json:"brokers"`
}

// TopicPartition is a partition as its leader reports it.
type TopicPartition struct {
	Index       int32   `json:"index"`
	Leader      int32   `json:"leader" broker:"id"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas" broker:"id"`
	InSync      []int32 `json:"inSync" broker:"id"`
	Target      []int32 `json:"target,omitempty" broker:"id"`
	ThirdVoter  bool    `json:"thirdVoter,omitempty"`
	Start       int64   `json:"start,string"`
	End         int64   `json:"end,string"`
	Bytes       int64   `json:"bytes"`
	Rate        float64 `json:"rate"`
	admin.TierBytes
}

// groupsMax bounds the groups of a TopicDetail.
const groupsMax = 50

// Describe returns t with q's page of its partitions.
func Describe(s *clusterstate.Snapshot, t *clusterstate.Topic, q Query) TopicDetail {
	d := TopicDetail{
		Topic: t.TopicState, UUID: t.UUID, Ordered: t.Configs["scale"] == "ordered", Brokers: brokersOf(s),
		Partitions: []TopicPartition{}, Groups: []admin.GroupState{},
	}
	page := paging.Window(t.Partitions, q.Query)
	for i := range page {
		p := &page[i]
		d.Partitions = append(d.Partitions, TopicPartition{p.Index, p.Leader, p.LeaderEpoch, p.Replicas, p.InSync, p.Target, p.ThirdVoter, p.Start, p.End, p.Bytes, p.Rate, p.TierBytes})
	}
	for i := range s.Groups {
		if g := &s.Groups[i].GroupState; len(d.Groups) < groupsMax && slices.Contains(g.Topics, t.Name) {
			d.Groups = append(d.Groups, *g)
		}
	}
	return d
}

// changeTimeout is how long a change waits for the controller, and for new leaders.
const changeTimeout = 30 * time.Second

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
	topic := kafkaadmin.NewTopic{Partitions: cmp.Or(t.Partitions, -1), Replicas: cmp.Or(t.Replicas, -1), Configs: valuesOf(t.Configs)}
	return kafkaadmin.FirstError(kafkaadmin.CreateTopics(ctx, here(client), topic, changeTimeout, t.Topic))
}

// ScalePartitions is how many partitions a topic is to have.
type ScalePartitions struct {
	Topic      string `json:"topic"`
	Partitions int32  `json:"partitions"`
}

// Apply returns when the new partitions take records.
func (s *ScalePartitions) Apply(ctx context.Context, client *kgo.Client) error {
	return kafkaadmin.ScaleTopic(ctx, here(client), kafkaadmin.Scaling{Topic: s.Topic, Count: s.Partitions}, changeTimeout)
}

// DeleteTopic names a topic to delete with all its records.
type DeleteTopic struct {
	Topic string `json:"topic"`
}

// Apply returns when the topic is gone.
func (d *DeleteTopic) Apply(ctx context.Context, client *kgo.Client) error {
	return kafkaadmin.FirstError(kafkaadmin.DeleteTopics(ctx, here(client), changeTimeout, d.Topic))
}

// TopicConfig is a config of a topic.
type TopicConfig struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Source is topic, broker or default.
	Source string `json:"source"`
	// Default is the value without the topic's override.
	Default  string   `json:"default"`
	Doc      string   `json:"doc"`
	Values   []string `json:"values,omitempty"`
	ReadOnly bool     `json:"readOnly,omitempty"`
	NoEffect bool     `json:"noEffect,omitempty"`
}

// Configs returns the configs of a topic, by name.
func Configs(ctx context.Context, client *kgo.Client, topic string) ([]TopicConfig, error) {
	described, err := kafkaadmin.DescribeConfigs(ctx, here(client), kmsg.ConfigResourceTypeTopic, topic)
	var list []TopicConfig
	for i := range described {
		list = append(list, configOf(&described[i]))
	}
	slices.SortFunc(list, func(a, b TopicConfig) int { return cmp.Compare(a.Name, b.Name) })
	return list, err
}

func configOf(c *kmsg.DescribeConfigsResponseResourceConfig) TopicConfig {
	value := nullable.OrEmpty(c.Value)
	to := TopicConfig{Name: c.Name, Value: value, Default: value, Source: "broker", Doc: nullable.OrEmpty(c.Documentation), ReadOnly: c.ReadOnly}
	known, ok := configs.Topic.Find(c.Name)
	if ok {
		to.Values, to.NoEffect, to.ReadOnly = known.Values, known.Passive, c.ReadOnly || known.Refused
	}
	switch {
	case c.Source == kmsg.ConfigSourceDefaultConfig:
		to.Source = "default"
	case c.Source == kmsg.ConfigSourceDynamicTopicConfig && ok:
		to.Source, to.Default = "topic", inherited(known, c.ConfigSynonyms)
	}
	return to
}

// inherited is the strongest value that a config of brokers gives.
func inherited(c *configs.Config, synonyms []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym) string {
	for _, s := range synonyms {
		if s.Source != kmsg.ConfigSourceDynamicTopicConfig && s.Source != kmsg.ConfigSourceDefaultConfig {
			return nullable.OrEmpty(s.Value)
		}
	}
	return c.Default
}

// AlterTopicConfigs overrides some configs of a topic, and removes the overrides of others.
type AlterTopicConfigs struct {
	Topic string            `json:"topic"`
	Set   map[string]string `json:"set,omitempty"`
	Reset []string          `json:"reset,omitempty"`
}

// Apply makes all of the changes or none.
func (a *AlterTopicConfigs) Apply(ctx context.Context, client *kgo.Client) error {
	change := kafkaadmin.ConfigChange{Kind: kmsg.ConfigResourceTypeTopic, Set: valuesOf(a.Set), Unset: a.Reset, CheckName: configs.Topic.CheckName}
	return kafkaadmin.FirstError(kafkaadmin.AlterConfigs(ctx, here(client), change, a.Topic))
}
