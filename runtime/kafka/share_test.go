package kafka

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareFromStart makes a share group begin with the oldest records.
func (w *whole) shareFromStart(group string) {
	w.t.Helper()
	w.configureGroup(group, "share.auto.offset.reset", "earliest")
}

func (w *whole) configureGroup(group, name, value string) {
	w.t.Helper()
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	res := kmsg.NewIncrementalAlterConfigsRequestResource()
	res.ResourceType, res.ResourceName = kmsg.ConfigResourceTypeGroupConfig, group
	c := kmsg.NewIncrementalAlterConfigsRequestResourceConfig()
	c.Name, c.Value = name, &value
	res.Configs = append(res.Configs, c)
	req.Resources = append(req.Resources, res)
	if got := ask[*kmsg.IncrementalAlterConfigsResponse](w, 1, req); got.Resources[0].ErrorCode != 0 {
		w.t.Fatalf("configure %s: %+v", group, got.Resources[0])
	}
}

// A record that was accepted is not handed out again; one that was released is,
// to whoever asks next, and it counts how often.
func TestAShareGroupHandsOutAgainWhatWasReleased(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	w.shareFromStart("g")
	w.fill("orders", 10)
	member := func() *kgo.Client {
		return w.kgo(kgo.ShareGroup("g"), kgo.ConsumeTopics("orders"), kgo.FetchMaxWait(100*time.Millisecond))
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	first := member()
	for n := 0; n < 10; {
		fetches := first.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("%d records of 10: %v", n, ctx.Err())
		}
		for r := range fetches.RecordsAll() {
			n++
			if r.Offset%2 == 0 {
				r.Ack(kgo.AckAccept)
			} else {
				r.Ack(kgo.AckRelease)
			}
		}
		if n == 10 {
			break
		}
	}
	first.Close()
	second := member()
	got := map[int64]int32{}
	for len(got) < 5 {
		fetches := second.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("the second member got %v: %v", got, ctx.Err())
		}
		for r := range fetches.RecordsAll() {
			got[r.Offset] = r.DeliveryCount()
			r.Ack(kgo.AckAccept)
		}
	}
	for offset, count := range got {
		// The first member may get what it has just released once more.
		if offset%2 == 0 || count < 2 {
			t.Errorf("record %d came again, delivery %d", offset, count)
		}
	}
	if err := second.FlushAcks(ctx); err != nil {
		t.Fatal(err)
	}
	req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
	q := kmsg.NewDescribeShareGroupOffsetsRequestGroup()
	q.GroupID = "g"
	req.Groups = append(req.Groups, q)
	p := ask[*kmsg.DescribeShareGroupOffsetsResponse](w, 1, req).Groups[0].Topics[0].Partitions[0]
	if p.StartOffset != 10 || p.Lag != 0 {
		t.Errorf("all is accepted: start %d, lag %d, want 10 and 0", p.StartOffset, p.Lag)
	}
}

// shareMember joins a share group (epoch 0) or leaves it (-1).
func (w *whole) shareMember(group, member string, epoch int32) {
	w.t.Helper()
	patient(w, 1, func(r *kmsg.ShareGroupHeartbeatResponse) int16 { return r.ErrorCode }, func() kmsg.Request {
		req := kmsg.NewPtrShareGroupHeartbeatRequest()
		req.GroupID, req.MemberID, req.MemberEpoch = group, member, epoch
		if epoch == 0 {
			req.SubscribedTopicNames = []string{"orders"}
		}
		return req
	})
}

// newShareFetch is a fetch of a member of the group g that waits for at most wait ms.
func newShareFetch(member string, epoch, wait int32) *kmsg.ShareFetchRequest {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = kmsg.StringPtr("g"), &member, epoch
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.MaxRecords, req.BatchSize = wait, 1, 1<<20, 500, 500
	return req
}

// shareFetch asks for records of orders-0, and accepts those up to an offset.
func shareFetch(c *asker, topic [16]byte, member string, epoch int32, accepted ...int64) kmsg.ShareFetchResponseTopicPartition {
	c.t.Helper()
	return shareFetchUpTo(c, 1<<20, topic, member, epoch, accepted...)
}

// shareFetchUpTo does so with a maximum of bytes.
func shareFetchUpTo(c *asker, maxBytes int32, topic [16]byte, member string, epoch int32, accepted ...int64) kmsg.ShareFetchResponseTopicPartition {
	c.t.Helper()
	req := newShareFetch(member, epoch, 10)
	req.MaxBytes = maxBytes
	p := kmsg.NewShareFetchRequestTopicPartition()
	for _, offset := range accepted {
		a := kmsg.NewShareFetchRequestTopicPartitionAcknowledgementBatch()
		a.LastOffset, a.AcknowledgeTypes = offset, []int8{1}
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, a)
	}
	t := kmsg.NewShareFetchRequestTopic()
	t.TopicID, t.Partitions = topic, append(t.Partitions, p)
	req.Topics = append(req.Topics, t)
	resp := on[*kmsg.ShareFetchResponse](c, 1, req)
	if resp.ErrorCode != 0 {
		c.t.Fatalf("share fetch at epoch %d: %v", epoch, kerr.ErrorForCode(resp.ErrorCode))
	}
	if len(resp.Topics) == 0 {
		return kmsg.NewShareFetchResponseTopicPartition()
	}
	return resp.Topics[0].Partitions[0]
}

