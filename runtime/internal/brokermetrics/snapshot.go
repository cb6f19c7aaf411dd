// Package brokermetrics turns the state and counters of a node's broker into the values that
// a Kafka broker reports, and serves them under the names of Strimzi's JMX exporter rules.
package brokermetrics

import (
	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// Snapshot is a broker at the time of a scrape.
type Snapshot struct {
	Node           int32
	ControllerOnly bool
	Controller     int32   // -1 if none is known
	Reachable      []int32 // the nodes that this one hears from, and itself

	ActiveBrokers, FencedBrokers int
	UncleanElections             int64
	Connections                  map[string]int // by listener
	LogDirs                      []broker.LogDir
	Requests                     []requeststats.Counts
	Total                        topicstats.Counts
	Topics                       []Topic
}

// Topic is a topic of the cluster, with this node's traffic.
type Topic struct {
	Name       string
	ID         [16]byte
	Traffic    topicstats.Counts
	Partitions []Partition
}

// Partition is a partition as this node sees it.
type Partition struct {
	Index       int32
	Leader      int32 // -1 if none is known
	Replicas    []int32
	ISR         []int32 // without a leader, the replicas that are left
	Reassigning bool

	// Local is whether this node runs a replica. Only then are the following fields set.
	Local                       bool
	MinInSync                   int
	SizeBytes, LogStart, LogEnd int64
}
