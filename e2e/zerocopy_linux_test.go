package e2e

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const zeroCopySent = "sluice_kafka_fetch_zero_copy_bytes_total{"

// zeroCopyNode starts a node with a topic of scrubValues.
func zeroCopyNode(t *testing.T, count, size int, args ...string) *kafkaNode {
	t.Helper()
	if os.Getenv(keyFileVariable) != "" {
		t.Skip("skipped: an encrypted store copies")
	}
	k := newKafkaNode(t, args...)
	t.Cleanup(k.kill)
	k.createTopic(scrubTopic, 1)
	scrubProduce(t, []string{k.addr}, count, size)
	return k
}

func TestZeroCopyIsWhatADefaultConsumerGets(t *testing.T) {
	const count, size = 20, 200 << 10
	k := zeroCopyNode(t, count, size)
	scrubConsume(t, []string{k.addr}, count, size)
	if sent, all := sumOfMetric(k.run, zeroCopySent), sumOfMetric(k.run, "sluice_kafka_fetch_bytes_total{"); sent < count*size || sent != all {
		t.Errorf("%.0f of %.0f bytes went by sendfile", sent, all)
	}
}

func TestZeroCopyVerifiesAfterARestartAndCanBeTurnedOff(t *testing.T) {
	long(t)
	const count, size = 20, 17 << 10
	k := zeroCopyNode(t, count, size, "--zero-copy-fetch=false")
	scrubConsume(t, []string{k.addr}, count, size)
	if sent := sumOfMetric(k.run, zeroCopySent); sent != 0 {
		t.Errorf("%.0f bytes went by sendfile though it is off", sent)
	}
	k.stop()
	k.args = nil
	k.start()
	scrubConsume(t, []string{k.addr}, count, size)
	if sent, verified := sumOfMetric(k.run, zeroCopySent), sumOfMetric(k.run, "zero_copy_verified_bytes_total{"); sent < count*size || verified < sent {
		t.Errorf("%.0f bytes went by sendfile, and %.0f were verified", sent, verified)
	}
}

// The bit flips in bytes that the node has just written and sent, and the client checks no CRC.
func TestZeroCopyNeverSendsAFlippedBit(t *testing.T) {
	long(t)
	const count, size = 6, 100 << 10
	for round := range times(1, 2, 20) {
		rnd := choices(t, 2100+round)
		k, hit := zeroCopyNode(t, count, size), rnd.IntN(count)
		scrubConsume(t, []string{k.addr}, count, size)
		scrubFlip(t, k.data(), hit, rnd.IntN(size))

		client := scrubConsumer(t, []string{k.addr}, kgo.DisableFetchCRCValidation(), kgo.KeepRetryableFetchErrors())
		ctx, cancel := context.WithTimeout(t.Context(), stillMax)
		fetches := client.PollFetches(ctx)
		if cancel(); fetches.NumRecords() > 0 || !errors.As(fetches.Err(), new(*kerr.Error)) {
			t.Errorf("offset %d is damaged, and the client got %d records and %v", hit, fetches.NumRecords(), fetches.Err())
		}
		if !strings.Contains(k.messages(), scrubRange(hit)) {
			t.Errorf("the node does not name %q:\n%s", scrubRange(hit), k.messages())
		}
	}
}
