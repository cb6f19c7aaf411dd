package harness

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Values of these sizes, one to a batch, go into Badger and into a segment.
const (
	InlineValue = 2 << 10
	FramedValue = 64 << 10
)

// ValueOf is size bytes of text.
func ValueOf(text string, size int) []byte {
	return []byte(strings.Repeat(text, size/len(text)+1)[:size])
}

const ScrubTopic = "scrubbed"

func ScrubValue(offset, size int) []byte { return ValueOf(fmt.Sprintf("<value %d>", offset), size) }

// ScrubProduce writes batches of one ScrubValue each.
func ScrubProduce(t *testing.T, seeds []string, count, size int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range count {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: ScrubTopic, Value: ScrubValue(i, size)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func ScrubConsumer(t *testing.T, seeds []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	return NewClient(t, append(options, kgo.SeedBrokers(seeds...), kgo.ConsumeTopics(ScrubTopic))...)
}

// ScrubConsume expects what ScrubProduce wrote.
func ScrubConsume(t *testing.T, seeds []string, count, size int) {
	t.Helper()
	client := ScrubConsumer(t, seeds)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), StillMax)
	defer cancel()
	for next := 0; next < count; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			if !bytes.Equal(r.Value, ScrubValue(next, size)) {
				t.Fatalf("record %d is not what was produced", next)
			}
			next++
		}
	}
}
