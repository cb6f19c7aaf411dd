package kafka

import (
	"bytes"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestAShareGroupSkipsABrokenBatchAlsoInASpilledResponse(t *testing.T) {
	tier.Slow(t)
	w := startWhole(t, func(o *Options) { o.SkipValidation, o.Limits.Memory = true, 1<<20 })
	id := w.topic("orders", 1)
	w.shareFromStart("g")
	mustProduce(w, "orders", id, 0, strings.Repeat("a", 20_000))
	if code := produceCode(w, "orders", id, junkBatch(record.Gzip)); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	mustProduce(w, "orders", id, 0, strings.Repeat("b", 20_000))
	first, rest, _ := record.Split(storedBatches(w, "orders", id))
	_, last, _ := record.Split(rest)

	w.shareMember("g", "m", 0)
	c, req := piped(t, w.Server), newShareFetch("m", 0, 30_000)
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	c.write(1, req)
	if !within(func() bool { return w.memory.spills.Load() > 0 }) || !allReleased(w.Server) {
		t.Fatalf("a stalled share consumer keeps its memory: %+v", w.memory.Stats())
	}
	got := read[*kmsg.ShareFetchResponse](c, 1, req).Topics[0].Partitions[0]
	if runs := got.AcquiredRecords; len(runs) != 2 || runs[0].LastOffset != 0 || runs[1].FirstOffset != 2 {
		t.Errorf("acquired %+v, want offsets 0 and 2", runs)
	}
	if !bytes.Equal(got.Records, append(bytes.Clone(first), last...)) {
		t.Errorf("got %d bytes, want the two good batches", len(got.Records))
	}
}

func TestAShareSessionCannotGrowWithoutEnd(t *testing.T) {
	w := startWhole(t)
	req := newShareFetch("m", 0, 0)
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: [16]byte{1}}}
	for p := range int32(20_000) {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
	}
	if code := ask[*kmsg.ShareFetchResponse](w, 1, req).ErrorCode; code != kerr.ShareSessionLimitReached.Code {
		t.Errorf("got %v", kerr.ErrorForCode(code))
	}
}
