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
		{Name: "min.insync.replicas", Value: new("3"), Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Name: "segment.jitter.ms", Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig},
	}
	here := map[string]string{"retention.ms": "1000", "flush.ms": "1000"}
	got := OfTopic(described, func(name string) string { return cmp.Or(here[name], configs.Topic.Default(name)) })
	want := map[string]string{"message.timestamp.after.max.ms": maxLong, "retention.ms": "604800000", "segment.jitter.ms": "2"}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestTheSourcesDefaultsReplaceNoConfigThatWasSetHere(t *testing.T) {
	described := []kmsg.DescribeConfigsResponseResourceConfig{
		{Name: "segment.ms", Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Name: "flush.ms", Value: new("2"), Source: kmsg.ConfigSourceStaticBrokerConfig},
		{Name: "retention.ms", Value: new("2"), Source: kmsg.ConfigSourceDynamicTopicConfig},
	}
	setHere := map[string]string{"segment.ms": "1", "flush.ms": "1", "retention.ms": "1"}
	got := OfTopic(WithoutOverridden(described, setHere, map[string]string{"flush.ms": "1"}), configs.Topic.Default)
	if want := map[string]string{"flush.ms": "2", "retention.ms": "2"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
