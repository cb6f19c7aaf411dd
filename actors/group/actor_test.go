package group_test

import (
	"fmt"
	"iter"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestMain(m *testing.M) {
	persistence.MaybeStoreCheck()
	os.Exit(m.Run())
}

// node is a store, an internal partition and a coordinator on it.
type node struct {
	*partitiontest.Node
	t     *testing.T
	log   partition.Ref
	group group.Ref
	ahead atomic.Int64 // the wall time, of that which passes

	memory *membudget.Pool
}

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{Node: partitiontest.New(t), t: t}
	n.log = n.Partition(partition.ID{Topic: "__consumer_offsets", Index: 3}, [16]byte{9})
	n.start()
	t.Cleanup(func() { n.Stop(n.group.PID()) })
	return n
}

func (n *node) start() {
	n.t.Helper()
	var err error
	n.group, err = group.Start(n, group.Env{
		Tree: n.Tree, Logger: partitiontest.Quiet, Config: config(), Log: n.log, Memory: n.memory,
		World: func() group.World { return orders{} },
		Wall:  func() time.Time { return time.Now().Add(time.Duration(n.ahead.Load())) },
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// orders is a world with one topic.
type orders struct{}

func (orders) Topic(name string) (group.Topic, bool) {
	return group.Topic{Name: "orders", ID: group.TopicID{7}, Partitions: 1}, name == "orders"
}
func (w orders) TopicByID(id group.TopicID) (group.Topic, bool) {
	t, _ := w.Topic("orders")
	return t, id == t.ID
}
func (w orders) Topics() iter.Seq[group.Topic] {
	return func(yield func(group.Topic) bool) {
		t, _ := w.Topic("orders")
		yield(t)
	}
}
func (orders) GroupConfig(string, string) (string, bool) { return "", false }

func config() group.Config {
	c := group.Defaults()
	c.InitialRebalanceDelay = 0
	return c
}

// ask sends a request and waits for its answer.
func ask[R kmsg.Response](n *node, body kmsg.Request) R {
	n.t.Helper()
	return <-later[R](n, body)
}

func later[R kmsg.Response](n *node, body kmsg.Request) <-chan R { return guarded[R](n, body, 0) }

func guarded[R kmsg.Response](n *node, body kmsg.Request, guard partitionlog.Guard) <-chan R {
	done := make(chan R, 1)
	n.group.Handle(group.Request{Client: group.Client{ID: "c", Host: "/127.0.0.1"}, Body: body, Guard: guard,
		Done: func(resp kmsg.Response) { done <- resp.(R) }})
	return done
}

// loaded waits until the coordinator has read its log.
func (n *node) loaded() {
	n.t.Helper()
	for {
		switch ask[*kmsg.ListGroupsResponse](n, kmsg.NewPtrListGroupsRequest()).ErrorCode {
		case kerr.CoordinatorLoadInProgress.Code, kerr.NotCoordinator.Code:
		default:
			return
		}
	}
}

func commitRequest(version int16, offset int64) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group = version, "g"
	topic := kmsg.NewOffsetCommitRequestTopic()
	topic.Topic = "orders"
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset = offset
	topic.Partitions = append(topic.Partitions, p)
	req.Topics = append(req.Topics, topic)
	return req
}

func (n *node) fetch(stable bool) kmsg.OffsetFetchResponseTopicPartition {
	n.t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group, req.RequireStable = 7, "g", stable
	topic := kmsg.NewOffsetFetchRequestTopic()
	topic.Topic, topic.Partitions = "orders", []int32{0}
	req.Topics = append(req.Topics, topic)
	return ask[*kmsg.OffsetFetchResponse](n, req).Topics[0].Partitions[0]
}

// What was acknowledged is in the log, and a coordinator that starts knows it.
func TestACommittedOffsetOutlivesTheCoordinator(t *testing.T) {
	n := newNode(t)
	n.loaded()
	if code := ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 42)).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Fatalf("commit: error %d", code)
	}
	if end := n.log.HighWatermark(); end != 1 {
		t.Errorf("the log ends at %d after one commit", end)
	}
	n.Stop(n.group.PID())
	n.start()
	n.loaded()
	if p := n.fetch(false); p.Offset != 42 || p.ErrorCode != 0 {
		t.Errorf("after a restart: offset %d, error %d, want 42", p.Offset, p.ErrorCode)
	}
}

