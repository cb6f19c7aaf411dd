package cutover

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/kafka/sharestate"
)

const (
	shareCoordinatorType = 2 // in FindCoordinator
	// shareRequestPartitions bounds the partitions of one request.
	shareRequestPartitions = 200
	// epochsMax bounds the leader epochs that are tried for a partition.
	epochsMax = 10_000
)

// ReadStates makes a described group whole from Kafka's share coordinators. It needs ClusterAction
// on the cluster, and changes nothing there.
func (g groupProgress) ReadStates(ctx context.Context, client *kgo.Client, name string) error {
	for ids := range slices.Chunk(slices.Collect(maps.Keys(g)), shareRequestPartitions) {
		coordinators, err := g.findCoordinators(ctx, client, name, ids)
		if err != nil {
			return err
		}
		for broker, coordinated := range coordinators {
			if err := g.readFrom(ctx, client.Broker(int(broker)), name, coordinated); err != nil {
				return err
			}
		}
	}
	return nil
}

// findCoordinators returns the partitions by broker.
func (g groupProgress) findCoordinators(ctx context.Context, client kmsg.Requestor, name string, ids []partition.ID) (map[int32][]partition.ID, error) {
	byKey := map[string]partition.ID{}
	for _, id := range ids {
		topicID := g[id].topicID
		byKey[fmt.Sprintf("%s:%s:%d", name, base64.RawURLEncoding.EncodeToString(topicID[:]), id.Index)] = id
	}
	req := kmsg.FindCoordinatorRequest{CoordinatorType: shareCoordinatorType, CoordinatorKeys: slices.Collect(maps.Keys(byKey))}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	coordinators := map[int32][]partition.ID{}
	for _, c := range resp.Coordinators {
		if err := kerr.ErrorForCode(c.ErrorCode); err != nil {
			return nil, err
		}
		if id, asked := byKey[c.Key]; asked {
			coordinators[c.NodeID] = append(coordinators[c.NodeID], id)
		}
	}
	return coordinators, nil
}

// readFrom reads with exactly the leader epoch that the coordinator knows. Kafka refuses a lower
// one, and stores a higher one, which would fence the partition's leader. The described epoch is
// too low after a reset of the group's offsets, so it is raised one by one.
func (g groupProgress) readFrom(ctx context.Context, coordinator kmsg.Requestor, name string, ids []partition.ID) error {
	for raise := range int32(epochsMax) {
		resp, err := g.readRequest(name, ids, raise).RequestWith(ctx, coordinator)
		if err != nil {
			return err
		}
		var fenced []partition.ID
		for _, id := range ids {
			state, err := stateIn(resp, g[id].topicID, id.Index)
			switch {
			case errors.Is(err, kerr.FencedLeaderEpoch):
				fenced = append(fenced, id)
			case err != nil:
				return fmt.Errorf("%s: %w", id, err)
			default:
				g[id] = shareProgress{State: state, Whole: true, Lag: g[id].Lag}
			}
		}
		if ids = fenced; len(ids) == 0 {
			return nil
		}
	}
	return fmt.Errorf("%s: %w", ids[0], kerr.FencedLeaderEpoch)
}

func (g groupProgress) readRequest(name string, ids []partition.ID, raise int32) *kmsg.ReadShareGroupStateRequest {
	byTopic := map[[16]byte][]kmsg.ReadShareGroupStateRequestTopicPartition{}
	for _, id := range ids {
		p := kmsg.ReadShareGroupStateRequestTopicPartition{Partition: id.Index, LeaderEpoch: g[id].leaderEpoch + raise}
		byTopic[g[id].topicID] = append(byTopic[g[id].topicID], p)
	}
	req := &kmsg.ReadShareGroupStateRequest{GroupID: name}
	for topicID, partitions := range byTopic {
		req.Topics = append(req.Topics, kmsg.ReadShareGroupStateRequestTopic{TopicID: topicID, Partitions: partitions})
	}
	return req
}

func stateIn(resp *kmsg.ReadShareGroupStateResponse, topicID [16]byte, index int32) (sharestate.State, error) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if t.TopicID == topicID && p.Partition == index {
				state := stateOf(p)
				return state, cmp.Or(kerr.ErrorForCode(p.ErrorCode), state.Check())
			}
		}
	}
	return sharestate.State{}, errIncomplete
}

func stateOf(p kmsg.ReadShareGroupStateResponseTopicPartition) sharestate.State {
	const acquired = 1 // the lock does not move
	state := sharestate.State{Start: p.StartOffset}
	for _, b := range p.StateBatches {
		batch := sharestate.Batch{First: max(b.FirstOffset, state.Start), Last: b.LastOffset, State: b.DeliveryState, Deliveries: b.DeliveryCount}
		if batch.State == acquired {
			batch.State = sharestate.Available
		}
		if batch.Last >= state.Start {
			state.Batches = append(state.Batches, batch)
		}
	}
	slices.SortFunc(state.Batches, func(a, b sharestate.Batch) int { return cmp.Compare(a.First, b.First) })
	return state
}

// startsAtEnd reports whether a group's share.auto.offset.reset is latest.
func startsAtEnd(ctx context.Context, client kmsg.Requestor, name string) (bool, error) {
	const reset = "share.auto.offset.reset"
	resource := kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name, ConfigNames: []string{reset}}
	req := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{resource}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return false, err
	}
	if len(resp.Resources) != 1 {
		return false, errIncomplete
	}
	for _, config := range resp.Resources[0].Configs {
		if config.Name == reset && config.Value != nil {
			return *config.Value == "latest", nil
		}
	}
	return false, cmp.Or(kerr.ErrorForCode(resp.Resources[0].ErrorCode), errIncomplete)
}
