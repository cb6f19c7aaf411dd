package main

import (
	"slices"
	"strings"

	"github.com/sluicehq/sluice/runtime/kafka"
	"github.com/sluicehq/sluice/topologies"
	"github.com/sluicehq/sluice/topologies/kinds"
)

// needsOwnBroker reports whether t uses topics of the node that runs it. The sinks of an
// agent that has joined a cluster write to that.
func needsOwnBroker(t *topologies.Topology, joined bool) bool {
	for _, a := range t.Agents {
		if slices.ContainsFunc(slices.Concat(a.Sources, a.Channels), usesOwnBroker) || !joined && slices.ContainsFunc(a.Sinks, usesOwnBroker) {
			return true
		}
	}
	return len(t.Topics) > 0
}

func usesOwnBroker(c topologies.Component) bool {
	if c.Kind == nil {
		return false
	}
	if c.Kind.Has(kinds.KafkaClient) {
		return strings.Contains(c.Settings.Afresh().String("kafka.bootstrap.servers"), kafka.InsideAddr)
	}
	return c.Kind.Has(kinds.NeedsBroker)
}
