package kafka

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/internal/kafka/brokerid"
)

// AlterPartitionReassignments (45), versions 0 and 1: puts partitions on other
// brokers. The brokers named must be there. The answer comes when the new place is
// decided: the leader brings the new replicas up then, and lets go of the others
// when they are. Null takes back what is under way.
func (h *partitionHandler) alterReassignments(r *request) {
	req := r.body.(*kmsg.AlterPartitionAssignmentsRequest)
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	var list []controller.Placement
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			list = append(list, controller.Placement{Topic: req.Topics[i].Topic, Index: p.Partition, Replicas: brokerid.Map(p.Replicas, brokerid.Node)})
		}
	}
	failed := h.moveReplicas(ctx, list, r.version == 0 || req.AllowReplicationFactorChange)
	resp := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	n := 0
	for i := range req.Topics {
		to := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		to.Topic = req.Topics[i].Topic
		for _, q := range req.Topics[i].Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition, p.ErrorCode, p.ErrorMessage = q.Partition, codeOf(failed[n]), explain(failed[n])
			to.Partitions = append(to.Partitions, p)
			n++
		}
		resp.Topics = append(resp.Topics, to)
	}
	r.answer(resp)
}

// moveReplicas answers why each partition cannot be where it shall be. Unless
// factor is true it must keep its number of replicas.
func (h *partitionHandler) moveReplicas(ctx context.Context, list []controller.Placement, factor bool) []error {
	failed := make([]error, len(list))
	var good []controller.Placement
	var at []int
	image := h.image()
	for n, p := range list {
		if t, ok := image.Topic(p.Topic); !factor && ok {
			if failed[n] = checkSameFactor(t, p); failed[n] != nil {
				continue
			}
		}
		good, at = append(good, p), append(at, n)
	}
	results, err := h.catalog.Controller().MoveReplicas(ctx, good)
	for k, n := range at {
		failed[n] = resultOf(results, err, k)
	}
	return failed
}

// checkSameFactor refuses a placement with another number of replicas than its partition has, or is moving to.
func checkSameFactor(t *controller.Topic, p controller.Placement) error {
	if p.Index < 0 || int(p.Index) >= len(t.Partitions) || len(p.Replicas) == 0 {
		return nil
	}
	factor := len(t.Partitions[p.Index].WantedListed())
	if factor == len(p.Replicas) {
		return nil
	}
	// Kafka's words, which kafka-reassign-partitions prints.
	return &controller.Refusal{Code: kerr.InvalidReplicationFactor, Why: fmt.Sprintf("The replication factor is changed from %d to %d", factor, len(p.Replicas))}
}

// ListPartitionReassignments (46), version 0: the partitions that are on their way
// to other brokers: all of them, or those that are asked for. A cancelled move is
// not listed: it could wait for a leader for ever.
func (h *partitionHandler) listReassignments(r *request) {
	req := r.body.(*kmsg.ListPartitionReassignmentsRequest)
	resp, image := kmsg.NewPtrListPartitionReassignmentsResponse(), h.image()
	add := func(t *controller.Topic, indexes []int32) {
		to := kmsg.NewListPartitionReassignmentsResponseTopic()
		to.Topic = t.Name
		for n := range t.Partitions {
			if p := &t.Partitions[n]; reassigned(p) && asked(indexes, p.Index) {
				to.Partitions = append(to.Partitions, reassignment(p))
			}
		}
		if len(to.Partitions) > 0 {
			resp.Topics = append(resp.Topics, to)
		}
	}
	if req.Topics == nil {
		for _, t := range image.Topics() {
			add(t, nil)
		}
	}
	for i := range req.Topics {
		if t, ok := image.Topic(req.Topics[i].Topic); ok && len(req.Topics[i].Partitions) > 0 {
			add(t, req.Topics[i].Partitions)
		}
	}
	r.answer(resp)
}

func reassignment(p *controller.Partition) kmsg.ListPartitionReassignmentsResponseTopicPartition {
	to := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
	to.Partition, to.Replicas = p.Index, replicasOf(p)
	for _, n := range to.Replicas {
		switch {
		case !slices.Contains(p.WantedListed(), n):
			to.RemovingReplicas = append(to.RemovingReplicas, n)
		case !slices.Contains(p.Listed(), n):
			to.AddingReplicas = append(to.AddingReplicas, n)
		}
	}
	return to
}
