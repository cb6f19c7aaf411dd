package topics

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkaadmin"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/localclient"
	"github.com/sluicehq/sluice/topologies/configs"
)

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
	for _, name := range a.Reset {
		if _, known := configs.Topic.Find(name); !known { // Kafka's protocol lets a misspelling pass
			return localclient.Reword(kerr.InvalidConfig, "%s", configs.Topic.Check(name, ""))
		}
	}
	return kafkaadmin.AlterConfigs(ctx, here(client), kmsg.ConfigResourceTypeTopic, a.Topic, valuesOf(a.Set), a.Reset)
}
