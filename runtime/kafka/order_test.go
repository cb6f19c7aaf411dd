package kafka

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// both sends two requests at once and returns the answer to the second. The
// first is not answered yet when the second is there: admin clients work so.
func both[R kmsg.Response](w *whole, firstVersion int16, first kmsg.Request, version int16, second kmsg.Request) R {
	w.t.Helper()
	next := w.client().pipeline(inVersion(firstVersion, first), inVersion(version, second))
	next()
	return next().(R)
}

func TestARequestFindsWhatTheOneBeforeItOnItsConnectionChanged(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.fill("orders", 3)
	w.commit(w.client(), "g", 1) // the coordinator is there

	end := func(at int64) *kmsg.ListOffsetsRequest {
		req := kmsg.NewPtrListOffsetsRequest()
		q := kmsg.NewListOffsetsRequestTopic()
		q.Topic = "orders"
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp, p.CurrentLeaderEpoch = at, -1
		q.Partitions = append(q.Partitions, p)
		req.Topics = append(req.Topics, q)
		return req
	}
	produce := produceRequest("orders", id, 0, batchOf("more"))
	if got := both[*kmsg.ListOffsetsResponse](w, 9, produce, 5, end(-1)).Topics[0].Partitions[0].Offset; got != 4 {
		t.Errorf("behind a produce of the fourth record the log ends at %d", got)
	}

	cut := kmsg.NewPtrDeleteRecordsRequest()
	cut.TimeoutMillis = 10_000
	cut.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "orders", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}}}}
	if got := both[*kmsg.ListOffsetsResponse](w, 2, cut, 5, end(-2)).Topics[0].Partitions[0].Offset; got != 2 {
		t.Errorf("behind a deletion of the records below 2 the log begins at %d", got)
	}

	commit := kmsg.NewPtrOffsetCommitRequest()
	commit.Group = "g"
	commit.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 3}}}}
	committed := kmsg.NewPtrOffsetFetchRequest()
	committed.Group = "g"
	committed.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}
	if got := both[*kmsg.OffsetFetchResponse](w, 7, commit, 5, committed).Topics[0].Partitions[0].Offset; got != 3 {
		t.Errorf("behind a commit of 3 the group is at %d", got)
	}

	create := kmsg.NewPtrCreateTopicsRequest()
	create.TimeoutMillis = 10_000
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "new", NumPartitions: 1, ReplicationFactor: 1}}
	about := kmsg.NewPtrMetadataRequest()
	about.Topics = []kmsg.MetadataRequestTopic{{Topic: kmsg.StringPtr("new")}}
	if got := both[*kmsg.MetadataResponse](w, 5, create, 5, about).Topics[0]; got.ErrorCode != 0 || len(got.Partitions) != 1 {
		t.Errorf("behind its creation a topic is %+v", got)
	}
}

// begun serves the rows of the table with handlers that pass their requests to the test.
func begun(t *testing.T) (*Server, chan *request) {
	requests, rows := make(chan *request, 2), served(handlers{})
	for i := range rows {
		rows[i].pooled = true // the body is not decoded
		rows[i].handle = func(r *request) {
			r.freeFrame()
			requests <- r
		}
	}
	return bubbled(t, 64<<20, rows...), requests
}

// emptyFrame is a request of a without a body.
func emptyFrame(a *api, correlation int32) []byte {
	return rawRequest(a.key, a.min, correlation, []byte{0xff, 0xff, 0})
}

// gatedReply is an answer that is ready, and is written when the channel is closed.
type gatedReply chan struct{}

func (g gatedReply) write(*output) { <-g }
func (gatedReply) free()           {}

func TestEveryRequestWaitsUntilTheAnswerBeforeItIsWritten(t *testing.T) {
	// An API belongs here only with a test that its effects and answers stay in order.
	pipelined := []string{"Produce", "OffsetCommit", "ListOffsets", "OffsetForLeaderEpoch"}
	synctest.Test(t, func(t *testing.T) {
		s, requests := begun(t)
		c := piped(t, s)
		for _, first := range served(handlers{}) {
			for _, second := range served(handlers{}) {
				want := 0
				if first.key == second.key && slices.Contains(pipelined, first.name) || first.name == "ShareFetch" && second.name == "ShareAcknowledge" {
					want = 1
				}
				check := func(state string) {
					if synctest.Wait(); len(requests) != want {
						t.Errorf("%d of %s have begun behind a %s that is %s, want %d", len(requests), second.name, first.name, state, want)
					}
				}
				c.send(append(emptyFrame(&first, 1), emptyFrame(&second, 2)...))
				r, written := <-requests, make(gatedReply)
				check("at work")
				r.answerLate(written)
				check("being written")
				close(written)
				(<-requests).silence()
				if t.Failed() {
					return
				}
			}
		}
	})
}

