package load_test

import (
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
)

const topicAgent = `version: 1
agents:
  lake:
    channels:
      orders: {type: topic, topic: orders}
    sinks:
      k1: {type: logger, channel: orders}
`

func TestATopicChannelHasOneSinkOnOneNode(t *testing.T) {
	if _, faults := read(t, topicAgent); len(faults) > 0 {
		t.Errorf("an agent with a topic channel and no source: %v", faults)
	}
	for _, c := range []struct{ old, new, want string }{
		{"    sinks:", "    placement: every\n    sinks:", "one node at a time"},
		{"    sinks:", "    instances: 2\n    sinks:", "one node at a time"},
		{"    sinks:", "    sources: {r1: {type: seq, channels: [orders]}}\n    sinks:", "only reads"},
		{"    sinks:", "    sinkgroups: {g1: {sinks: [k1], processor.type: failover}}\n    sinks:", "cannot be in a sink group"},
		{"      k1:", "      k0: {type: logger, channel: orders}\n      k1:", "which has one sink"},
		{"type: logger", "type: logger, instances: 2", "has a single sink"},
		{"type: logger", "type: file_roll, sink.directory: /out", "use type hdfs"},
		{", topic: orders", "", "topic"},
	} {
		_, faults := read(t, strings.Replace(topicAgent, c.old, c.new, 1))
		if len(faults) != 1 || faults[0].Severity != topologies.Error || !strings.Contains(faults[0].String(), c.want) {
			t.Errorf("with %q: %v; want one error with %q", c.new, faults, c.want)
		}
	}
}