// untilShared fetches until there are records, and returns the next epoch.
func untilShared(c *asker, topic [16]byte, member string) (p kmsg.ShareFetchResponseTopicPartition, epoch int32) {
	c.t.Helper()
	for len(p.AcquiredRecords) == 0 {
		p = shareFetch(c, topic, member, epoch)
		epoch++
	}
	return p, epoch
}

// startShareGroup starts a broker with records in "orders", and member "m" in share group "g".
func startShareGroup(t *testing.T, records int) (w *whole, topic [16]byte) {
	t.Helper()
	w = startWhole(t)
	topic = w.topic("orders", 1)
	w.shareFromStart("g")
	w.fill("orders", records)
	w.shareMember("g", "m", 0)
	return w, topic
}

// A member that leaves while its fetch waits takes nothing with it: librdkafka
// closes its session behind such a fetch.
func TestAFetchOfAShareSessionThatEndsTakesNoRecords(t *testing.T) {
	w, id := startShareGroup(t, 1)
	c := w.client()
	got, epoch := untilShared(c, id, "m")
	shareFetch(c, id, "m", epoch, got.AcquiredRecords[0].LastOffset)
	waiting := newShareFetch("m", epoch+1, 1<<30)
	c.write(1, waiting)
	leave := kmsg.NewPtrShareAcknowledgeRequest()
	leave.GroupID, leave.MemberID, leave.ShareSessionEpoch = waiting.GroupID, waiting.MemberID, -1
	leave.SetVersion(1)
	c.ask(c.n+1, leave)
	if resp := read[*kmsg.ShareFetchResponse](c, 1, waiting); resp.ErrorCode != 0 || len(resp.Topics) > 0 {
		t.Errorf("the fetch was answered with %+v, want nothing", resp)
	}
	c.n++
	wantCode(t, "leave", read[*kmsg.ShareAcknowledgeResponse](c, 1, leave).ErrorCode, nil)
	w.shareMember("g", "n", 0)
	w.fill("orders", 1)
	if got, _ := untilShared(w.client(), id, "n"); got.AcquiredRecords[0].DeliveryCount != 1 {
		t.Errorf("the other member got %+v, want a first delivery", got.AcquiredRecords)
	}
}

// So members acknowledge records of partitions that others look at by now.
func TestAShareFetchThatWantsNothingIsAnsweredAtOnce(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	c := w.client()
	topic := kmsg.ShareFetchRequestTopic{TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}
	forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: id, Partitions: []int32{0}}
	for epoch, change := range []func(*kmsg.ShareFetchRequest){
		func(*kmsg.ShareFetchRequest) {},
		func(r *kmsg.ShareFetchRequest) { r.Topics, r.MaxRecords = append(r.Topics, topic), 0 },
		func(r *kmsg.ShareFetchRequest) { r.ForgottenTopicsData = append(r.ForgottenTopicsData, forgotten) },
	} {
		req := newShareFetch("m", int32(epoch), 1<<30)
		change(req)
		if resp := on[*kmsg.ShareFetchResponse](c, 1, req); resp.ErrorCode != 0 || len(resp.Topics) > 0 {
			t.Errorf("fetch %d: got %+v", epoch, resp)
		}
	}
}

// Nobody waits for the locks of a member that has died.
func TestWhatAMemberHadIsHandedOutAgainWhenItsConnectionEnds(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.shareFromStart("g")
	w.configureGroup("g", "share.record.lock.duration.ms", "3600000")
	w.fill("orders", 3)
	w.shareMember("g", "m", 0)
	w.shareMember("g", "n", 0)
	c := w.client()
	untilShared(c, id, "m") // and nothing more: it is at work
	c.Close()
	if got, _ := untilShared(w.client(), id, "n"); got.AcquiredRecords[0].FirstOffset != 0 || got.AcquiredRecords[0].DeliveryCount != 2 {
		t.Errorf("the other member got %+v, want the records from 0 on, delivered twice", got.AcquiredRecords)
	}
}

