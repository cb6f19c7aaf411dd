// Package brokermetrics turns the state and counters of a node's broker into the values that
// a Kafka broker reports, and serves them under the names of Strimzi's JMX exporter rules.
package brokermetrics

import (
	"slices"
	"strconv"
	"sync"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/internal/topic/topicstats"
	"github.com/sluicehq/sluice/runtime/internal/requeststats"
)

// Labels says how finely series are split.
type Labels struct {
	ByPartition bool
	// Topic returns a topic's name, or the one label under which further topics are summed.
	Topic func(name string) string
}

// Report is a Snapshot summed by label.
type Report struct {
	*Snapshot
	ByTopic map[string]*TopicSums

	byPartition map[partitionLabels]*Replicas // only of local replicas
	replicas    Replicas
	cluster     clusterCounts
}

// TopicSums are those of the topics that have one label.
type TopicSums struct {
	Traffic topicstats.Counts
	Replicas
}

type partitionLabels struct{ topic, partition string }

// Reporter makes reports. The traffic of topics that share a label is summed from their
// increases: a plain sum would fall or jump whenever a topic leaves or joins them.
// The zero value is ready for concurrent use.
type Reporter struct {
	mu     sync.Mutex
	last   map[[16]byte]topicstats.Counts // of the topics in the last report
	shared topicstats.Counts              // never decreases
}

// Report sums s by label.
func (r *Reporter) Report(s *Snapshot, labels Labels) *Report {
	report := &Report{Snapshot: s, ByTopic: map[string]*TopicSums{}, byPartition: map[partitionLabels]*Replicas{}, cluster: s.clusterCounts()}
	shared := r.sharedTraffic(s, labels)
	for _, t := range s.Topics {
		label := labels.Topic(t.Name)
		sums := entry(report.ByTopic, label)
		if sums.Traffic = t.Traffic; label != t.Name {
			sums.Traffic = shared
		}
		for _, p := range t.Partitions {
			if !p.Local {
				continue
			}
			on := partitionLabels{topic: label}
			if labels.ByPartition {
				on.partition = strconv.Itoa(int(p.Index))
			}
			entry(report.byPartition, on).add(s, &p)
			sums.add(s, &p)
			report.replicas.add(s, &p)
		}
	}
	return report
}

func (r *Reporter) sharedTraffic(s *Snapshot, labels Labels) topicstats.Counts {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := make(map[[16]byte]topicstats.Counts, len(s.Topics))
	for _, t := range s.Topics {
		seen, isShared := r.last[t.ID], labels.Topic(t.Name) != t.Name
		for counter, value := range t.Traffic {
			increase := max(0, value-seen[counter]) // concurrent scrapes may come out of order
			seen[counter] += increase
			if isShared {
				r.shared[counter] += increase
			}
		}
		next[t.ID] = seen
	}
	r.last = next
	return r.shared
}

// entry returns m[key], which it adds if it is missing.
func entry[K comparable, V any](m map[K]*V, key K) *V {
	if m[key] == nil {
		m[key] = new(V)
	}
	return m[key]
}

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

// Replicas are sums over this node's replicas. Of a partition's replicas only one reports the
// fields from Assigned on, so that they can be summed over the nodes.
type Replicas struct {
	Local, Leaders              int64
	SizeBytes, LogStart, LogEnd int64

	Assigned, InSync                                    int64
	UnderReplicated, UnderMinISR, AtMinISR, Reassigning int64
}

// add counts the replica of p on the node of s.
func (r *Replicas) add(s *Snapshot, p *Partition) {
	r.Local++
	r.Leaders += oneIf(p.Leader == s.Node)
	r.SizeBytes += p.SizeBytes
	r.LogStart += p.LogStart
	r.LogEnd += p.LogEnd
	inSync, reports := s.reportedISR(p)
	if !reports {
		return
	}
	r.Assigned += int64(len(p.Replicas))
	r.InSync += int64(inSync)
	r.UnderReplicated += oneIf(inSync < len(p.Replicas))
	r.UnderMinISR += oneIf(inSync < p.minISR())
	r.AtMinISR += oneIf(inSync == p.minISR())
	r.Reassigning += oneIf(p.Reassigning)
}

// minISR is how many replicas an acks=all write needs.
func (p *Partition) minISR() int {
	return max(min(p.MinInSync, len(p.Replicas)), len(p.Replicas)/2+1)
}

// reportedISR returns the size of p's ISR, and whether this node is the one to report it.
// That is the leader. But where Kafka's leader would stay with a small ISR, Raft's steps down,
// and the alerts must not end then: the first reachable replica reports those that are left.
func (s *Snapshot) reportedISR(p *Partition) (size int, reports bool) {
	if p.Leader >= 0 {
		return len(s.reachableOf(p.ISR)), p.Leader == s.Node
	}
	left := s.reachableOf(p.Replicas)
	return len(p.ISR), len(left) > 0 && left[0] == s.Node
}

func (s *Snapshot) reachableOf(nodes []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(nodes), func(node int32) bool { return !slices.Contains(s.Reachable, node) })
}

// clusterCounts are about the whole cluster. They are 0 on all nodes but one.
type clusterCounts struct {
	activeBrokers, fencedBrokers            int64
	topics, partitions, offline, imbalanced int64
}

// reportsCluster is true on the controller and, while there is none, on the reachable node with the lowest id.
func (s *Snapshot) reportsCluster() bool {
	if s.Controller >= 0 {
		return s.Controller == s.Node
	}
	return !slices.ContainsFunc(s.Reachable, func(node int32) bool { return node < s.Node })
}

func (s *Snapshot) clusterCounts() clusterCounts {
	if !s.reportsCluster() {
		return clusterCounts{}
	}
	c := clusterCounts{activeBrokers: int64(s.ActiveBrokers), fencedBrokers: int64(s.FencedBrokers), topics: int64(len(s.Topics))}
	for _, t := range s.Topics {
		for _, p := range t.Partitions {
			c.partitions++
			c.offline += oneIf(p.Leader < 0)
			c.imbalanced += oneIf(slices.Index(p.Replicas, p.Leader) != 0)
		}
	}
	return c
}

func oneIf(condition bool) int64 {
	if condition {
		return 1
	}
	return 0
}
