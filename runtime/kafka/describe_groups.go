package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// DescribeGroups (15), versions 0 to 6: classic groups with their members. A group
// that nobody knows is Dead, which is no error before version 6
// (GROUP_ID_NOT_FOUND). What members said and have is shown while the group is
// Stable.
func (h *groupHandler) describeGroups(r *request) {
	spread(h, r, func(b *kmsg.DescribeGroupsRequest) *[]string { return &b.Groups }, itself,
		func(resp *kmsg.DescribeGroupsResponse) *[]kmsg.DescribeGroupsResponseGroup { return &resp.Groups },
		r.answer)
}
