package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// ConsumerGroupDescribe (69), versions 0 and 1: consumer groups with the epochs of
// their members, what they have and what they should have. Version 1 says which of
// them still speak the classic protocol.
func (h *groupHandler) consumerGroupDescribe(r *request) {
	spread(h, r, func(b *kmsg.ConsumerGroupDescribeRequest) *[]string { return &b.Groups }, itself,
		func(resp *kmsg.ConsumerGroupDescribeResponse) *[]kmsg.ConsumerGroupDescribeResponseGroup {
			return &resp.Groups
		},
		r.answer)
}
