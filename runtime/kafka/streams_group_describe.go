package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsGroupDescribe (89), versions 0 and 1: streams groups with their topologies, and the
// tasks that their members have and should have.
func (h *groupHandler) streamsGroupDescribe(r *request) {
	spread(h, r, func(b *kmsg.StreamsGroupDescribeRequest) *[]string { return &b.Groups }, itself,
		describedStreamsGroups, r.answer)
}

func describedStreamsGroups(resp *kmsg.StreamsGroupDescribeResponse) *[]kmsg.StreamsGroupDescribeResponseGroup {
	return &resp.Groups
}

// StreamsGroupTopologyDescriptionUpdate (93), version 0. Kafka keeps the processor graph only in
// a Java plugin (KIP-1331). Without one it advertises the request, never asks a member for it,
// and refuses it with this code.
func updateTopologyDescription(r *request) {
	r.answer(&kmsg.StreamsGroupTopologyDescriptionUpdateResponse{
		ErrorCode:    kerr.UnsupportedVersion.Code,
		ErrorMessage: kmsg.StringPtr("topology descriptions are not stored: that takes a Java plugin in the broker"),
	})
}
