package upgrade

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// Compaction empties the markers of a producer that keeps its epoch. The group coordinator of
// d669fc4d cannot load such a log after a restart. Later releases keep only the last marker.
func TestOffsetsAreServedAfterTheReleaseHasEmptiedTheirMarkers(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForRelease(t, harness.ThirdRelease, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "emptied-markers")
		m := d.Standalone("")
		m.Args = []string{
			"--offsets-topic-num-partitions", "1",
			"--broker-configs", "log.cleaner.delete.retention.ms=100 log.cleaner.backoff.ms=100 log.roll.ms=100",
		}
		// Before Kafka 4.0 a transaction does not raise the epoch.
		app := m.C.NewClient(kgo.TransactionalID("app"), kgo.MaxVersions(kversion.V3_0_0()))
		var offset int64
		d.Written(&offset, func([]string) {
			m.Start()
			m.C.Create("in", 1, 1)
			plain := kadm.Offsets{}
			plain.AddOffset("in", 0, 7, -1)
			harness.Must(t, m.C.Admin().CommitAllOffsets(t.Context(), "bystander", plain))
			harness.Until(t, "compaction has emptied a marker", func() bool {
				offset++
				commitInTransaction(t, app, offset)
				return hasEmptiedMarker(t, app)
			})
			m.Stop()
		})
		m.Start()
		awaitOffset(m, "bystander", "in", 7)
		awaitOffset(m, "app", "in", offset)
		commitInTransaction(t, app, offset+1)
		awaitOffset(m, "app", "in", offset+1)
		m.Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
	})
}

// commitInTransaction commits an offset of the topic "in" for the group "app".
func commitInTransaction(t *testing.T, client *kgo.Client, offset int64) {
	t.Helper()
	id, epoch, err := client.ProducerID(t.Context())
	harness.Must(t, err)
	harness.Until(t, "the next transaction begins", func() bool {
		add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Group: "app"}
		added, err := add.RequestWith(t.Context(), client)
		return err == nil && added.ErrorCode == 0
	})

	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "in")
	harness.Must(t, err)
	commit := &kmsg.TxnOffsetCommitRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Group: "app", Generation: -1}
	commit.Topics = []kmsg.TxnOffsetCommitRequestTopic{{
		Topic:      "in",
		TopicID:    topics["in"].ID,
		Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
	}}
	committed, err := commit.RequestWith(t.Context(), client)
	harness.Must(t, err)
	harness.Must(t, kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))

	end := &kmsg.EndTxnRequest{TransactionalID: "app", ProducerID: id, ProducerEpoch: epoch, Commit: true}
	ended, err := end.RequestWith(t.Context(), client)
	harness.Must(t, err)
	harness.Must(t, kerr.ErrorForCode(ended.ErrorCode))
}

func hasEmptiedMarker(t *testing.T, client *kgo.Client) bool {
	t.Helper()
	partition := kmsg.NewFetchRequestTopicPartition()
	partition.PartitionMaxBytes = 1 << 20
	fetch := kmsg.NewPtrFetchRequest()
	fetch.Topics = []kmsg.FetchRequestTopic{{Topic: "__consumer_offsets", Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
	fetched, err := fetch.RequestWith(t.Context(), client)
	harness.Must(t, err)
	for batches := fetched.Topics[0].Partitions[0].RecordBatches; len(batches) > 0; {
		batch, rest, err := record.Split(batches)
		harness.Must(t, err)
		if batch.Control() && batch.Count() == 0 {
			return true
		}
		batches = rest
	}
	return false
}

func awaitOffset(m *harness.Member, group, topic string, want int64) {
	t := m.C.T
	t.Helper()
	harness.Until(t, fmt.Sprintf("group %s has offset %d of %s", group, want, topic), func() bool {
		offsets, err := m.C.Admin().FetchOffsets(t.Context(), group)
		got, _ := offsets.Lookup(topic, 0)
		return err == nil && got.At == want
	})
}
