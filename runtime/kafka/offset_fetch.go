package kafka

import "github.com/twmb/franz-go/pkg/kmsg"

// OffsetFetch (9), versions 0 to 10: how far groups are; from version 8 on several
// groups at once, in version 10 with topics by id.
//
//   - What nobody has committed is -1, also of a group that nobody knows, and that
//     is no error. No topics at all means every offset there is (version 2).
//   - Who wants stable offsets (version 7) is told where a transaction is not
//     decided yet (UNSTABLE_OFFSET_COMMIT).
//   - From version 9 on members say their member epoch (STALE_MEMBER_EPOCH).
func (h *groupHandler) offsetFetch(r *request) {
	b := r.body.(*kmsg.OffsetFetchRequest)
	if r.version < offsetFetchBatched {
		h.toGroup(r, b.Group)
		return
	}
	spread(h, r, func(b *kmsg.OffsetFetchRequest) *[]kmsg.OffsetFetchRequestGroup { return &b.Groups },
		func(g kmsg.OffsetFetchRequestGroup) string { return g.Group },
		func(resp *kmsg.OffsetFetchResponse) *[]kmsg.OffsetFetchResponseGroup { return &resp.Groups },
		r.answer)
}
