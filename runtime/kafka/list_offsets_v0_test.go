package kafka

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/controller"
)

func TestListOffsetsV0ListsOffsetsNewestFirst(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 2, "message.timestamp.before.max.ms", "9223372036854775807", "retention.ms", "-1")
	ask[*kmsg.ProduceResponse](w, 9, produceRequest("orders", id, 0, timed(1000, 2000, 3000)))
	const filled, empty, missing = 0, 1, 2
	for _, c := range []struct {
		partition int32
		at        int64
		most      int32
		want      []int64
	}{
		{filled, offsetLatest, 1, []int64{3}},
		{filled, offsetLatest, 1 << 30, []int64{3, 0}},
		{filled, offsetLatest, 0, nil},
		{filled, offsetLatest, -1, nil},
		{filled, offsetEarliest, 5, []int64{0}},
		{filled, offsetMaxTime, 5, nil},
		{filled, 999, 5, nil},
		{filled, 1000, 5, []int64{0}},
		{filled, 1500, 5, []int64{1, 0}},
		{filled, 3001, 5, []int64{3, 0}},
		{empty, offsetLatest, 5, []int64{0}},
		{empty, offsetEarliest, 1, []int64{0}},
	} {
		got := listOffsets(w, 0, "orders", c.partition, c.at, func(req *kmsg.ListOffsetsRequest) { req.Topics[0].Partitions[0].MaxNumOffsets = c.most })
		if got.ErrorCode != 0 || !slices.Equal(got.OldStyleOffsets, c.want) {
			t.Errorf("%+v: got %v and the error %d", c, got.OldStyleOffsets, got.ErrorCode)
		}
	}
	wantCode(t, "a missing partition", listOffsets(w, 0, "orders", missing, offsetLatest).ErrorCode, kerr.UnknownTopicOrPartition)
}

func TestAnOldReaderOfCommitsGetsThemInVersion3(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	committedVersion := func() byte {
		w.commit(w.client(), "g", 1)
		id, err := w.o.Broker.Coordination.GroupPartition("g")
		if err != nil {
			t.Fatal(err)
		}
		last := listOffsets(w, 1, groupTopic, id.Index, offsetLatest).Offset - 1
		fetched := ask[*kmsg.FetchResponse](w, 12, fetchRequest(groupTopic, [16]byte{}, id.Index, last))
		records := texts(t, fetched.Topics[0].Partitions[0].RecordBatches)
		_, value, _ := strings.Cut(records[len(records)-1], " ")
		return value[1]
	}
	if got := committedVersion(); got != 3 {
		t.Fatalf("a new cluster writes version %d", got)
	}

	asUpgraded := []controller.FeatureLevel{{Name: "streams.version", Down: true}}
	if results, err := w.o.Broker.Catalog.Controller().UpdateFeatures(t.Context(), asUpgraded, false); err != nil || results[0].Err != nil {
		t.Fatal(results, err)
	}
	if got := committedVersion(); got != 3 {
		t.Fatalf("a cluster without streams groups writes version %d", got)
	}
}