func TestAWaitingRequestHoldsNoMemoryAndEndsWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := begun(t)
		c := piped(t, s)
		c.send(emptyFrame(s.apis[fetchKey], 1))
		fetch := <-requests
		go func() { _, _ = c.Write(rawRequest(produceKey, 8, 2, make([]byte, 1<<20))) }()
		if synctest.Wait(); s.memory.free() != s.memory.limit {
			t.Errorf("behind a long poll a request holds memory: %+v", s.memory.Stats())
		}
		fetch.refuse(io.EOF)
		if synctest.Wait(); len(requests) > 0 {
			t.Error("a request has begun on a closed connection")
		}
	})
}

func TestAWaitingRequestOutlastsItsDeadlineAndIsAnsweredAtAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := begun(t)
		c := piped(t, s)
		c.send(emptyFrame(s.apis[fetchKey], 1))
		go func() {
			_, _ = c.Write(append(rawRequest(produceKey, 8, 2, make([]byte, 1<<20)), emptyFrame(s.apis[fetchKey], 3)...))
		}()
		for i := range int32(3) {
			r := <-requests
			<-time.After(fetchWaitMax)
			if i == 1 {
				go func() { _ = s.Close(t.Context()) }()
				synctest.Wait()
			}
			r.answer(kmsg.ResponseForKey(r.key))
			if got, _ := c.answer(); got != i+1 {
				t.Fatalf("got the answer to %d, want that to %d", got, i+1)
			}
		}
	})
}

func TestReadsThatAreConfirmedOutOfOrderAreAnsweredInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, requests := begun(t)
		c := piped(t, s)
		confirmations, reads := []*confirmation{{waiting: 1}, {waiting: 1}}, make(chan int32, 2)
		for i, confirmation := range confirmations {
			c.send(emptyFrame(s.apis[kmsg.ListOffsets], int32(i)))
			r := <-requests
			confirmation.answer(r, func() {
				reads <- r.correlation
				r.silence()
			})
		}
		for _, confirmation := range slices.Backward(confirmations) {
			confirmation.told(partition.Ref{}, nil)
			synctest.Wait()
		}
		if first := <-reads; first != 0 {
			t.Error("the second request has read the log before the first")
		}
	})
}

// pipeline sends requests in one write, each in its own version. The function reads the next answer.
func (c *asker) pipeline(requests ...kmsg.Request) func() kmsg.Response {
	c.t.Helper()
	var frames []byte
	for i, req := range requests {
		frames = append(frames, frameOf(req.GetVersion(), c.n+int32(i)+1, req)...)
	}
	c.send(frames)
	return func() kmsg.Response {
		c.t.Helper()
		req := requests[0]
		requests = requests[1:]
		c.n++
		return read[kmsg.Response](c, req.GetVersion(), req)
	}
}

// endOfOrders asks where the first partition of the topic orders ends.
func endOfOrders(isolation int8) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, IsolationLevel: isolation, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "orders", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: offsetLatest, CurrentLeaderEpoch: -1}},
	}}}
}

func inVersion[R kmsg.Request](version int16, req R) R {
	req.SetVersion(version)
	return req
}

// awaitQueued returns when the server has begun a request on a connection.
func (w *whole) awaitQueued(key int16) {
	w.t.Helper()
	queued := func() bool {
		w.mu.Lock()
		conns := slices.Collect(maps.Keys(w.conns))
		w.mu.Unlock()
		return slices.ContainsFunc(conns, func(c *conn) bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return len(c.queue) > 0 && c.queue[0].key == key
		})
	}
	if !within(queued) {
		w.t.Fatalf("no %s has begun", kmsg.NameForKey(key))
	}
}

func TestRequestsBehindALongPollSeeWhatHappenedMeanwhile(t *testing.T) {
	w := startWhole(t)
	id := w.topic("orders", 1)
	w.commit(w.client(), "g", 0)
	first := inVersion(12, fetchRequest("orders", id, 0, 0))
	next := w.client().pipeline(first, endOfOrders(0), endOfOrders(1),
		&kmsg.OffsetFetchRequest{Version: 5, Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{0}}}},
		&kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: new("later")}}},
		inVersion(9, produceRequest("orders", id, 0, batchOf("own"))), inVersion(12, fetchRequest("orders", id, 0, 1)))
	w.awaitQueued(fetchKey)
	w.topic("later", 1)
	w.commit(w.client(), "g", 1)
	mustProduce(w, "orders", id, 0, "another's")

	if p := next().(*kmsg.FetchResponse).Topics[0].Partitions[0]; !slices.Equal(texts(t, p.RecordBatches), []string{"0 another's"}) {
		t.Errorf("the long poll got %q", texts(t, p.RecordBatches))
	}
	for isolation := range 2 {
		if end := next().(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0].Offset; end != 1 {
			t.Errorf("at isolation level %d the log ends at %d, want 1", isolation, end)
		}
	}
	if at := next().(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset; at != 1 {
		t.Errorf("the group is at %d, want 1", at)
	}
	wantCode(t, "Metadata", next().(*kmsg.MetadataResponse).Topics[0].ErrorCode, nil)
	if base := next().(*kmsg.ProduceResponse).Topics[0].Partitions[0].BaseOffset; base != 1 {
		t.Errorf("the connection's own record is at %d, want 1", base)
	}
	if p := next().(*kmsg.FetchResponse).Topics[0].Partitions[0]; !slices.Equal(texts(t, p.RecordBatches), []string{"1 own"}) {
		t.Errorf("the second fetch got %q", texts(t, p.RecordBatches))
	}
}

