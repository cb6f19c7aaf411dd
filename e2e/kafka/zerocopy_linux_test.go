package kafka

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const zeroCopySent = "sluice_kafka_fetch_zero_copy_bytes_total{"

// zeroCopyNode starts a node with a topic of scrubValues.
func zeroCopyNode(t *testing.T, count, size int, args ...string) *harness.KafkaNode {
	t.Helper()
	if os.Getenv(harness.KeyFileVariable) != "" {
		t.Skip("skipped: an encrypted store copies")
	}
	k := harness.NewKafkaNode(t, args...)
	t.Cleanup(k.Kill)
	k.CreateTopic(harness.ScrubTopic, 1)
	harness.ScrubProduce(t, []string{k.Addr}, count, size)
	return k
}

func TestZeroCopyIsWhatADefaultConsumerGets(t *testing.T) {
	const count, size = 20, 200 << 10
	k := zeroCopyNode(t, count, size)
	harness.ScrubConsume(t, []string{k.Addr}, count, size)
	if sent, all := harness.SumOfMetric(k.Run, zeroCopySent), harness.SumOfMetric(k.Run, "sluice_kafka_fetch_bytes_total{"); sent < count*size || sent != all {
		t.Errorf("%.0f of %.0f bytes went by sendfile", sent, all)
	}
}

func TestZeroCopyVerifiesAfterARestartAndCanBeTurnedOff(t *testing.T) {
	tier.Long(t)
	const count, size = 20, 17 << 10
	k := zeroCopyNode(t, count, size, "--zero-copy-fetch=false")
	harness.ScrubConsume(t, []string{k.Addr}, count, size)
	if sent := harness.SumOfMetric(k.Run, zeroCopySent); sent != 0 {
		t.Errorf("%.0f bytes went by sendfile though it is off", sent)
	}
	k.Stop()
	k.Args = nil
	k.Start()
	harness.ScrubConsume(t, []string{k.Addr}, count, size)
	if sent, verified := harness.SumOfMetric(k.Run, zeroCopySent), harness.SumOfMetric(k.Run, "zero_copy_verified_bytes_total{"); sent < count*size || verified < sent {
		t.Errorf("%.0f bytes went by sendfile, and %.0f were verified", sent, verified)
	}
}

// The bit flips in bytes that the node has just written and sent, and the client checks no CRC.
func TestZeroCopyNeverSendsAFlippedBit(t *testing.T) {
	tier.Long(t)
	const count, size = 6, 100 << 10
	for round := range harness.Times(1, 2, 20) {
		rnd := harness.Choices(t, 2100+round)
		k, hit := zeroCopyNode(t, count, size), rnd.IntN(count)
		harness.ScrubConsume(t, []string{k.Addr}, count, size)
		scrubFlip(t, k.Data(), hit, rnd.IntN(size))

		client := harness.ScrubConsumer(t, []string{k.Addr}, kgo.DisableFetchCRCValidation(), kgo.KeepRetryableFetchErrors())
		ctx, cancel := context.WithTimeout(t.Context(), harness.StillMax)
		fetches := client.PollFetches(ctx)
		for fetches.Err() == nil && fetches.NumRecords() <= hit {
			fetches = append(fetches, client.PollFetches(ctx)...)
		}
		if cancel(); fetches.NumRecords() != hit || !errors.As(fetches.Err(), new(*kerr.Error)) {
			t.Errorf("offset %d is damaged, and the client got %d records and %v", hit, fetches.NumRecords(), fetches.Err())
		}
		if !strings.Contains(k.Messages(), scrubRange(hit)) {
			t.Errorf("the node does not name %q:\n%s", scrubRange(hit), k.Messages())
		}
	}
}
