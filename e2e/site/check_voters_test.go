package site

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/kafkatag"
)

// inSyncVoters is the ISR, and the third voter if p has one that is in sync.
func (p partition) inSyncVoters(ctx context.Context) ([]int32, error) {
	if len(p.Replicas) != 2 {
		return p.ISR, nil
	}
	request := kmsg.NewPtrMetadataRequest()
	request.Topics = []kmsg.MetadataRequestTopic{{Topic: &p.Topic}}
	request.UnknownTags.Set(kafkatag.ThirdVoterTag, nil)
	response, err := request.RequestWith(ctx, p.client)
	if err != nil {
		return nil, err
	}
	for _, t := range response.Topics {
		for _, answer := range t.Partitions {
			if v, _ := kafkatag.FindThirdVoter(&answer.UnknownTags); answer.Partition == p.Partition && v != nil && v.InSync {
				return append(slices.Clone(p.ISR), v.Broker), nil
			}
		}
	}
	return p.ISR, nil
}

// awaitThreeCopies waits until exactly three nodes have each partition, whether it has two replicas or three.
func awaitThreeCopies(ctx context.Context, c *cluster) error {
	return eventually(ctx, func(ctx context.Context) error {
		copies := map[logID]int{}
		for _, n := range c.all() {
			status, err := n.api.Status(ctx)
			if err != nil {
				return err
			}
			for _, t := range status.Kafka.Topics {
				for _, p := range t.Partitions {
					id := logID{t.Name, p.Index}
					copies[id] += 0 // also one that no node has
					if p.Serves {
						copies[id]++
					}
				}
			}
		}
		for id, count := range copies {
			if count != replicationFactor {
				return fmt.Errorf("%v has %d copies", id, count)
			}
		}
		return nil
	})
}

// awaitLeaderless waits until every node that serves names just these partitions as having no leader.
func awaitLeaderless(ctx context.Context, c *cluster, want ...string) error {
	return eventually(ctx, func(ctx context.Context) error {
		for _, n := range c.serving() {
			status, err := n.api.Cluster(ctx)
			if err != nil {
				return err
			}
			if err := sameSequence("partitions without a leader at "+n.Name(), status.Leaderless, want); err != nil {
				return err
			}
		}
		return nil
	})
}
