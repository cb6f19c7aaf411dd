package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/acl"
)

// internalTopicCreation is enforced by createInternalTopics, since only the coordinator knows
// which topics are missing.
var internalTopicCreation = check{acl.Create, acl.Topic, "only to create a missing internal topic",
	func(*request, acl.Operation) kmsg.Response { return nil }}.orCluster(acl.Create)

// topologyTopics refuses a member that joins without op on a topic of its topology.
func topologyTopics(op acl.Operation) check {
	return check{op, acl.Topic, "on each topic of the topology", requireMemberTopics}
}

// describedTopologyTopics refuses to describe a group without op on a topic of its topology.
func describedTopologyTopics(op acl.Operation) check {
	return check{op, acl.Topic, "on each topic of the topology", func(r *request, op acl.Operation) kmsg.Response {
		denied := func(s kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology) bool {
			names := slices.Concat(s.SourceTopics, s.RepartitionSinkTopics, internalTopicNames(s.RepartitionSourceTopics, s.StateChangelogTopics))
			return slices.ContainsFunc(names, func(name string) bool { return r.require(op, acl.Topic, name) != 0 })
		}
		amend(r, func(resp *kmsg.StreamsGroupDescribeResponse) {
			for i, g := range resp.Groups {
				if g.Topology != nil && slices.ContainsFunc(g.Topology.Subtopologies, denied) {
					resp.Groups[i] = refusedStreamsGroup(&g.Group, kerr.TopicAuthorizationFailed.Code)
				}
			}
		})
		return nil
	}}
}

func refusedStreamsGroup(id *string, code int16) kmsg.StreamsGroupDescribeResponseGroup {
	return kmsg.StreamsGroupDescribeResponseGroup{Group: *id, ErrorCode: code, ErrorMessage: errorText(code), AuthorizedOperations: operationsOmitted}
}

// topicsOfTopology allows a nil topology.
func topicsOfTopology(topology *kmsg.StreamsGroupHeartbeatRequestTopology) (names []string) {
	if topology == nil {
		return nil
	}
	for _, s := range topology.Subtopologies {
		names = append(names, s.SourceTopics...)
		names = append(names, s.RepartitionSinkTopics...)
		names = append(names, internalTopicNames(s.RepartitionSourceTopics, s.StateChangelogTopics)...)
	}
	return names
}

func internalTopicNames(lists ...[]kmsg.TopicInfo) []string {
	return mapped(slices.Concat(lists...), func(t kmsg.TopicInfo) string { return t.Topic })
}
