package brokermetrics

import "slices"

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
