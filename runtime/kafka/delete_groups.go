package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// DeleteGroups (42), versions 0 to 3: forget groups that have no members, of any
// type, with their offsets.
func (h *groupHandler) deleteGroups(r *request) {
	spread(h, r, func(b *kmsg.DeleteGroupsRequest) *[]string { return &b.Groups }, itself,
		func(resp *kmsg.DeleteGroupsResponse) *[]kmsg.DeleteGroupsResponseGroup { return &resp.Groups },
		func(resp kmsg.Response) {
			for _, g := range resp.(*kmsg.DeleteGroupsResponse).Groups {
				h.coordination.ForgetShare(g.Group) // no share partition works by a state that is gone
			}
			r.answer(resp)
		})
}
