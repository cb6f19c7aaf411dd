package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// DescribeGroups (15), versions 0 to 6: classic groups with their members. A group
// that nobody knows is Dead, which is no error before version 6
// (GROUP_ID_NOT_FOUND). What members said and have is shown while the group is
// Stable.
func (h *groupHandler) describeGroups(r *request) {
	b := r.body.(*kmsg.DescribeGroupsRequest)
	spread(h, r, b.Groups,
		func(places []int) kmsg.Request {
			q := kmsg.NewPtrDescribeGroupsRequest()
			q.Groups = pick(b.Groups, places)
			q.IncludeAuthorizedOperations = b.IncludeAuthorizedOperations
			return q
		},
		func(resp *kmsg.DescribeGroupsResponse) *[]kmsg.DescribeGroupsResponseGroup { return &resp.Groups },
		r.answer)
}
