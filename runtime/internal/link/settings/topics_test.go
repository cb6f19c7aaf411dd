package settings

import (
	"cmp"
	"maps"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/topologies/configs"
)

func TestATopicOfKafka2KeepsItsLimitsAndTakesThisClustersTuning(t *testing.T) {
	described := []kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "message.timestamp.difference.max.ms", Value: new(maxLong), Source: kmsg.ConfigSourceDefaultConfig},
		{Name: "retention.ms", Value: new("604800000"), Source: kmsg.ConfigSourceDefaultConfig},
		{Name: "flush.ms", Value: new(maxLong), Source: kmsg.ConfigSourceDefaultConfig},
		{Name: "min.insync.replicas", Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig},
	}
	here := map[string]string{"retention.ms": "1000", "flush.ms": "1000"}
	got := OfTopic(described, func(name string) string { return cmp.Or(here[name], configs.Topic.Default(name)) })
	want := map[string]string{"message.timestamp.after.max.ms": maxLong, "retention.ms": "604800000", "min.insync.replicas": "2"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
