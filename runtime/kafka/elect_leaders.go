package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/task"
)

// ElectLeaders (43), versions 0 to 2: gives partitions to their first replica,
// where that one has all that is committed. A partition that it leads already
// needs no election, and is told so only where it was asked for by name. An
// unclean election (type 1) would make a replica leader that lacks acknowledged
// records; there is none, and none is needed where there is a leader.
func (h *partitionHandler) electLeaders(r *request) {
	req := r.body.(*kmsg.ElectLeadersRequest)
	resp := kmsg.NewPtrElectLeadersResponse()
	if req.ElectionType != 0 && req.ElectionType != 1 {
		resp.ErrorCode = kerr.InvalidRequest.Code
		r.answer(resp)
		return
	}
	ctx, cancel := changing(r.whileConnected(), req.TimeoutMillis)
	defer cancel()
	image := h.image()
	topics, all := req.Topics, req.Topics == nil
	if all {
		for _, t := range image.Topics() {
			indexes := mapped(t.Partitions, func(p controller.Partition) int32 { return p.Index })
			topics = append(topics, kmsg.ElectLeadersRequestTopic{Topic: t.Name, Partitions: indexes})
		}
	}
	for _, t := range topics {
		to := kmsg.NewElectLeadersResponseTopic()
		to.Topic = t.Topic
		for _, index := range t.Partitions {
			to.Partitions = append(to.Partitions, kmsg.ElectLeadersResponseTopicPartition{Partition: index})
		}
		resp.Topics = append(resp.Topics, to)
	}
	h.elections(ctx, image, resp, req.ElectionType)
	if all { // nothing is to be said of those that need none
		for i := range resp.Topics {
			t := &resp.Topics[i]
			t.Partitions = slices.DeleteFunc(t.Partitions, func(p kmsg.ElectLeadersResponseTopicPartition) bool {
				return p.ErrorCode == kerr.ElectionNotNeeded.Code
			})
		}
		resp.Topics = slices.DeleteFunc(resp.Topics, func(t kmsg.ElectLeadersResponseTopic) bool { return len(t.Partitions) == 0 })
	}
	r.answer(resp)
}

// electionsMax is how many leaderships change at a time.
const electionsMax = 32

// elections holds the elections that resp names, several at a time.
func (h *partitionHandler) elections(ctx context.Context, image *controller.Image, resp *kmsg.ElectLeadersResponse, kind int8) {
	var wait task.Group
	room := make(chan struct{}, electionsMax)
	for i := range resp.Topics {
		t, _ := image.Topic(resp.Topics[i].Topic)
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			room <- struct{}{}
			wait.Start(func() {
				defer func() { <-room }()
				err := h.election(ctx, image, t, p.Partition, kind)
				p.ErrorCode, p.ErrorMessage = codeOf(err), explain(err)
			})
		}
	}
	wait.Wait()
}

func (h *partitionHandler) election(ctx context.Context, image *controller.Image, t *controller.Topic, index int32, kind int8) error {
	if t == nil || index < 0 || int(index) >= len(t.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	p := &t.Partitions[index]
	is := h.stateOf(image, t, p)
	first := p.Replicas[0]
	switch {
	case is.leader == first, is.leader >= 0 && kind == 1:
		return &controller.Refusal{Code: kerr.ElectionNotNeeded, Why: "election not needed: the partition already has the requested leader"}
	case kind == 1:
		return &controller.Refusal{Code: kerr.EligibleLeadersNotAvailable, Why: "no replica with all acknowledged records is available; start the other replicas, or see sluice cluster recover"}
	case is.leader < 0 || !slices.Contains(is.inSync, first) || slices.Contains(is.offline, first):
		return &controller.Refusal{Code: kerr.PreferredLeaderNotAvailable, Why: "the preferred replica is not available"}
	}
	if err := h.elect(ctx, partition.ID{Topic: t.Name, Index: index}, first); err != nil {
		return &controller.Refusal{Code: kerr.PreferredLeaderNotAvailable, Why: err.Error()}
	}
	return nil
}
