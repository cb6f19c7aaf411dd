package load_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/load"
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

func TestAFlumeFileIsToldHowItsTopicChannelIsMiswired(t *testing.T) {
	const conf = "a.channels = c\na.sinks = k\na.channels.c.type = topic\na.channels.c.topic = orders\na.sinks.k.type = logger\na.sinks.k.channel = c\n"
	for more, want := range map[string][]topologies.Severity{
		"": nil,
		"a.sources = r\na.sources.r.type = seq\na.sources.r.channels = c\n": {topologies.Error},
		"a.sinks = k k2\na.sinks.k2.type = null\na.sinks.k2.channel = c\n":  {topologies.Warning},
		"a.sinks.k.type = file_roll\na.sinks.k.sink.directory = /out\n":     {topologies.Warning},
	} {
		_, faults, err := load.Read([]flume.File{{Name: "a.conf", Data: []byte(conf + more)}}, load.Options{})
		var got []topologies.Severity
		for _, f := range faults {
			if f.Code == "SL0158" {
				got = append(got, f.Severity)
			}
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("with %q: got %v and %v, want SL0158 as %v", more, faults, err, want)
		}
	}
}
