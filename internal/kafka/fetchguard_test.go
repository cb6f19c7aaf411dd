package kafka_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/kafka/fetchguard"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func batchOf(t *testing.T, codec record.Codec, values ...string) []byte {
	t.Helper()
	var b record.Builder
	for _, v := range values {
		b.Add(nil, []byte(v))
	}
	out, err := record.Batch(b.Batch()).Recompress(nil, codec, 0, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// altered changes b and gives it the right CRC.
func altered(b []byte, change func(b []byte)) []byte {
	change(b)
	binary.BigEndian.PutUint32(b[17:], crc32.Checksum(b[21:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

func junk(b []byte) { copy(b[record.HeaderSize:], bytes.Repeat([]byte{0xff}, 12)) }

// reader is a guarded client of a broker whose one partition holds any bytes.
type reader struct {
	*kgo.Client
	mu      sync.Mutex
	skipped []string
}

// serve puts the batches one behind the other, and sends them all in each response.
func serve(t *testing.T, batches ...[]byte) *reader {
	t.Helper()
	var lasts []int64
	next := record.Offset(0)
	for _, b := range batches {
		record.SetBaseOffset(b, next)
		if b[16] == 2 {
			next = record.Batch(b).LastOffset()
		}
		lasts, next = append(lasts, int64(next)), next+1
	}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "t"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Close)
	cluster.ControlKey(int16(kmsg.Fetch), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.FetchResponse)
		for _, topic := range req.(*kmsg.FetchRequest).Topics {
			p := kmsg.NewFetchResponseTopicPartition()
			from, _ := slices.BinarySearch(lasts, topic.Partitions[0].FetchOffset)
			p.HighWatermark, p.RecordBatches = int64(next), slices.Concat(batches[from:]...)
			resp.Topics = append(resp.Topics, kmsg.FetchResponseTopic{Topic: topic.Topic, TopicID: topic.TopicID, Partitions: []kmsg.FetchResponseTopicPartition{p}})
		}
		return resp, nil, true
	})
	r := &reader{}
	options, err := fetchguard.New(func(s fetchguard.Skipped) {
		r.mu.Lock()
		defer r.mu.Unlock()
		r.skipped = append(r.skipped, fmt.Sprintf("%s %d-%d", s.Topic, s.First, s.Last))
	}).Options([]kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...)})
	if err != nil {
		t.Fatal(err)
	}
	if r.Client, err = kgo.NewClient(append(options, kgo.ConsumeTopics("t"))...); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return r
}

func (r *reader) poll(t *testing.T) []*kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	fetches := r.PollFetches(ctx)
	if err := fetches.Err(); err != nil {
		t.Fatal(err)
	}
	return fetches.Records()
}

func TestABrokenBatchIsSkippedAndReportedOnce(t *testing.T) {
	tier.Medium(t)
	wrongCRC := batchOf(t, record.None, "a", "b")
	wrongCRC[len(wrongCRC)-2]++
	bomb := batchOf(t, record.Zstd, string(make([]byte, 65<<20)), "b")
	legacy := kmsg.MessageV1{Magic: 1, Attributes: int8(record.Gzip), Value: []byte("no gzip"), MessageSize: 29}
	for name, c := range map[string]struct {
		batch []byte
		want  string
	}{
		"junk records":   {altered(batchOf(t, record.None, "a", "b"), junk), "t 1-2"},
		"invalid gzip":   {altered(batchOf(t, record.Gzip, "a", "b"), junk), "t 1-2"},
		"invalid snappy": {altered(batchOf(t, record.Snappy, "a", "b"), junk), "t 1-2"},
		"invalid lz4":    {altered(batchOf(t, record.LZ4, "a", "b"), junk), "t 1-2"},
		"invalid zstd":   {altered(batchOf(t, record.Zstd, "a", "b"), junk), "t 1-2"},
		"unknown codec":  {altered(batchOf(t, record.None, "a", "b"), func(b []byte) { b[22] = 7 }), "t 1-2"},
		"bomb":           {bomb, "t 1-2"},
		"wrong CRC":      {wrongCRC, "t 1-2"},
		"legacy message": {legacy.AppendTo(nil), "t 1-1"},
		"wrong count": {altered(batchOf(t, record.Gzip, "a"), func(b []byte) {
			binary.BigEndian.PutUint32(b[23:], 2e9-1)
			binary.BigEndian.PutUint32(b[57:], 2e9)
		}), "t 1-2000000000"},
	} {
		t.Run(name, func(t *testing.T) {
			r := serve(t, batchOf(t, record.LZ4, "before"), c.batch, batchOf(t, record.None, "after"))
			var values []string
			for len(values) < 2 {
				for _, x := range r.poll(t) {
					values = append(values, string(x.Value))
				}
			}
			r.mu.Lock()
			defer r.mu.Unlock()
			if !slices.Equal(values, []string{"before", "after"}) || !slices.Equal(r.skipped, []string{c.want}) {
				t.Errorf("read %.20q and skipped %q, want %q skipped", values, r.skipped, c.want)
			}
		})
	}
}

func TestAResponseThatExpandsFarArrivesInParts(t *testing.T) {
	tier.Medium(t)
	large := batchOf(t, record.Zstd, string(make([]byte, 25<<20)))
	r := serve(t, large, slices.Clone(large), slices.Clone(large), slices.Clone(large))
	for next := int64(0); next < 4; {
		records := r.poll(t)
		if len(records) > 2 {
			t.Errorf("%d records of 25 MiB were decompressed at once", len(records))
		}
		for _, x := range records {
			if x.Offset != next {
				t.Fatalf("got offset %d, want %d", x.Offset, next)
			}
			next++
		}
	}
}
