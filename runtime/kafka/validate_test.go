package kafka

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

func compressed(t *testing.T, codec record.Codec, batch []byte) []byte {
	t.Helper()
	out, err := record.Batch(batch).Recompress(nil, codec, 0, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// withCount makes the header of b claim n records.
func withCount(b []byte, n uint32) []byte {
	binary.BigEndian.PutUint32(b[23:], n-1)
	binary.BigEndian.PutUint32(b[57:], n)
	return sealed(b)
}

// junkBatch has a sound header and CRC around bytes that are neither records nor compressed.
func junkBatch(codec record.Codec) []byte {
	b := batchOf("some value")
	b[22] = byte(codec)
	copy(b[record.HeaderSize:], "this is no record, and no gzip")
	return sealed(b)
}

func produceCode(w *whole, topic string, id [16]byte, batch []byte) int16 {
	return ask[*kmsg.ProduceResponse](w, 9, produceRequest(topic, id, 0, batch)).Topics[0].Partitions[0].ErrorCode
}

func storedBatches(w *whole, topic string, id [16]byte) []byte {
	req := fetchRequest(topic, id, 0, 0)
	req.MaxWaitMillis = 0
	return ask[*kmsg.FetchResponse](w, 12, req).Topics[0].Partitions[0].RecordBatches
}

func TestABatchWithBrokenRecordsIsRefused(t *testing.T) {
	tier.Slow(t)
	w := startWhole(t)
	id := w.topic("orders", 1, "message.timestamp.after.max.ms", "3600000")
	future := record.Builder{At: time.Now().Add(48 * time.Hour).UnixMilli()}
	future.Add(nil, nil)
	hidden := future.Batch()
	binary.BigEndian.PutUint64(hidden[35:], 1)
	for codec := record.None; codec <= record.Zstd; codec++ {
		for name, c := range map[string]struct {
			batch []byte
			want  *kerr.Error
		}{
			"junk":                       {junkBatch(codec), kerr.InvalidRecord},
			"junk inside":                {compressed(t, codec, junkBatch(record.None)), kerr.InvalidRecord},
			"two billion records":        {withCount(compressed(t, codec, batchOf("a")), 2e9), kerr.InvalidRecord},
			"more records than counted":  {withCount(compressed(t, codec, batchOf("a", "b")), 1), kerr.InvalidRecord},
			"a time that the header hid": {compressed(t, codec, hidden), kerr.InvalidTimestamp},
		} {
			if got := produceCode(w, "orders", id, c.batch); got != c.want.Code {
				t.Errorf("%s, %s: %v, want %v", name, codec, kerr.ErrorForCode(got), c.want)
			}
		}
	}
	bomb := compressed(t, record.Zstd, batchOf(string(make([]byte, 65<<20))))
	if got := produceCode(w, "orders", id, bomb); got != kerr.MessageTooLarge.Code {
		t.Errorf("a bomb: %v", kerr.ErrorForCode(got))
	}
	if stored := storedBatches(w, "orders", id); len(stored) > 0 {
		t.Errorf("%d refused bytes are in the log", len(stored))
	}
}

func TestTheMaxTimestampOfABatchIsCorrected(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	now := record.Builder{At: time.Now().UnixMilli()}
	now.Add(nil, nil)
	b := now.Batch()
	binary.BigEndian.PutUint64(b[35:], ^uint64(0)) // as old versions of sarama send it
	if code := produceCode(w, "orders", id, sealed(b)); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	if got := record.Batch(storedBatches(w, "orders", id)); got.Validate() != nil || got.MaxTimestamp() != now.At {
		t.Errorf("stored with %d, want %d: %v", got.MaxTimestamp(), now.At, got.Validate())
	}
}

func TestCompressionTypeDecidesWhatIsStored(t *testing.T) {
	w := startWhole(t)
	values := []string{strings.Repeat("again ", 1000), "b"}
	sent := compressed(t, record.Gzip, batchOf(values...))
	for setting, want := range map[string]record.Codec{
		"producer": record.Gzip, "gzip": record.Gzip, "uncompressed": record.None, "snappy": record.Snappy, "lz4": record.LZ4, "zstd": record.Zstd,
	} {
		id := w.topic(setting, 1, "compression.type", setting)
		if code := produceCode(w, setting, id, sent); code != 0 {
			t.Fatalf("%s: %v", setting, kerr.ErrorForCode(code))
		}
		got := record.Batch(storedBatches(w, setting, id))
		if got.Codec() != want || want == record.Gzip && !bytes.Equal(got[17:], sent[17:]) {
			t.Errorf("%s: stored as %s in %d bytes", setting, got.Codec(), len(got))
		}
		if !bytes.Equal(compressed(t, record.None, got)[17:], batchOf(values...)[17:]) {
			t.Errorf("%s: the records have changed", setting)
		}
	}
	id := w.topic("small", 1, "compression.type", "uncompressed", "max.message.bytes", "2000")
	if code := produceCode(w, "small", id, sent); code != kerr.MessageTooLarge.Code {
		t.Errorf("too large once it is decompressed: %v", kerr.ErrorForCode(code))
	}
}

// The budget holds less than one request's batches, so they must be passed on in turns.
func TestRecompressedBatchesStayInTheirTransaction(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.Limits.Memory = 1 << 20 })
	w.topic("orders", 8, "compression.type", "zstd")
	cl := newKafkaClient(t, kgo.SeedBrokers(w.addr), kgo.TransactionalID("t"), kgo.ProducerBatchCompression(kgo.Lz4Compression()),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.MetadataMinAge(10*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }))
	defer cl.Close()
	for _, end := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		value := map[kgo.TransactionEndTry]string{kgo.TryAbort: "a", kgo.TryCommit: "c"}[end]
		var records []*kgo.Record
		for p := range int32(8) {
			records = append(records, &kgo.Record{Topic: "orders", Partition: p, Value: bytes.Repeat([]byte(value), 100_000)})
		}
		if err := cl.BeginTransaction(); err != nil {
			t.Fatal(err)
		}
		if err := cl.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if err := cl.EndTransaction(t.Context(), end); err != nil {
			t.Fatal(err)
		}
	}
	var got []*kgo.Record
	for len(got) < 8 {
		got = append(got, cl.PollFetches(t.Context()).Records()...)
	}
	if slices.ContainsFunc(got, func(r *kgo.Record) bool {
		return r.Value[0] != 'c' || r.Attrs.CompressionType() != uint8(record.Zstd) || !r.Attrs.IsTransactional()
	}) {
		t.Error("want only the committed records, transactional and in zstd")
	}
}

func TestATimeLookupAnswersDespiteABrokenBatch(t *testing.T) {
	w := startWhole(t, func(o *Options) { o.SkipValidation = true })
	id := w.topic("orders", 1)
	mustProduce(w, "orders", id, 0, "before")
	broken := junkBatch(record.Gzip)
	at := time.Now().UnixMilli()
	binary.BigEndian.PutUint64(broken[35:], uint64(at))
	if code := produceCode(w, "orders", id, sealed(broken)); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp = at
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	if got := ask[*kmsg.ListOffsetsResponse](w, 7, req).Topics[0].Partitions[0]; got.ErrorCode != 0 || got.Offset != 1 {
		t.Errorf("offset %d, %v; want 1", got.Offset, kerr.ErrorForCode(got.ErrorCode))
	}
}
