package kafka_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/internal/kafka/coordwait"
)

func TestAListExcusesOnlyThePartitionsThatAreKnownToBeOffline(t *testing.T) {
	const topic = "__consumer_offsets"
	cluster := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(3, topic))
	defer cluster.Close()
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for name, c := range map[string]struct {
		offline []int32
		elected int32 // the partition that gets a leader during the list
		answer  error // of the second broker; the first says that a coordinator is missing
		want    error
	}{
		"the offline one is missing": {[]int32{0}, 0, kerr.CoordinatorNotAvailable, nil},
		"none should be":             {nil, 0, kerr.CoordinatorNotAvailable, kerr.CoordinatorNotAvailable},
		"another one moves":          {[]int32{0}, 1, kerr.CoordinatorNotAvailable, coordwait.ErrNoCoordinator},
		"another one is loading":     {[]int32{0}, 0, kerr.CoordinatorLoadInProgress, kerr.CoordinatorLoadInProgress},
	} {
		err := coordwait.ListAllBut(t.Context(), client, topic, c.offline, func() error {
			if err := cluster.MoveTopicPartition(topic, c.elected, 0); err != nil {
				return err
			}
			return &kadm.ShardErrors{Errs: []kadm.ShardError{{Err: kerr.CoordinatorNotAvailable}, {Err: c.answer}}}
		})
		if !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}
