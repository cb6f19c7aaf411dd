package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/nullable"
	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// onGroup refuses the whole request without op on its group.
func onGroup(op acl.Operation) check {
	return check{op: op, on: acl.Group, enforce: func(r *request, op acl.Operation) kmsg.Response {
		return r.refuseIf(r.require(op, acl.Group, groupOf(r.body)))
	}}
}

func groupOf(body kmsg.Request) string {
	switch b := body.(type) {
	case *kmsg.JoinGroupRequest:
		return b.Group
	case *kmsg.SyncGroupRequest:
		return b.Group
	case *kmsg.HeartbeatRequest:
		return b.Group
	case *kmsg.LeaveGroupRequest:
		return b.Group
	case *kmsg.OffsetCommitRequest:
		return b.Group
	case *kmsg.OffsetDeleteRequest:
		return b.Group
	case *kmsg.TxnOffsetCommitRequest:
		return b.Group
	case *kmsg.AddOffsetsToTxnRequest:
		return b.Group
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return b.Group
	case *kmsg.StreamsGroupHeartbeatRequest:
		return b.Group
	case *kmsg.StreamsGroupTopologyDescriptionUpdateRequest:
		return b.Group
	case *kmsg.ShareGroupHeartbeatRequest:
		return b.GroupID
	case *kmsg.AlterShareGroupOffsetsRequest:
		return b.GroupID
	case *kmsg.DeleteShareGroupOffsetsRequest:
		return b.GroupID
	case *kmsg.ShareFetchRequest:
		return nullable.OrEmpty(b.GroupID)
	case *kmsg.ShareAcknowledgeRequest:
		return nullable.OrEmpty(b.GroupID)
	}
	panic(unchecked(body))
}

// eachGroup checks op on each group that a request names, and serves the others.
func eachGroup(op acl.Operation) check {
	return check{op: op, on: acl.Group, enforce: func(r *request, op acl.Operation) kmsg.Response {
		code := func(id *string) int16 { return r.require(op, acl.Group, *id) }
		switch b := r.body.(type) {
		case *kmsg.DeleteGroupsRequest:
			type result = kmsg.DeleteGroupsResponseGroup
			return partial(r, &b.Groups, code,
				func(id *string, code int16) result { return result{Group: *id, ErrorCode: code} },
				func(resp *kmsg.DeleteGroupsResponse) *[]result { return &resp.Groups })
		case *kmsg.DescribeGroupsRequest:
			type result = kmsg.DescribeGroupsResponseGroup
			amend(r, func(resp *kmsg.DescribeGroupsResponse) {
				for i := range resp.Groups {
					r.restrictOperations(&resp.Groups[i].AuthorizedOperations, acl.Group, resp.Groups[i].Group)
				}
			})
			return partial(r, &b.Groups, code,
				func(id *string, code int16) result {
					return result{Group: *id, ErrorCode: code, AuthorizedOperations: operationsOmitted}
				},
				func(resp *kmsg.DescribeGroupsResponse) *[]result { return &resp.Groups })
		case *kmsg.ConsumerGroupDescribeRequest:
			amend(r, func(resp *kmsg.ConsumerGroupDescribeResponse) {
				for i := range resp.Groups {
					r.restrictOperations(&resp.Groups[i].AuthorizedOperations, acl.Group, resp.Groups[i].Group)
				}
			})
			return partial(r, &b.Groups, code, refusedConsumerGroup,
				func(resp *kmsg.ConsumerGroupDescribeResponse) *[]kmsg.ConsumerGroupDescribeResponseGroup {
					return &resp.Groups
				})
		case *kmsg.ShareGroupDescribeRequest:
			amend(r, func(resp *kmsg.ShareGroupDescribeResponse) {
				for i := range resp.Groups {
					r.restrictOperations(&resp.Groups[i].AuthorizedOperations, acl.Group, resp.Groups[i].GroupID)
				}
			})
			return partial(r, &b.GroupIDs, code, refusedShareGroup,
				func(resp *kmsg.ShareGroupDescribeResponse) *[]kmsg.ShareGroupDescribeResponseGroup {
					return &resp.Groups
				})
		case *kmsg.StreamsGroupDescribeRequest:
			amend(r, func(resp *kmsg.StreamsGroupDescribeResponse) {
				for i := range resp.Groups {
					r.restrictOperations(&resp.Groups[i].AuthorizedOperations, acl.Group, resp.Groups[i].Group)
				}
			})
			return partial(r, &b.Groups, code, refusedStreamsGroup, describedStreamsGroups)
		case *kmsg.OffsetFetchRequest:
			if r.version < offsetFetchBatched {
				return r.refuseIf(code(&b.Group))
			}
			type result = kmsg.OffsetFetchResponseGroup
			return partial(r, &b.Groups,
				func(q *kmsg.OffsetFetchRequestGroup) int16 { return code(&q.Group) },
				func(q *kmsg.OffsetFetchRequestGroup, code int16) result {
					return result{Group: q.Group, ErrorCode: code}
				},
				func(resp *kmsg.OffsetFetchResponse) *[]result { return &resp.Groups })
		case *kmsg.DescribeShareGroupOffsetsRequest:
			type result = kmsg.DescribeShareGroupOffsetsResponseGroup
			return partial(r, &b.Groups,
				func(q *kmsg.DescribeShareGroupOffsetsRequestGroup) int16 { return code(&q.GroupID) },
				func(q *kmsg.DescribeShareGroupOffsetsRequestGroup, code int16) result {
					return result{GroupID: q.GroupID, ErrorCode: code, ErrorMessage: errorText(code)}
				},
				func(resp *kmsg.DescribeShareGroupOffsetsResponse) *[]result { return &resp.Groups })
		}
		panic(unchecked(r.body))
	}}
}

