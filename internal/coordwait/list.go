package coordwait

import (
	"context"
	"errors"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrNoCoordinator says that a list would be incomplete.
var ErrNoCoordinator = errors.New("a coordinator is being elected")

// ListWhole calls list, and fails unless each partition of an internal topic had one leader
// meanwhile. A node lists only what it coordinates, so what has no coordinator would go unnoticed.
func ListWhole(ctx context.Context, client *kgo.Client, topic string, list func() error) error {
	before, err := leaderEpochs(ctx, client, topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil // it is created at its first use
	}
	if err == nil {
		err = list()
	}
	if err != nil {
		return err
	}
	after, err := leaderEpochs(ctx, client, topic)
	if err == nil && !maps.Equal(before, after) {
		return ErrNoCoordinator
	}
	return err
}

func leaderEpochs(ctx context.Context, client *kgo.Client, topic string) (map[int32]int32, error) {
	q := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	answer, err := q.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	epochs := map[int32]int32{}
	for _, t := range answer.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			if p.Leader < 0 {
				return nil, ErrNoCoordinator
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}
	return epochs, nil
}
