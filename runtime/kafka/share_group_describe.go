package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// ShareGroupDescribe (77), version 1: share groups with their members and what they
// look at.
func (h *groupHandler) shareGroupDescribe(r *request) {
	b := r.body.(*kmsg.ShareGroupDescribeRequest)
	spread(h, r, b.GroupIDs,
		func(places []int) kmsg.Request {
			q := kmsg.NewPtrShareGroupDescribeRequest()
			q.GroupIDs = pick(b.GroupIDs, places)
			q.IncludeAuthorizedOperations = b.IncludeAuthorizedOperations
			return q
		},
		func(resp *kmsg.ShareGroupDescribeResponse) *[]kmsg.ShareGroupDescribeResponseGroup {
			return &resp.Groups
		},
		r.answer)
}
