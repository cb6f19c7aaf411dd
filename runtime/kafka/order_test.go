package kafka

import (
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// both sends two requests at once and returns the answer to the second. The
// first is not answered yet when the second is there: admin clients work so.
func both[R kmsg.Response](w *whole, firstVersion int16, first kmsg.Request, version int16, second kmsg.Request) R {
	w.t.Helper()
	c := w.client()
	first.SetVersion(firstVersion)
	second.SetVersion(version)
	f := kmsg.NewRequestFormatter()
	c.send(append(f.AppendRequest(nil, first, 1), f.AppendRequest(nil, second, 2)...))
	c.n = 1
	read[kmsg.Response](c, firstVersion, first)
	c.n = 2
	return read[R](c, version, second)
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

// Of two settings that are sent one behind the other, the second holds.
func TestChangesThatTakeTimeAreMadeOneAfterTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan *request, 2)
		row := held(requests)
		row.changes, row.waits = true, true
		s := New(Options{Inside: true})
		s.apis = newAPIs(append(served(s.handlers), row))
		p := newPeer(t, s.Connect())
		p.ask(1, kmsg.NewPtrHeartbeatRequest())
		p.ask(2, kmsg.NewPtrHeartbeatRequest())
		for want := range int32(2) {
			synctest.Wait()
			if n := len(requests); n != 1 {
				t.Errorf("%d changes are being made at once", n)
			}
			(<-requests).answer(kmsg.NewPtrHeartbeatResponse())
			if got, _ := p.answer(); got != want+1 {
				t.Errorf("got the answer to %d, want that to %d", got, want+1)
			}
		}
		if err := s.Close(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
