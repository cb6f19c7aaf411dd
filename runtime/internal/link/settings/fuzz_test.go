package settings

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/fuzztest"
)

func FuzzDescribedConfigs(f *testing.F) {
	f.Add("listeners=A://:1,C://:2\nlistener.security.protocol.map=A:SASL_SSL,C:SSL\ncontroller.listener.names=C\n" +
		"listener.name.a.sasl.enabled.mechanisms=PLAIN\nlog.retention.hours=3\nlog.message.timestamp.difference.max.ms=5")
	f.Add("retention.ms=5\ncleanup.policy=compact,delete\nmax.message.bytes=100")
	f.Fuzz(func(t *testing.T, text string) {
		fuzztest.LimitAllocation(t, len(text))
		var described []kmsg.DescribeConfigsResponseResourceConfig
		for line := range strings.SplitSeq(text, "\n") {
			name, value, _ := strings.Cut(line, "=")
			described = append(described, kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig})
		}
		TopicLimits(described)
		TopicDifferences(nil, described)
		OfTopic(described, func(string) string { return "" })
		if b := newBroker("1", valuesOf(described)); slices.Contains(b.protocols, "") {
			t.Errorf("a listener has no protocol: %q", b.protocols)
		}
	})
}
