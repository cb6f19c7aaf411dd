package adminserver

import (
	"slices"
	"testing"

	"github.com/sluicehq/sluice/runtime/internal/adminserver/internal/agenttopics"
	"github.com/sluicehq/sluice/topologies/flume"
	"github.com/sluicehq/sluice/topologies/kinds"
	"github.com/sluicehq/sluice/topologies/load"
)

const agentWithTopics = `version: 1
agents:
  a:
    sources:
      listed: {type: kafka, channels: [m], kafka.bootstrap.servers: "here:9092", kafka.topics: "orders, stock"}
      foreign: {type: kafka, channels: [n, kept], kafka.bootstrap.servers: "there:9092", kafka.topics: payroll}
    channels:
      m: {type: memory}
      n: {type: memory}
      kept: {type: kafka, kafka.bootstrap.servers: "here:9092", kafka.topic: buffer}
    sinks:
      first: {type: "null", channel: m}
      second: {type: "null", channel: n}
      routed: {type: kafka, channel: kept, kafka.bootstrap.servers: "here:9092", kafka.topic: "to-%{name}"}
    sinkgroups:
      g: {sinks: [first, second], processor: {type: load_balance}}
  b:
    channels:
      shop: {type: topic, topic: "^shop-.*"}
    sinks:
      lake: {type: "null", channel: shop}
`

func TestEventsAreTracedToTheClustersTopics(t *testing.T) {
	topology, faults, err := load.Read([]flume.File{{Name: "t.yaml", Data: []byte(agentWithTopics)}}, load.Options{})
	if err != nil || topology == nil || len(topology.Agents) != 2 {
		t.Fatal(faults, err)
	}
	for _, c := range []struct {
		agent    string
		category kinds.Category
		name     string
		from, to []string
	}{
		{"a", kinds.Source, "listed", []string{"orders", "stock"}, nil},
		{"a", kinds.Source, "foreign", nil, []string{"buffer", every}},
		{"a", kinds.Channel, "n", nil, nil},
		{"a", kinds.Sink, "second", []string{"orders", "stock"}, nil},
		{"a", kinds.Sink, "routed", []string{"buffer"}, []string{"buffer", every}},
		{"a", kinds.Sink, "removed", []string{every}, []string{every}},
		{"b", kinds.Sink, "lake", []string{"shop-eu"}, nil},
	} {
		definition, _ := topology.Agent(c.agent)
		a := agenttopics.Agent{Agent: definition, Topics: []string{"orders", "shop-eu"}, OwnCluster: func(servers string) bool { return servers == "here:9092" }}
		if from, to := a.From(c.category, c.name), a.To(c.category, c.name, nil); !slices.Equal(from, c.from) || !slices.Equal(to, c.to) {
			t.Errorf("%s: got events from %v to %v, want from %v to %v", c.name, from, to, c.from, c.to)
		}
	}
}
