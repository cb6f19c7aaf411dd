package node

import (
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/runtime/internal/brokermetrics"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// brokerSnapshot reads the broker for a scrape. It asks no other node, so it works without a quorum.
func brokerSnapshot(s *serving, requests *requeststats.Recorder) *brokermetrics.Snapshot {
	b, image := s.broker, s.broker.Catalog.Controller().Image()
	snapshot := &brokermetrics.Snapshot{
		Node: b.Catalog.Node(), ControllerOnly: b.Catalog.Settings().ControllerOnly, Controller: b.Leaders.ControllerNode(),
		UncleanElections: b.Catalog.UncleanElections(), Requests: requests.Counts(), Total: b.Catalog.TotalStats(), Connections: map[string]int{},
		LogDirs: b.LogDirs.Describe(nil),
	}
	for _, server := range s.kafka {
		snapshot.Connections[server.ListenerName()] += server.Figures().Connections
	}
	for _, member := range image.Brokers {
		reachable := b.Leaders.Reachable(image, member.Node)
		if reachable {
			snapshot.Reachable = append(snapshot.Reachable, member.Node)
		}
		switch {
		case member.State == controller.Gone, member.Host == "": // removed, or serves no clients
		case reachable:
			snapshot.ActiveBrokers++
		default:
			snapshot.FencedBrokers++
		}
	}
	for _, t := range image.Topics() {
		topic := brokermetrics.Topic{Name: t.Name, ID: t.ID, Traffic: b.Catalog.TopicStats(t.Name).Counts()}
		for i := range t.Partitions {
			topic.Partitions = append(topic.Partitions, partitionSnapshot(b.Catalog, b.Leaders, t.Name, &t.Partitions[i]))
		}
		snapshot.Topics = append(snapshot.Topics, topic)
	}
	return snapshot
}

func partitionSnapshot(catalog *broker.Catalog, leaders *broker.Leaders, topic string, p *controller.Partition) brokermetrics.Partition {
	id := partition.ID{Topic: topic, Index: p.Index}
	snapshot := brokermetrics.Partition{Index: p.Index, Replicas: p.Replicas, Reassigning: p.Target != nil}
	snapshot.Leader, _, snapshot.ISR, _ = leaders.ShownLeadership(id)
	if ref, err := catalog.Partition(id); err == nil {
		snapshot.Local, snapshot.MinInSync = true, ref.Config().MinInSync
		snapshot.SizeBytes, snapshot.LogStart, snapshot.LogEnd = ref.DiskBytes(), int64(ref.LogStart()), int64(ref.LogEnd())
	}
	return snapshot
}