func TestPipelinedWritesTakeEffectInOrder(t *testing.T) {
	const n = 20
	w := startWhole(t)
	id := w.topic("orders", 1)
	c := w.client()
	w.commit(c, "g", 0)
	var requests []kmsg.Request
	for i := range n {
		unanswered := produceRequest("orders", id, 0, batchOf(strconv.Itoa(i)))
		unanswered.Acks = 0
		c.write(9, unanswered)
		requests = append(requests, &kmsg.OffsetCommitRequest{Version: 7, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "orders", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: int64(n - i)}},
		}}})
	}
	records := texts(t, on[*kmsg.FetchResponse](c, 12, fetchRequest("orders", id, 0, 0)).Topics[0].Partitions[0].RecordBatches)
	for i := range n {
		if want := fmt.Sprintf("%d %d", i, i); i >= len(records) || records[i] != want {
			t.Fatalf("behind %d requests with acks 0 the log has %q", n, records)
		}
	}
	next := c.pipeline(append(requests, &kmsg.OffsetFetchRequest{Version: 5, Group: "g"})...)
	for range n {
		wantCode(t, "OffsetCommit", next().(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode, nil)
	}
	if at := next().(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0].Offset; at != 1 {
		t.Errorf("the group is at %d, want the last commit's 1", at)
	}
}

// Each node is asked for records and for the end, while the log grows and its leader changes.
func TestTheEndOffsetIsNeverBelowWhatAnyNodeHasReported(t *testing.T) {
	tier.Medium(t)
	c := startNodes(t, "", "", "")
	c.topic("orders", 1, 3)
	producer := c.kgo(kgo.DefaultProduceTopic("orders"), kgo.ProducerLinger(0), kgo.MetadataMinAge(10*time.Millisecond))
	clients := []*asker{c.at(1), c.at(2), c.at(3)}
	var acknowledged atomic.Int64
	var reported int64 // there are no transactions, so it holds at both isolation levels
	poll := inVersion(12, fetchRequest("orders", [16]byte{}, 0, 0))
	poll.MaxWaitMillis = 0
	probe := func(client *asker) (leads bool) {
		producer.Produce(t.Context(), kgo.StringRecord("x"), func(r *kgo.Record, err error) {
			if err == nil {
				acknowledged.Store(r.Offset + 1)
			}
		})
		reported = max(reported, acknowledged.Load())
		next := client.pipeline(poll, endOfOrders(0), endOfOrders(1), endOfOrders(0))
		if p := next().(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode == 0 {
			reported = max(reported, p.HighWatermark)
		}
		for range 3 {
			if p := next().(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]; p.ErrorCode == 0 {
				if p.Offset < reported {
					t.Fatalf("the log ends at %d, after %d was reported", p.Offset, reported)
				}
				reported, leads = p.Offset, true
			}
		}
		return leads
	}
	for range 3 {
		leader, before := c.leader("orders", 0), reported
		successor := leader%3 + 1
		c.eventually("the next node leads a longer log", func() bool {
			if ref, err := c.Nodes[leader].Catalog.Partition(partition.ID{Topic: "orders"}); err == nil && reported > before {
				ref.Transfer(uint64(successor), func(error) {}) // repeated until it has happened
			}
			probe(clients[leader-1])
			probe(clients[successor%3])
			return probe(clients[successor-1]) && reported > before
		})
	}
}

func TestAnAcknowledgementDoesNotOvertakeAShareFetch(t *testing.T) {
	w, id := startShareGroup(t, 1)
	c := w.client()
	_, epoch := untilShared(c, id, "m")
	const release = 2
	fetch := inVersion(1, newShareFetch("m", epoch, 100))
	next := c.pipeline(fetch, &kmsg.ShareAcknowledgeRequest{
		Version: 1, GroupID: fetch.GroupID, MemberID: fetch.MemberID, ShareSessionEpoch: epoch + 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{release}}},
		}}}},
	})
	if resp := next().(*kmsg.ShareFetchResponse); resp.ErrorCode != 0 || len(resp.Topics) > 0 {
		t.Errorf("the fetch got a record that was released behind it: %s", dump(resp))
	}
	wantCode(t, "release", next().(*kmsg.ShareAcknowledgeResponse).Topics[0].Partitions[0].ErrorCode, nil)
}
