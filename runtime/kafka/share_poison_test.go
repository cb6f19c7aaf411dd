package kafka

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

const (
	shareAccept  = 1
	shareRelease = 2
	shareReject  = 3
)

// sharer is the member m of the group g, with a session on the first partitions of orders.
type sharer struct {
	*asker
	t          *testing.T
	topic      [16]byte
	partitions int32
	epoch      int32
	acks       map[int32][]kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch // go with the next fetch
}

func (w *whole) sharer(t *testing.T, topic [16]byte, partitions int32) *sharer {
	w.shareFromStart("g")
	w.shareMember("g", "m", 0)
	return &sharer{t: t, asker: w.client(), topic: topic, partitions: partitions, acks: map[int32][]kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{}}
}

func (s *sharer) ack(partition int32, first, last int64, kind int8) {
	s.acks[partition] = append(s.acks[partition], kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{kind}})
}

// fetch returns what was acquired, as "PARTITION:FIRST-LASTxDELIVERIES ".
func (s *sharer) fetch() (got string) {
	s.t.Helper()
	req := newShareFetch("m", s.epoch, 10)
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.topic}}
	for p := range s.partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p, AcknowledgementBatches: s.acks[p]})
	}
	resp := on[*kmsg.ShareFetchResponse](s.asker, 1, req)
	wantCode(s.t, "share fetch", resp.ErrorCode, nil)
	s.epoch++
	clear(s.acks)
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			wantCode(s.t, "acknowledgement", p.AcknowledgeErrorCode, nil)
			for _, r := range p.AcquiredRecords {
				got += fmt.Sprintf("%d:%d-%dx%d ", p.Partition, r.FirstOffset, r.LastOffset, r.DeliveryCount)
			}
		}
	}
	return got
}

// expect fetches until there are records.
func (s *sharer) expect(want string) {
	s.t.Helper()
	var got string
	for got == "" {
		got = s.fetch()
	}
	if got != want {
		s.t.Fatalf("acquired %q, want %q", got, want)
	}
}

// until fetches, and gets nothing, until the group's counts are as wanted.
func (s *sharer) until(w *whole, want share.ArchiveStats) {
	s.t.Helper()
	want.Group, want.Topic = "g", "orders"
	for range 3000 {
		if got := s.fetch(); got != "" {
			s.t.Fatalf("acquired %q, want nothing", got)
		}
		if stats := w.o.Broker.Coordination.Share().ArchiveStats(); len(stats) == 1 && stats[0] == want {
			return
		}
	}
	s.t.Fatalf("the counts are %+v, want %+v", w.o.Broker.Coordination.Share().ArchiveStats(), want)
}

// shareOffsets are those of the group g, as "START+LAG ".
func (w *whole) shareOffsets() (got string) {
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	req.Groups = []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: "g"}}
	for _, t := range ask[*kmsg.DescribeShareGroupOffsetsResponse](w, 1, req).Groups[0].Topics {
		for _, p := range t.Partitions {
			got += fmt.Sprintf("%d+%d ", p.StartOffset, p.Lag)
		}
	}
	return got
}

func (w *whole) deadLetters(topic string, count int) (letters []string) {
	client := w.kgo(kgo.ConsumeTopics(topic))
	for len(letters) < count {
		for _, r := range client.PollFetches(w.t.Context()).Records() {
			letter := fmt.Sprintf("%.10s", r.Value)
			for _, h := range r.Headers {
				letter += fmt.Sprintf(" %s=%s", strings.TrimPrefix(h.Key, "__dlq.errors."), h.Value)
			}
			letters = append(letters, letter)
		}
	}
	return letters
}

func TestAMemberHoldsNothingElseDuringALastAttempt(t *testing.T) {
	t.Parallel()
	w := startWhole(t)
	id := w.topic("orders", 2)
	w.configureGroup("g", "share.delivery.count.limit", "2")
	mustProduce(w, "orders", id, 0, "a", "b")
	s := w.sharer(t, id, 2)
	s.expect("0:0-1x1 ")
	mustProduce(w, "orders", id, 1, "c")
	s.expect("1:0-0x1 ")
	mustProduce(w, "orders", id, 1, "d")

	s.ack(0, 0, 1, shareRelease)
	if got := s.fetch(); got != "" {
		t.Fatalf("acquired %q while it holds a record of the other partition", got)
	}
	s.ack(1, 0, 0, shareAccept)
	s.expect("0:0-0x2 ")
	if got := s.fetch(); got != "" {
		t.Fatalf("acquired %q during a last attempt", got)
	}
	s.ack(0, 0, 0, shareRelease)
	s.expect("0:1-1x2 ")
	s.ack(0, 1, 1, shareAccept)
	s.expect("1:1-1x1 ")
	s.until(w, share.ArchiveStats{DeliveryLimit: 1})
}

