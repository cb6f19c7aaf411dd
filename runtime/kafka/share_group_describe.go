package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// ShareGroupDescribe (77), version 1: share groups with their members and what they
// look at.
func (h *groupHandler) shareGroupDescribe(r *request) {
	spread(h, r, func(b *kmsg.ShareGroupDescribeRequest) *[]string { return &b.GroupIDs }, itself,
		func(resp *kmsg.ShareGroupDescribeResponse) *[]kmsg.ShareGroupDescribeResponseGroup {
			return &resp.Groups
		},
		r.answer)
}
