package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// declinedAPIs are those of Kafka's tools that a server of QuorumRole offers only to refuse them.
// A tool that misses one tells the operator to upgrade the brokers.
var declinedAPIs = []kmsg.Key{
	kmsg.UpdateFeatures, kmsg.UnregisterBroker, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.ListPartitionReassignments,
	kmsg.DescribeConfigs, kmsg.IncrementalAlterConfigs, kmsg.AlterClientQuotas,
	kmsg.DescribeACLs, kmsg.CreateACLs, kmsg.DeleteACLs, kmsg.DescribeUserSCRAMCredentials, kmsg.AlterUserSCRAMCredentials,
}

// decline answers a request of declinedAPIs.
func decline(r *request) {
	code := kerr.ClusterAuthorizationFailed.Code
	why := new("this controller listener does not authenticate clients, so it only describes the quorum; use --bootstrap-server with a broker's address")
	switch req := r.body.(type) {
	case *kmsg.DescribeConfigsRequest:
		r.answer(&kmsg.DescribeConfigsResponse{Resources: mapped(req.Resources, func(q kmsg.DescribeConfigsRequestResource) kmsg.DescribeConfigsResponseResource {
			return kmsg.DescribeConfigsResponseResource{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: why}
		})})
	case *kmsg.IncrementalAlterConfigsRequest:
		type result = kmsg.IncrementalAlterConfigsResponseResource
		r.answer(&kmsg.IncrementalAlterConfigsResponse{Resources: mapped(req.Resources, func(q kmsg.IncrementalAlterConfigsRequestResource) result {
			return result{ResourceType: q.ResourceType, ResourceName: q.ResourceName, ErrorCode: code, ErrorMessage: why}
		})})
	default:
		r.answer(refuseAdmin(req, code, why))
	}
}