func TestARecordIsArchivedOnlyAfterItsDeadLetterIsWritten(t *testing.T) {
	t.Parallel()
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.configureGroup("g", "share.delivery.count.limit", "2")
	w.configureGroup("g", "errors.deadletterqueue.topic.name", "dlq.orders")
	w.configureGroup("g", "errors.deadletterqueue.copy.record.enable", "true")
	mustProduce(w, "orders", id, 0, "fine", "rejected", strings.Repeat("large", 200), "poison")
	s := w.sharer(t, id, 1)
	s.expect("0:0-3x1 ")
	s.ack(0, 0, 0, shareAccept)
	s.ack(0, 1, 2, shareReject)
	s.ack(0, 3, 3, shareRelease)
	s.expect("0:3-3x2 ")
	s.ack(0, 3, 3, shareRelease)
	s.until(w, share.ArchiveStats{Pending: 3})

	w.o.Broker.Coordination.Share().Forget("g") // the partition is loaded again, as by a new leader
	s.until(w, share.ArchiveStats{Pending: 3})
	if got := w.shareOffsets(); got != "1+3 " {
		t.Errorf("start and lag without the topic: %s, want 1+3", got)
	}

	w.topic("dlq.orders", 1, "errors.deadletterqueue.group.enable", "true", "max.message.bytes", "600")
	s.until(w, share.ArchiveStats{Rejected: 2, DeliveryLimit: 1, DeadLetters: 3})
	want := `rejected topic=orders partition=0 offset=1 group=g delivery.count=1 message=Offset rejected by client.
 topic=orders partition=0 offset=2 group=g delivery.count=1 message=Offset rejected by client.
poison topic=orders partition=0 offset=3 group=g delivery.count=2 message=Offset delivery count exceeded the threshold.`
	if got := strings.Join(w.deadLetters("dlq.orders", 3), "\n"); got != want {
		t.Errorf("dead letters:\n%s\nwant:\n%s", got, want)
	}
	for w.shareOffsets() != "4+0 " {
		s.fetch()
	}
}

func TestDeadLettersGoOnlyToATopicThatIsMeantForThem(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.topic("payments", 1, "errors.deadletterqueue.group.enable", "true")
	w.topic("dlq.closed", 1)
	s := w.sharer(t, id, 1)
	for i, topic := range []string{"payments", "dlq.closed", "dlq.missing"} {
		offset := int64(i)
		w.configureGroup("g", "errors.deadletterqueue.topic.name", topic)
		mustProduce(w, "orders", id, 0, "a")
		s.expect(fmt.Sprintf("0:%d-%[1]dx1 ", offset))
		s.ack(0, offset, offset, shareReject)
		s.until(w, share.ArchiveStats{Rejected: offset, Pending: 1})
		w.configureGroup("g", "errors.deadletterqueue.topic.name", "")
		s.until(w, share.ArchiveStats{Rejected: offset + 1}) // and no dead letter
	}

	ask[*kmsg.IncrementalAlterConfigsResponse](w, 1, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.auto.create.topics.enable", Value: new("true")}},
	}}})
	w.configureGroup("g", "errors.deadletterqueue.topic.name", "dlq.missing")
	mustProduce(w, "orders", id, 0, "not copied")
	s.expect("0:3-3x1 ")
	s.ack(0, 3, 3, shareReject)
	s.until(w, share.ArchiveStats{Rejected: 4, DeadLetters: 1})
	if got := w.deadLetters("dlq.missing", 1)[0]; !strings.HasPrefix(got, " topic=orders partition=0 offset=3 ") {
		t.Errorf("the dead letter is %q, want only the headers of offset 3", got)
	}
}

func TestAShareGroupsLagCoversAnAddedPartition(t *testing.T) {
	t.Parallel()
	w := startWhole(t)
	id := w.topic("orders", 2)
	mustProduce(w, "orders", id, 0, "a")
	s := w.sharer(t, id, 1)
	s.expect("0:0-0x1 ")
	s.ack(0, 0, 0, shareAccept)
	s.fetch()
	w.shareMember("g", "m", -1)
	grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "orders", Count: 3}}}
	wantCode(t, "add a partition", ask[*kmsg.CreatePartitionsResponse](w, 3, grow).Topics[0].ErrorCode, nil)
	mustProduce(w, "orders", id, 2, "b", "c")
	if got := w.shareOffsets(); got != "1+0 -1+-1 0+2 " {
		t.Errorf("starts and lags: %s, want 1+0, unknown and 0+2", got)
	}
	if lags := w.o.Broker.LagReader.Lags(t.Context()); len(lags) != 2 || lags[1].ID.Index != 2 || lags[1].Records != 2 {
		t.Errorf("the lags for the metrics are %+v, want 2 records in partition 2", lags)
	}
}
