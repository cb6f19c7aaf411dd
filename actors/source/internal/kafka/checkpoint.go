package kafka

import (
	"context"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/internal/kafkaclient"
	"github.com/sluicehq/sluice/actors/source/api"
	"github.com/sluicehq/sluice/internal/pipeline/rewind"
	"github.com/sluicehq/sluice/internal/topic/scaling"
)

// kafkaDataSize is the size of a Kafka checkpoint's data: the topic ID, then the leader epoch.
// The partition's incarnation follows if it is known, and then the copy and the sum if a link has made the topic.
const kafkaDataSize, incarnationSize, copySize = 16 + 4, 8, 8 + 4

func kafkaCheckpoint(partition kafkaclient.Partition, at kafkaclient.Position) api.Checkpoint {
	data := append(make([]byte, 0, kafkaDataSize+incarnationSize+copySize), at.TopicID[:]...)
	data = binary.BigEndian.AppendUint32(data, uint32(at.Epoch))
	if at.Incarnation != 0 || at.Copy != 0 {
		data = binary.BigEndian.AppendUint64(data, uint64(at.Incarnation))
	}
	if at.Copy != 0 {
		data = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(data, uint64(at.Copy)), at.Sum)
	}
	return api.Checkpoint{Stream: partition.String(), Pos: uint64(at.Offset), Data: data}
}

// kafkaPosition is the inverse of kafkaCheckpoint. A checkpoint may have no data.
func kafkaPosition(at api.Checkpoint) kafkaclient.Position {
	position := kafkaclient.Position{Offset: int64(at.Pos), Epoch: -1}
	if len(at.Data) >= kafkaDataSize {
		position.TopicID, position.Epoch = [16]byte(at.Data), int32(binary.BigEndian.Uint32(at.Data[16:]))
	}
	if len(at.Data) >= kafkaDataSize+incarnationSize {
		position.Incarnation = scaling.Incarnation(binary.BigEndian.Uint64(at.Data[kafkaDataSize:]))
	}
	if len(at.Data) == kafkaDataSize+incarnationSize+copySize {
		rest := at.Data[kafkaDataSize+incarnationSize:]
		position.Copy, position.Sum = int64(binary.BigEndian.Uint64(rest)), binary.BigEndian.Uint32(rest[8:])
	}
	return position
}

// kafkaPositions is where each partition resumes: at the channel that is furthest behind.
func kafkaPositions(stored map[string][]api.Checkpoint) map[kafkaclient.Partition]kafkaclient.Position {
	positions := map[kafkaclient.Partition]kafkaclient.Position{}
	for stream, list := range stored {
		if partition, ok := kafkaclient.ParsePartition(stream); ok && len(list) > 0 {
			positions[partition] = kafkaPosition(list[0])
		}
	}
	return positions
}

// beforeCheckpoint is how many of records may go in one batch: none beyond a position
// that some channel has already reached, so that the channel can skip whole batches.
func beforeCheckpoint(stored []api.Checkpoint, records []*kgo.Record) int {
	for _, c := range stored {
		if records[0].Offset >= int64(c.Pos) {
			continue
		}
		for i, r := range records {
			if r.Offset >= int64(c.Pos) {
				return i
			}
		}
		break
	}
	return len(records)
}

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