func refusedConsumerGroup(id *string, code int16) kmsg.ConsumerGroupDescribeResponseGroup {
	return kmsg.ConsumerGroupDescribeResponseGroup{Group: *id, ErrorCode: code, ErrorMessage: errorText(code), AuthorizedOperations: operationsOmitted}
}

func refusedShareGroup(id *string, code int16) kmsg.ShareGroupDescribeResponseGroup {
	return kmsg.ShareGroupDescribeResponseGroup{GroupID: *id, ErrorCode: code, ErrorMessage: errorText(code), AuthorizedOperations: operationsOmitted}
}

// subscribedTopics refuses a heartbeat that subscribes to a topic by name without op on it.
func subscribedTopics(op acl.Operation) check {
	return check{op, acl.Topic, "on each topic subscribed to by name", requireMemberTopics}
}

// requireMemberTopics refuses a heartbeat that names a topic on which op is denied.
func requireMemberTopics(r *request, op acl.Operation) kmsg.Response {
	var names []string
	switch b := r.body.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		names = b.SubscribedTopicNames
	case *kmsg.ShareGroupHeartbeatRequest:
		names = b.SubscribedTopicNames
	case *kmsg.StreamsGroupHeartbeatRequest:
		names = topicsOfTopology(b.Topology)
	default:
		panic(unchecked(r.body))
	}
	for _, name := range names {
		if code := r.require(op, acl.Topic, name); code != 0 {
			return r.refuseIf(code)
		}
	}
	return nil
}

// matchedTopics limits a subscription by regular expression to the topics with op.
func matchedTopics(op acl.Operation) check {
	return check{op, acl.Topic, "a regular expression matches no others", func(r *request, op acl.Operation) kmsg.Response {
		r.matchable = func(topic string) bool { return r.may(op, acl.Topic, topic) }
		return nil
	}}
}

// assignedTopics refuses to describe a group whose members are assigned a topic on which
// the client may not do op.
func assignedTopics(op acl.Operation) check {
	return check{op, acl.Topic, "on each topic assigned in the group", func(r *request, op acl.Operation) kmsg.Response {
		denied := func(name string) bool { return name != "" && r.require(op, acl.Topic, name) != 0 } // "": deleted
		code := kerr.TopicAuthorizationFailed.Code
		switch r.body.(type) {
		case *kmsg.ConsumerGroupDescribeRequest:
			amend(r, func(resp *kmsg.ConsumerGroupDescribeResponse) {
				for i, g := range resp.Groups {
					if slices.ContainsFunc(g.Members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool {
						assigned := slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions)
						return slices.ContainsFunc(assigned, func(t kmsg.AssignmentTopicPartition) bool { return denied(t.Topic) })
					}) {
						resp.Groups[i] = refusedConsumerGroup(&g.Group, code)
					}
				}
			})
		case *kmsg.ShareGroupDescribeRequest:
			amend(r, func(resp *kmsg.ShareGroupDescribeResponse) {
				for i, g := range resp.Groups {
					if slices.ContainsFunc(g.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool {
						return slices.ContainsFunc(m.Assignment.TopicPartitions,
							func(t kmsg.ShareGroupDescribeResponseGroupMemberAssignmentTopicPartition) bool {
								return denied(t.Topic)
							})
					}) {
						resp.Groups[i] = refusedShareGroup(&g.GroupID, code)
					}
				}
			})
		default:
			panic(unchecked(r.body))
		}
		return nil
	}}
}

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
