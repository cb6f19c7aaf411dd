package coordwait

import (
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrNoCoordinator says that a list would be incomplete.
var ErrNoCoordinator = errors.New("a coordinator is being elected")

// ListWhole calls list, and fails unless each partition of an internal topic had one leader
// meanwhile. A node lists only what it coordinates, so what has no coordinator would go unnoticed.
func ListWhole(ctx context.Context, client *kgo.Client, topic string, list func() error) error {
	return ListAllBut(ctx, client, topic, nil, list)
}

// ListAllBut is ListWhole without the partitions that are known to be offline, of which every node may complain.
func ListAllBut(ctx context.Context, client *kgo.Client, topic string, offline []int32, list func() error) error {
	before, err := leaderEpochs(ctx, client, topic, offline)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil // it is created at its first use
	}
	if err == nil {
		err = list()
	}
	if err != nil && (len(offline) == 0 || !onlyUnavailable(err)) {
		return err
	}
	after, err := leaderEpochs(ctx, client, topic, offline)
	if err == nil && !maps.Equal(before, after) {
		return ErrNoCoordinator
	}
	return err
}

// onlyUnavailable reports that all brokers have answered, and have said no more than that a coordinator is missing.
func onlyUnavailable(err error) bool {
	partial, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && !slices.ContainsFunc(partial.Errs, func(e kadm.ShardError) bool { return !errors.Is(e.Err, kerr.CoordinatorNotAvailable) })
}

func leaderEpochs(ctx context.Context, client *kgo.Client, topic string, except []int32) (map[int32]int32, error) {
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
			if slices.Contains(except, p.Partition) {
				continue
			}
			if p.Leader < 0 {
				return nil, ErrNoCoordinator
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}
	return epochs, nil
}
