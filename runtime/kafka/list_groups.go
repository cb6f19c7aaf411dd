package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ListGroups (16), versions 0 to 5: the groups of this node, of all types; from
// version 4 on only those in certain states, from version 5 on of certain types,
// in whatever case they are written. While a coordinator here reads its log, or one
// of any node is missing, the answer has an error besides the groups that are known.
func (h *groupHandler) listGroups(r *request) {
	b := r.body.(*kmsg.ListGroupsRequest)
	refs, missing := h.coordination.GroupsToList()
	answers := make([]*kmsg.ListGroupsResponse, len(refs))
	done := countdown(len(refs), func() { r.answer(joined(answers, missing)) })
	for i, ref := range refs {
		q := kmsg.NewPtrListGroupsRequest()
		q.StatesFilter, q.TypesFilter = b.StatesFilter, b.TypesFilter
		ref.Handle(r.ofGroup(q, func(resp kmsg.Response) {
			answers[i] = resp.(*kmsg.ListGroupsResponse)
			done()
		}))
	}
}

// joined is the one answer that several make. It has code, unless one of them has an error.
func joined(answers []*kmsg.ListGroupsResponse, code int16) *kmsg.ListGroupsResponse {
	all := kmsg.NewPtrListGroupsResponse()
	all.ErrorCode = code
	for _, a := range answers {
		all.Groups = append(all.Groups, a.Groups...)
		if a.ErrorCode != 0 {
			all.ErrorCode = a.ErrorCode
		}
	}
	return all
}
