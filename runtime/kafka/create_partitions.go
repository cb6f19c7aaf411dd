package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

var errEmptyAssignment = &controller.Refusal{
	Code: kerr.InvalidReplicaAssignment, Why: "the replica assignment is empty: give one for each new partition, or null to have them placed",
}

// CreatePartitions (37), versions 0 to 3: more partitions for topics, while they
// are in use. The number is that of all partitions and must be above what there
// is. Records stay where they are; the new partitions begin empty and take
// records when the answer comes. Replicas that are given are checked. Who has used
// up controller_mutation_rate is refused from version 3 on.
func (h *topicHandler) createPartitions(r *request) {
	req := r.body.(*kmsg.CreatePartitionsRequest)
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	topics := make([]controller.MorePartitions, len(req.Topics))
	for i := range req.Topics {
		q := &req.Topics[i]
		topics[i] = controller.MorePartitions{Name: q.Topic, Count: q.Count}
		for _, a := range q.Assignment {
			topics[i].Replicas = append(topics[i].Replicas, brokerid.Map(a.Replicas, brokerid.Node))
		}
	}
	refused, more := make([]error, len(topics)), make([]int, len(topics))
	for i := range topics {
		t, ok := h.image().Topic(topics[i].Name)
		if !ok {
			continue
		}
		switch added, given := max(0, int(topics[i].Count)-len(t.Partitions)), req.Topics[i].Assignment; {
		case added > 0 && given != nil && len(given) == 0:
			refused[i] = errEmptyAssignment
		case !req.ValidateOnly:
			more[i], refused[i] = added, h.throttler.mutates(r, added, 3)
		}
		if refused[i] != nil {
			topics[i].Name = "" // no topic has this name
		}
	}
	results, err := h.catalog.Controller().CreatePartitions(ctx, topics, req.ValidateOnly)
	resp := kmsg.NewPtrCreatePartitionsResponse()
	var grown []string
	for i := range req.Topics {
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic = req.Topics[i].Topic
		failed := resultOf(results, err, i)
		if refused[i] != nil {
			failed = refused[i]
		} else if failed != nil {
			h.throttler.spared(r, more[i])
		}
		t.ErrorCode, t.ErrorMessage = codeOf(failed), explain(failed)
		if failed == nil {
			grown = append(grown, t.Topic)
		}
		resp.Topics = append(resp.Topics, t)
	}
	if !req.ValidateOnly {
		_ = h.progress.AwaitLeaders(ctx, grown...)
	}
	r.answer(resp)
}