func TestAcknowledgementsThatMeanNothingAreRefusedAsSuch(t *testing.T) {
	w, id := startShareGroup(t, 3)
	c := w.client()
	_, epoch := untilShared(c, id, "m")
	type batch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
	for _, try := range []struct {
		name    string
		batches []batch
		want    *kerr.Error
	}{
		{"backwards", []batch{{FirstOffset: 2, LastOffset: 1, AcknowledgeTypes: []int8{1}}}, kerr.InvalidRequest},
		{"without a type", []batch{{LastOffset: 2}}, kerr.InvalidRequest},
		{"two types for three records", []batch{{LastOffset: 2, AcknowledgeTypes: []int8{1, 1}}}, kerr.InvalidRequest},
		{"an unknown type", []batch{{LastOffset: 2, AcknowledgeTypes: []int8{9}}}, kerr.InvalidRequest},
		{"twice", []batch{{LastOffset: 2, AcknowledgeTypes: []int8{1}}, {FirstOffset: 1, LastOffset: 2, AcknowledgeTypes: []int8{1}}}, kerr.InvalidRequest},
		{"records that it does not have", []batch{{LastOffset: 3, AcknowledgeTypes: []int8{1}}}, kerr.InvalidRecordState},
		{"all that it has", []batch{{LastOffset: 2, AcknowledgeTypes: []int8{1, 0, 3}}}, nil},
	} {
		req := kmsg.NewPtrShareAcknowledgeRequest()
		req.GroupID, req.MemberID, req.ShareSessionEpoch = kmsg.StringPtr("g"), kmsg.StringPtr("m"), epoch
		req.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: try.batches}}}}
		wantCode(t, try.name, on[*kmsg.ShareAcknowledgeResponse](c, 1, req).Topics[0].Partitions[0].ErrorCode, try.want)
		epoch++
	}
}

// A member must be able to tell a topic that is gone from records that it has lost.
func TestRecordsOfADeletedTopicAreAcknowledgedAsUnknown(t *testing.T) {
	w, id := startShareGroup(t, 1)
	c := w.client()
	got, epoch := untilShared(c, id, "m")
	remove := kmsg.NewPtrDeleteTopicsRequest()
	remove.TopicNames = []string{"orders"}
	wantCode(t, "delete", ask[*kmsg.DeleteTopicsResponse](w, 5, remove).Topics[0].ErrorCode, nil)
	p := shareFetch(c, id, "m", epoch, got.AcquiredRecords[0].LastOffset)
	wantCode(t, "acknowledge", p.AcknowledgeErrorCode, kerr.UnknownTopicID)
}

// Only the first batch comes whole even if it is larger than all that is asked for.
func TestAShareFetchKeepsToItsMaximumOfBytes(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.shareFromStart("g")
	size := 0
	for range 5 {
		b := batchOf(strings.Repeat("x", 1000))
		size = len(b)
		if resp := ask[*kmsg.ProduceResponse](w, 9, produceRequest("orders", id, 0, b)); resp.Topics[0].Partitions[0].ErrorCode != 0 {
			t.Fatalf("produce: %+v", resp.Topics[0].Partitions[0])
		}
	}
	w.shareMember("g", "m", 0)
	c := w.client()
	epoch := int32(0)
	for _, want := range []struct {
		max     int
		batches int
	}{{100, 1}, {2*size - 1, 1}, {2 * size, 2}} {
		var got kmsg.ShareFetchResponseTopicPartition
		for len(got.AcquiredRecords) == 0 { // the group may not know its partitions yet
			got = shareFetchUpTo(c, int32(want.max), id, "m", epoch)
			epoch++
		}
		if len(got.Records) != want.batches*size {
			t.Errorf("at most %d bytes: got %d, want %d batches of %d", want.max, len(got.Records), want.batches, size)
		}
	}
}

// The Java client cannot read null records.
func TestAShareFetchThatOnlyAcknowledgesHasRecordsWithNothingInThem(t *testing.T) {
	w, id := startShareGroup(t, 3)
	c := w.client()
	got, epoch := untilShared(c, id, "m")
	last := got.AcquiredRecords[len(got.AcquiredRecords)-1].LastOffset
	if p := shareFetch(c, id, "m", epoch, last); p.Records == nil || len(p.Records) > 0 || p.AcknowledgeErrorCode != 0 {
		t.Errorf("the records are %#v, the acknowledgement's code %d, want no records, none null, and 0", p.Records, p.AcknowledgeErrorCode)
	}
}

func TestAShareGroupThatWasDeletedBeginsAnew(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.fill("orders", 3)
	w.shareMember("g", "m", 0)
	begun := func() int64 {
		req := kmsg.NewPtrDescribeShareGroupOffsetsRequest()
		q := kmsg.NewDescribeShareGroupOffsetsRequestGroup()
		q.GroupID = "g"
		req.Groups = append(req.Groups, q)
		for _, topic := range ask[*kmsg.DescribeShareGroupOffsetsResponse](w, 1, req).Groups[0].Topics {
			return topic.Partitions[0].StartOffset
		}
		return -1
	}
	c := w.client()
	for epoch := int32(0); begun() != 3; epoch++ { // at the end: the default
		shareFetch(c, id, "m", epoch)
	}
	w.shareMember("g", "m", -1)
	w.shareFromStart("g")
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"g"}
	wantCode(t, "delete the group", ask[*kmsg.DeleteGroupsResponse](w, 2, del).Groups[0].ErrorCode, nil)
	w.shareMember("g", "n", 0)
	if got, _ := untilShared(w.client(), id, "n"); got.AcquiredRecords[0].FirstOffset != 0 {
		t.Errorf("the first record is %+v, want that at 0", got.AcquiredRecords[0])
	}
}