// An actor that panics starts anew from the log; whoever waited is told to come
// again, and nobody is left without an answer.
func TestAFailedCoordinatorForgetsNobody(t *testing.T) {
	n := newNode(t)
	n.loaded()
	ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 7))
	join := kmsg.NewPtrJoinGroupRequest()
	join.Version, join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 3, "h", 10000, 10000
	join.ProtocolType, join.Protocols = "consumer", []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	joined := ask[*kmsg.JoinGroupResponse](n, join)
	if joined.ErrorCode != 0 {
		t.Fatalf("join: error %d", joined.ErrorCode)
	}
	second := later[*kmsg.JoinGroupResponse](n, join) // waits for the first to rejoin
	n.loaded()                                        // so it was dealt with
	n.ActorSystem().Root.Send(n.group.PID(), supervise.Kill{Why: "on purpose"})
	if got := <-second; got.ErrorCode != kerr.CoordinatorNotAvailable.Code {
		t.Errorf("whoever waited: error %d, want %d", got.ErrorCode, kerr.CoordinatorNotAvailable.Code)
	}
	n.loaded()
	if p := n.fetch(false); p.Offset != 7 {
		t.Errorf("after a failure: offset %d, want 7", p.Offset)
	}
}

// Members of a classic group take it for a failure when they are told to come again.
func TestMembersStayWhileTheCoordinatorReadsItsLog(t *testing.T) {
	for _, c := range []struct {
		body kmsg.Request
		want int16
	}{
		{kmsg.NewPtrHeartbeatRequest(), 0},
		{kmsg.NewPtrSyncGroupRequest(), kerr.RebalanceInProgress.Code},
		{kmsg.NewPtrJoinGroupRequest(), kerr.CoordinatorLoadInProgress.Code},
	} {
		var got int16
		switch r := group.Refuse(c.body, kerr.CoordinatorLoadInProgress.Code).(type) {
		case *kmsg.HeartbeatResponse:
			got = r.ErrorCode
		case *kmsg.SyncGroupResponse:
			got = r.ErrorCode
		case *kmsg.JoinGroupResponse:
			got = r.ErrorCode
		}
		if got != c.want {
			t.Errorf("%s: error %d, want %d", kmsg.NameForKey(c.body.Key()), got, c.want)
		}
	}
}

// Offsets of a transaction count when its marker says so, and not before.
func TestAMarkerInTheLogDecidesTheOffsetsOfATransaction(t *testing.T) {
	for _, commit := range []bool{true, false} {
		t.Run(fmt.Sprintf("commit %v", commit), func(t *testing.T) {
			n := newNode(t)
			n.loaded()
			ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 1))
			req := txnCommitRequest(2, 9)
			if code := ask[*kmsg.TxnOffsetCommitResponse](n, req).Topics[0].Partitions[0].ErrorCode; code != 0 {
				t.Fatalf("commit in the transaction: error %d", code)
			}
			if p := n.fetch(false); p.Offset != 1 {
				t.Errorf("before the marker: offset %d, want 1", p.Offset)
			}
			if p := n.fetch(true); p.ErrorCode != kerr.UnstableOffsetCommit.Code {
				t.Errorf("before the marker, stable: error %d, want %d", p.ErrorCode, kerr.UnstableOffsetCommit.Code)
			}
			n.mark(partition.Coordinator, 3, commit)
			want := map[bool]int64{true: 9, false: 1}[commit]
			if p := n.fetch(true); p.Offset != want || p.ErrorCode != 0 {
				t.Errorf("after the marker: offset %d, error %d, want %d", p.Offset, p.ErrorCode, want)
			}
			n.Stop(n.group.PID())
			n.start()
			n.loaded()
			if p := n.fetch(true); p.Offset != want || p.ErrorCode != 0 {
				t.Errorf("after a restart: offset %d, error %d, want %d", p.Offset, p.ErrorCode, want)
			}
			// A producer that is fenced is told, and its offsets do not count.
			req.ProducerEpoch = 1
			if code := ask[*kmsg.TxnOffsetCommitResponse](n, req).Topics[0].Partitions[0].ErrorCode; code != kerr.InvalidProducerEpoch.Code {
				t.Errorf("a fenced producer: error %d, want %d", code, kerr.InvalidProducerEpoch.Code)
			}
			if p := n.fetch(true); p.Offset != want || p.ErrorCode != 0 {
				t.Errorf("after a fenced producer: offset %d, error %d, want %d", p.Offset, p.ErrorCode, want)
			}
		})
	}
}

// txnCommitRequest is of producer 5.
func txnCommitRequest(epoch int16, offset int64) *kmsg.TxnOffsetCommitRequest {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Version, req.Group, req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Generation = 3, "g", "tx", 5, epoch, -1
	topic := kmsg.NewTxnOffsetCommitRequestTopic()
	topic.Topic = "orders"
	topic.Partitions = []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}
	req.Topics = append(req.Topics, topic)
	return req
}

// A client that keeps its epoch sent offsets twice. The first ones come when their
// transaction is over.
func TestOffsetsThatComeAfterTheirTransactionBeginNoOther(t *testing.T) {
	n := newNode(t)
	n.loaded()
	guard := n.log.TxnGuard(5)
	if code := ask[*kmsg.TxnOffsetCommitResponse](n, txnCommitRequest(2, 9)).Topics[0].Partitions[0].ErrorCode; code != 0 {
		t.Fatalf("commit in the transaction: error %d", code)
	}
	n.mark(partition.CoordinatorV1, 2, true)
	late := <-guarded[*kmsg.TxnOffsetCommitResponse](n, txnCommitRequest(2, 8), guard)
	if code := late.Topics[0].Partitions[0].ErrorCode; code != kerr.InvalidTxnState.Code {
		t.Errorf("the late one: error %d, want %d", code, kerr.InvalidTxnState.Code)
	}
	if p := n.fetch(true); p.Offset != 9 || p.ErrorCode != 0 {
		t.Errorf("afterwards: offset %d, error %d, want 9", p.Offset, p.ErrorCode)
	}
}

