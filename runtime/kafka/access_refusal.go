package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/actors/txn"
)

// errorText is the error message that goes with a code.
func errorText(code int16) *string { return &kerr.TypedErrorForCode(code).Description }

// mapped returns fn of each element of list.
func mapped[Q, E any](list []Q, fn func(Q) E) []E {
	out := make([]E, len(list))
	for i, q := range list {
		out[i] = fn(q)
	}
	return out
}

// refusal is the response that refuses a whole request, with code wherever Kafka puts it.
func refusal(body kmsg.Request, code int16) kmsg.Response {
	switch b := body.(type) {
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest, *kmsg.HeartbeatRequest, *kmsg.LeaveGroupRequest,
		*kmsg.OffsetCommitRequest, *kmsg.TxnOffsetCommitRequest, *kmsg.OffsetDeleteRequest,
		*kmsg.ConsumerGroupHeartbeatRequest, *kmsg.ShareGroupHeartbeatRequest,
		*kmsg.StreamsGroupHeartbeatRequest, *kmsg.StreamsGroupTopologyDescriptionUpdateRequest,
		*kmsg.AlterShareGroupOffsetsRequest, *kmsg.DeleteShareGroupOffsetsRequest:
		return group.Refuse(body, code)
	case *kmsg.OffsetFetchRequest:
		resp := group.Refuse(body, code).(*kmsg.OffsetFetchResponse)
		if b.Version >= 2 { // it has an error code of its own
			resp.Topics = nil
		}
		return resp
	case *kmsg.ShareFetchRequest, *kmsg.ShareAcknowledgeRequest:
		return share.Refuse(body, code)
	case *kmsg.InitProducerIDRequest, *kmsg.EndTxnRequest:
		return txn.Refusal(body, code)
	case *kmsg.DescribeClusterRequest:
		return clusterRefusal(kerr.TypedErrorForCode(code), "a controller listener needs the operation Alter on the cluster")
	case *kmsg.AddOffsetsToTxnRequest:
		return &kmsg.AddOffsetsToTxnResponse{ErrorCode: code}
	case *kmsg.AddPartitionsToTxnRequest:
		if b.Version >= addPartitionsBatched {
			return &kmsg.AddPartitionsToTxnResponse{ErrorCode: code}
		}
		return refuseAdd(b, code)
	case *kmsg.WriteTxnMarkersRequest:
		return markersResponse(b, code)
	}
	return refuseAdmin(body, code, errorText(code))
}

// refuseAdmin is refusal for the requests that need an operation on the cluster, with text as its message.
func refuseAdmin(body kmsg.Request, code int16, text *string) kmsg.Response {
	resp := body.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.DescribeLogDirsResponse:
		r.ErrorCode = code
	case *kmsg.ListConfigResourcesResponse:
		r.ErrorCode = code
	case *kmsg.DescribeQuorumResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.UpdateFeaturesResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.UnregisterBrokerResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.DescribeClientQuotasResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.DescribeACLsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.ListPartitionReassignmentsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
	case *kmsg.CreateACLsResponse:
		r.Results = slices.Repeat([]kmsg.CreateACLsResponseResult{{ErrorCode: code, ErrorMessage: text}}, len(body.(*kmsg.CreateACLsRequest).Creations))
	case *kmsg.DeleteACLsResponse:
		r.Results = slices.Repeat([]kmsg.DeleteACLsResponseResult{{ErrorCode: code, ErrorMessage: text}}, len(body.(*kmsg.DeleteACLsRequest).Filters))
	case *kmsg.DescribeUserSCRAMCredentialsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
		for _, u := range body.(*kmsg.DescribeUserSCRAMCredentialsRequest).Users {
			r.Results = append(r.Results, kmsg.DescribeUserSCRAMCredentialsResponseResult{User: u.Name, ErrorCode: code, ErrorMessage: text})
		}
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		for _, user := range alteredUsers(body.(*kmsg.AlterUserSCRAMCredentialsRequest)) {
			r.Results = append(r.Results, kmsg.AlterUserSCRAMCredentialsResponseResult{User: user, ErrorCode: code, ErrorMessage: text})
		}
	case *kmsg.AlterClientQuotasResponse:
		for _, e := range body.(*kmsg.AlterClientQuotasRequest).Entries {
			r.Entries = append(r.Entries, kmsg.AlterClientQuotasResponseEntry{
				ErrorCode: code, ErrorMessage: text,
				Entity: mapped(e.Entity, func(q kmsg.AlterClientQuotasRequestEntryEntity) kmsg.AlterClientQuotasResponseEntryEntity {
					return kmsg.AlterClientQuotasResponseEntryEntity{Type: q.Type, Name: q.Name}
				}),
			})
		}
	case *kmsg.AlterReplicaLogDirsResponse:
		for _, d := range body.(*kmsg.AlterReplicaLogDirsRequest).Dirs {
			for _, t := range d.Topics {
				r.Topics = append(r.Topics, kmsg.AlterReplicaLogDirsResponseTopic{
					Topic: t.Topic,
					Partitions: mapped(t.Partitions, func(p int32) kmsg.AlterReplicaLogDirsResponseTopicPartition {
						return kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: p, ErrorCode: code}
					}),
				})
			}
		}
	case *kmsg.ElectLeadersResponse:
		r.ErrorCode = code
		for _, t := range body.(*kmsg.ElectLeadersRequest).Topics {
			r.Topics = append(r.Topics, kmsg.ElectLeadersResponseTopic{
				Topic: t.Topic,
				Partitions: mapped(t.Partitions, func(p int32) kmsg.ElectLeadersResponseTopicPartition {
					return kmsg.ElectLeadersResponseTopicPartition{Partition: p, ErrorCode: code, ErrorMessage: text}
				}),
			})
		}
	case *kmsg.AlterPartitionAssignmentsResponse:
		r.ErrorCode, r.ErrorMessage = code, text
		for _, t := range body.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
			r.Topics = append(r.Topics, kmsg.AlterPartitionAssignmentsResponseTopic{
				Topic: t.Topic,
				Partitions: mapped(t.Partitions, func(p kmsg.AlterPartitionAssignmentsRequestTopicPartition) kmsg.AlterPartitionAssignmentsResponseTopicPartition {
					return kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: p.Partition, ErrorCode: code, ErrorMessage: text}
				}),
			})
		}
	default:
		panic(unchecked(body))
	}
	return resp
}

// alteredUsers are the users that a request names, sorted and each once.
func alteredUsers(req *kmsg.AlterUserSCRAMCredentialsRequest) (users []string) {
	for _, d := range req.Deletions {
		users = append(users, d.Name)
	}
	for _, u := range req.Upsertions {
		users = append(users, u.Name)
	}
	slices.Sort(users)
	return slices.Compact(users)
}

func markersResponse(req *kmsg.WriteTxnMarkersRequest, code int16) *kmsg.WriteTxnMarkersResponse {
	resp := kmsg.NewPtrWriteTxnMarkersResponse()
	for _, m := range req.Markers {
		marker := kmsg.WriteTxnMarkersResponseMarker{ProducerID: m.ProducerID}
		for _, t := range m.Topics {
			marker.Topics = append(marker.Topics, kmsg.WriteTxnMarkersResponseMarkerTopic{
				Topic: t.Topic,
				Partitions: mapped(t.Partitions, func(p int32) kmsg.WriteTxnMarkersResponseMarkerTopicPartition {
					return kmsg.WriteTxnMarkersResponseMarkerTopicPartition{Partition: p, ErrorCode: code}
				}),
			})
		}
		resp.Markers = append(resp.Markers, marker)
	}
	return resp
}
