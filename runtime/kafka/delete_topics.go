package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/nullable"
)

// DeleteTopics (20), versions 0 to 6: topics with all their records, by name or,
// from version 6 on, by id. Each has a result of its own. The topic is gone when
// the answer comes; its space is given back after that. Who has used up
// controller_mutation_rate is refused from version 5 on.
func (h *topicHandler) deleteTopics(r *request) {
	req := r.body.(*kmsg.DeleteTopicsRequest)
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	var refs []controller.TopicRef
	resp := kmsg.NewPtrDeleteTopicsResponse()
	add := func(name *string, id [16]byte) {
		refs = append(refs, controller.TopicRef{Name: nullable.OrEmpty(name), ID: id})
		t := kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID = name, id
		resp.Topics = append(resp.Topics, t)
	}
	if r.version < 6 {
		for _, name := range req.TopicNames {
			add(&name, [16]byte{})
		}
	} else {
		for i := range req.Topics {
			add(req.Topics[i].Topic, req.Topics[i].TopicID)
		}
	}
	refused, sizes := make([]error, len(refs)), make([]int, len(refs))
	for i, ref := range refs {
		if h.catalog.Settings().Configs["delete.topic.enable"] == "false" {
			refused[i], refs[i] = deletionDisabled(r.version), controller.TopicRef{}
			continue
		}
		if name := resp.Topics[i].Topic; name != nil && *name == "" { // which a TopicRef takes for no name
			refused[i], refs[i] = emptyNameRefusal(ref.ID), controller.TopicRef{}
			continue
		}
		if t, ok := h.topicOf(ref); ok {
			sizes[i] = len(t.Partitions)
			if refused[i] = h.throttler.mutates(r, sizes[i], 5); refused[i] != nil {
				refs[i] = controller.TopicRef{} // no topic
			}
		}
	}
	results, err := h.catalog.Controller().DeleteTopics(ctx, refs)
	for i := range resp.Topics {
		t, failed := &resp.Topics[i], resultOf(results, err, i)
		if refused[i] != nil {
			failed = refused[i]
		} else if failed != nil {
			h.throttler.spared(r, sizes[i])
		}
		t.ErrorCode, t.ErrorMessage = codeOf(failed), explain(failed)
		if failed != nil {
			continue
		}
		if gone := results[i].Topic; gone != nil {
			t.Topic, t.TopicID = &gone.Name, gone.ID
		}
		if t.Topic != nil {
			h.deleted.add(*t.Topic)
		}
	}
	_ = h.progress.AwaitTopics(ctx) // their partitions have ended
	r.answer(resp)
}

// emptyNameRefusal takes "" for a name that no topic has. Unlike in Metadata, only null
// leaves the choice to the id.
func emptyNameRefusal(id controller.TopicID) error {
	if id.IsZero() {
		return &controller.Refusal{Code: kerr.UnknownTopicOrPartition, Why: "no topic has an empty name"}
	}
	return &controller.Refusal{Code: kerr.InvalidRequest, Why: "with a topic's id, its name must be null"}
}

// deletionDisabled is the refusal for delete.topic.enable=false. Versions before 3 do
// not know its error code.
func deletionDisabled(version int16) error {
	code := kerr.TopicDeletionDisabled
	if version < 3 {
		code = kerr.InvalidRequest
	}
	return &controller.Refusal{Code: code, Why: "topic deletion is disabled: the node runs with delete.topic.enable=false"}
}

func (h *topicHandler) topicOf(ref controller.TopicRef) (*controller.Topic, bool) {
	if ref.Name != "" {
		return h.image().Topic(ref.Name)
	}
	return h.image().TopicByID(ref.ID)
}
