package upgrade

import (
	"errors"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestALinkWorksInAMixedCluster(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	source := harness.Standalone(t)
	source.Start()
	source.C.Create("orders", 3, 1)
	harness.ProduceTo(t, source.C.NewClient(), "orders", 3, "copied")

	c := startReleased(t, harness.ClusterSettings{})
	upgrade(c.Nodes[1], c.Nodes[2])
	c.Nodes[1].Do("link", "create", "old", "--from", source.Kafka)
	harness.MustDeliver(t, c.ReadCommitted("orders", 3, "copied"), []string{"copied", "copied", "copied"})
	c.Nodes[3].Stop()
	c.Nodes[3].Start()
	c.Nodes[3].Do("cluster", "health", "--all", "--wait", harness.StillMax.String())
}

func TestAPromotedTopicRefusesOnlyTheProducerIDsOfAnEarlierRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachRelease(t, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "producer")
		n := d.Standalone("")
		var running idempotentProducer
		d.Written(&running, func([]string) {
			n.Start()
			n.C.Create("own", 1, 1)
			client := n.C.NewClient()
			last := harness.ProduceTo(t, client, "own", 1, "before")
			running = idempotentProducer{ID: last.ProducerID, Epoch: last.ProducerEpoch}
			n.Stop()
		})
		source := harness.NewKafkaNode(t)
		source.CreateTopic("orders", 1)
		n.Start()
		n.Do("link", "create", "old", "--from", source.Addr)
		n.Do("link", "promote", "old")

		harness.Must(t, running.send(n, "own", 1))
		var want error
		if from.Number < harness.FifthRelease { // Kafka gives out their ids too
			want = kerr.PolicyViolation
		}
		if err := running.send(n, "orders", 0); !errors.Is(err, want) {
			t.Errorf("a producer with an id of the release: got %v, want %v", err, want)
		}
		harness.ProduceTo(t, n.C.NewClient(), "orders", 1, "restarted")
	})
}

// idempotentProducer goes on with an id that it got from a release, which no client library can be given.
type idempotentProducer struct {
	ID    int64
	Epoch int16
}

// send writes one record to partition 0, and retries as a client does.
func (p idempotentProducer) send(m *harness.Member, topic string, sequence int32) (err error) {
	t, now := m.C.T, time.Now().UnixMilli()
	batch := kmsg.RecordBatch{
		Magic: 2, PartitionLeaderEpoch: -1, FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: p.ID, ProducerEpoch: p.Epoch, FirstSequence: sequence,
		NumRecords: 1, Records: (&kmsg.Record{Length: 6}).AppendTo(nil), // six fields of one byte
	}
	const afterLength, afterCRC = 12, 21
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - afterLength)
	batch.CRC = int32(crc32.Checksum(encoded[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	harness.Until(t, "the node answers the producer", func() bool {
		detail, _ := m.C.Topic(m.C.Admin(), topic) // without the topic's id the request fails too
		request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 10_000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: topic, TopicID: detail.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}},
		}}}
		answer, failed := request.RequestWith(t.Context(), m.C.Client())
		if failed != nil {
			return false
		}
		err = kerr.ErrorForCode(answer.Topics[0].Partitions[0].ErrorCode)
		return !kerr.IsRetriable(err)
	})
	return err
}