// The log refuses the offsets of a fenced producer at once, while what came before
// them is on its way to the disk.
func TestACommitIsAnsweredWhenItIsInTheLogThoughOneBehindItIsRefused(t *testing.T) {
	n := newNode(t)
	n.loaded()
	n.mark(partition.Coordinator, 3, true)
	for range 20 {
		want, got := n.log.HighWatermark()+1, make(chan record.Offset, 1)
		n.group.Handle(group.Request{Body: commitRequest(8, 42), Done: func(kmsg.Response) { got <- n.log.HighWatermark() }})
		fenced := later[*kmsg.TxnOffsetCommitResponse](n, txnCommitRequest(1, 9))
		if end := <-got; end < want {
			t.Fatalf("a commit was answered when the log ended at %d, want %d", end, want)
		}
		if code := (<-fenced).Topics[0].Partitions[0].ErrorCode; code != kerr.InvalidProducerEpoch.Code {
			t.Fatalf("the fenced producer: error %d, want %d", code, kerr.InvalidProducerEpoch.Code)
		}
	}
}

// mark ends a transaction of producer 5.
func (n *node) mark(o partition.Origin, epoch int16, commit bool) {
	n.t.Helper()
	done := make(chan error, 1)
	n.log.Append(partition.Append{
		Batch:  partitionlog.AppendMarker(nil, 5, epoch, partitionlog.Marker{Commit: commit}, time.Now().UnixMilli()),
		Origin: o, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1,
		Done: func(a partition.Appended) { done <- a.Err },
	})
	if err := <-done; err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) heartbeat(epoch int32) int16 {
	n.t.Helper()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.MemberEpoch = 1, "h", "m", epoch
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.SubscribedTopicNames, req.Topics = 60_000, []string{"orders"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	return ask[*kmsg.ConsumerGroupHeartbeatResponse](n, req).ErrorCode
}

// committedAt is when the last commit was made, as the log says.
func (n *node) committedAt() time.Time {
	n.t.Helper()
	data, err := n.log.Read(n.log.HighWatermark()-1, n.log.HighWatermark(), 1<<20, nil)
	if err != nil {
		n.t.Fatal(err)
	}
	payload, _, err := record.Batch(data).Payload(record.DefaultLimits)
	if err != nil {
		n.t.Fatal(err)
	}
	it, v := record.Iterate(payload, 1), kmsg.NewOffsetCommitValue()
	if !it.Next() || v.ReadFrom(it.Value()) != nil {
		n.t.Fatal("the log does not end with a commit")
	}
	return time.UnixMilli(v.CommitTimestamp)
}

// NTP sets the clock of a machine, or somebody does.
func TestSessionsLastAsLongWhenTheClockIsSet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t)
		n.loaded()
		if code := n.heartbeat(0); code != 0 {
			t.Fatalf("join: error %d", code)
		}
		n.ahead.Store(int64(time.Hour))
		n.loaded() // the coordinator looks who is late
		if code := n.heartbeat(1); code != 0 {
			t.Errorf("an hour forward: error %d", code)
		}
		n.ahead.Store(-int64(time.Hour))
		time.Sleep(44 * time.Second)
		if code := n.heartbeat(1); code != 0 {
			t.Errorf("44 seconds later, with the clock set back: error %d", code)
		}
		ask[*kmsg.OffsetCommitResponse](n, commitRequest(8, 42))
		if at, now := n.committedAt(), time.Now().Add(-time.Hour); now.Sub(at).Abs() > time.Second {
			t.Errorf("an offset was committed at %v, want %v, the wall time", at, now)
		}
		time.Sleep(46 * time.Second)
		if code := n.heartbeat(1); code != kerr.UnknownMemberID.Code {
			t.Errorf("46 seconds without a word: error %d, want %d", code, kerr.UnknownMemberID.Code)
		}
	})
}

func TestACoordinatorThatDoesNotFinishLoadingIsStalled(t *testing.T) {
	n := partitiontest.New(t)
	blocked := make(chan struct{})
	r, err := group.Start(n, group.Env{
		Tree: n.Tree, Logger: partitiontest.Quiet, Config: config(),
		Log: n.Partition(partition.ID{Topic: "__consumer_offsets"}, [16]byte{9}),
		World: func() group.World {
			<-blocked
			return orders{}
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Stop(r.PID())
	partitiontest.AwaitStall(t, n.Tree, "loading the groups")
	close(blocked)
	partitiontest.AwaitStall(t, n.Tree, "")
}
