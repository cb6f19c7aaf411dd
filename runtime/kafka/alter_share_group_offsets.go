package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

// AlterShareGroupOffsets (91), version 0: move a share group that has no members. A group that nobody
// knows is made. Only a node's own client, which a link uses, may set state batches: they can
// cause dead letters.
func (h *groupHandler) alterShareGroupOffsets(r *request) {
	ofNode := r.client.inProcess != nil && r.client.inProcess.Node
	if !ofNode && setsStateBatches(r.body.(*kmsg.AlterShareGroupOffsetsRequest)) {
		r.answer(group.Refuse(r.body, kerr.ClusterAuthorizationFailed.Code))
		return
	}
	h.changeShareOffsets(r)
}

func setsStateBatches(req *kmsg.AlterShareGroupOffsetsRequest) bool {
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if _, found := sharestate.Tagged(&p.UnknownTags); found {
				return true
			}
		}
	}
	return false
}

func (h *groupHandler) changeShareOffsets(r *request) {
	id := groupOf(r.body)
	ref, err := h.coordination.Group(id)
	if err != nil {
		r.answer(group.Refuse(r.body, codeOf(err)))
		return
	}
	ref.Handle(r.ofGroup(r.body, func(resp kmsg.Response) {
		h.coordination.ForgetShare(id) // whoever still works by the old state
		r.answer(resp)
	}))
}
