package kafka

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
)

// AlterShareGroupOffsets (91), version 0: move a share group that has no members. A group that nobody
// knows is made.
func (h *groupHandler) alterShareGroupOffsets(r *request) { h.changeShareOffsets(r) }

func (h *groupHandler) changeShareOffsets(r *request) {
	id := groupOf(r.body)
	ref, err := h.broker.Group(id)
	if err != nil {
		r.answer(group.Refuse(r.body, codeOf(err)))
		return
	}
	ref.Handle(r.ofGroup(r.body, func(resp kmsg.Response) {
		h.broker.ForgetShare(id) // whoever still works by the old state
		r.answer(resp)
	}))
}
