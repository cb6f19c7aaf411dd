package kafka

import (
	"context"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
)

// PlanRewind moves both the group and the checkpoints, so that neither overrides the other.
func (k *kafka) PlanRewind(ctx context.Context, r rewind.Request) (rewind.Plan, error) {
	highest := map[kafkaclient.Partition]int64{}
	for stream, at := range k.env.Checkpoints {
		if partition, ok := kafkaclient.ParsePartition(stream); ok {
			highest[partition] = int64(at[len(at)-1].Pos)
		}
	}
	plan, moved, err := k.consumer.PlanRewind(ctx, r, highest)
	for partition, position := range moved {
		at := kafkaCheckpoint(partition, position)
		plan.Checkpoints = append(plan.Checkpoints, rewind.Checkpoint{Stream: at.Stream, Pos: at.Pos, Data: at.Data})
	}
	return plan, err
}
