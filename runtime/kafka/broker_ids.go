package kafka

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// brokerID is the id by which clients know node; see package brokerid.
func (v *clusterView) brokerID(node int32) int32 {
	if node != brokerid.Zero {
		return node
	}
	return v.catalog.Controller().Image().BrokerID(node)
}

// ownID is this broker's id, as the name of a config resource.
func (v *clusterView) ownID() string { return strconv.Itoa(int(v.brokerID(v.catalog.Node()))) }

// nameBrokers turns the node numbers in resp into broker ids, so that handlers need not.
// Produce and Fetch, which encode their responses themselves, call brokerID.
func (v *clusterView) nameBrokers(resp kmsg.Response) {
	if v.catalog == nil {
		return
	}
	ids := func(fields ...*int32) {
		for _, node := range fields {
			*node = v.brokerID(*node)
		}
	}
	lists := func(fields ...*[]int32) {
		for _, nodes := range fields {
			if slices.Contains(*nodes, brokerid.Zero) {
				*nodes = brokerid.Map(*nodes, v.brokerID) // a copy: the list may be the metadata's own
			}
		}
	}
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		ids(&resp.ControllerID)
		for b := range each(resp.Brokers) {
			ids(&b.NodeID)
		}
		slices.SortFunc(resp.Brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				ids(&p.Leader)
				lists(&p.Replicas, &p.ISR, &p.OfflineReplicas)
			}
		}
	case *kmsg.DescribeClusterResponse:
		ids(&resp.ControllerID)
		for b := range each(resp.Brokers) {
			ids(&b.NodeID)
		}
		slices.SortFunc(resp.Brokers, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	case *kmsg.DescribeTopicPartitionsResponse:
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				ids(&p.LeaderID)
				lists(&p.Replicas, &p.ISR, &p.OfflineReplicas)
			}
		}
	case *kmsg.FindCoordinatorResponse:
		ids(&resp.NodeID)
		for c := range each(resp.Coordinators) {
			ids(&c.NodeID)
		}
	case *kmsg.ListPartitionReassignmentsResponse:
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				lists(&p.Replicas, &p.AddingReplicas, &p.RemovingReplicas)
			}
		}
	case *kmsg.DescribeQuorumResponse:
		for n := range each(resp.Nodes) {
			ids(&n.NodeID)
		}
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				ids(&p.LeaderID)
				for _, states := range [][]kmsg.DescribeQuorumResponseTopicPartitionReplicaState{p.CurrentVoters, p.Observers} {
					for s := range each(states) {
						ids(&s.ReplicaID)
					}
				}
			}
		}
	case *kmsg.ShareFetchResponse:
		for n := range each(resp.NodeEndpoints) {
			ids(&n.NodeID)
		}
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				ids(&p.CurrentLeader.LeaderID)
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		for n := range each(resp.NodeEndpoints) {
			ids(&n.NodeID)
		}
		for _, t := range resp.Topics {
			for p := range each(t.Partitions) {
				ids(&p.CurrentLeader.LeaderID)
			}
		}
	}
}

// each yields a pointer to each element of list.
func each[T any](list []T) func(yield func(*T) bool) {
	return func(yield func(*T) bool) {
		for i := range list {
			if !yield(&list[i]) {
				return
			}
		}
	}
}

// thirdVoterOf is nil if p has none.
func (v *clusterView) thirdVoterOf(image *controller.Image, topic string, p *controller.Partition) *kafkatag.ThirdVoter {
	node := p.ThirdVoter()
	if node == 0 {
		return nil
	}
	_, _, inSync, _ := v.leaders.Leadership(partition.ID{Topic: topic, Index: p.Index})
	return &kafkatag.ThirdVoter{Broker: v.brokerID(node), InSync: slices.Contains(inSync, node) && v.leaders.Reachable(image, node)}
}

// reassigned reports whether the replicas that Kafka's clients see of p are changing. A third
// voter that comes or moves is no reassignment: Kafka's tool would refuse to begin another.
func reassigned(p *controller.Partition) bool {
	return !p.Reverting() && !slices.Equal(p.WantedListed(), p.Listed())
}

// replicasOf lists p's replicas as Kafka does: during a reassignment the target, then those that leave.
// Third voters are left out.
func replicasOf(p *controller.Partition) []int32 {
	target := p.WantedListed()
	if p.Target == nil {
		return target
	}
	leaving := slices.DeleteFunc(slices.Clone(p.Nodes()), func(n int32) bool {
		third := n == p.ThirdVoter() || slices.Contains(p.Target, n) && !slices.Contains(p.Listed(), n)
		return third || slices.Contains(target, n)
	})
	return slices.Concat(target, leaving)
}
