package share_test

import (
	"iter"
	"os"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/actors/group"
	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/share"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/topic/logscan/agedtest"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestMain(m *testing.M) {
	persistence.MaybeStoreCheck()
	os.Exit(m.Run())
}

// world has one topic with one partition.
type world struct{}

var orders = group.Topic{Name: "orders", ID: group.TopicID{1}, Partitions: 1}

func (world) Topic(name string) (group.Topic, bool)          { return orders, name == orders.Name }
func (world) TopicByID(id group.TopicID) (group.Topic, bool) { return orders, id == orders.ID }
func (world) Topics() iter.Seq[group.Topic] {
	return func(yield func(group.Topic) bool) { yield(orders) }
}
func (world) GroupConfig(string, string) (string, bool) { return "", false }

// start starts the share groups of a node that leads orders-0, which holds one
// record. coordinate answers for the coordinator.
func start(t *testing.T, coordinate func(kmsg.Request) kmsg.Response) share.Ref {
	t.Helper()
	node := partitiontest.New(t)
	log := node.Partition(partition.ID{Topic: orders.Name}, orders.ID)
	produce(t, log)
	return startOn(t, node, log, coordinate)
}

func produce(t *testing.T, log partition.Ref) {
	t.Helper()
	b := record.Builder{At: time.Now().UnixMilli()}
	b.Add(nil, []byte("a"))
	done := make(chan error, 1)
	log.Append(partition.Append{Batch: b.Batch(), LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a partition.Appended) { done <- a.Err }})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
}

func startOn(t *testing.T, node *partitiontest.Node, log partition.Ref, coordinate func(kmsg.Request) kmsg.Response) share.Ref {
	t.Helper()
	r, err := share.Start(node, share.Env{
		Tree: node.Tree, Logger: partitiontest.Quiet, Config: group.Config{}.OrDefaults(), World: func() group.World { return world{} },
		Partition:  func(partition.ID) (partition.Ref, error) { return log, nil },
		Coordinate: func(_ string, body kmsg.Request, done func(kmsg.Response)) { done(coordinate(body)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// ask waits for the answer.
func ask[R kmsg.Response](r share.Ref, body kmsg.Request) R {
	body.SetVersion(1)
	done := make(chan kmsg.Response, 1)
	r.Handle(share.Request{Body: body, Done: func(resp kmsg.Response) { done <- resp }})
	return (<-done).(R)
}

// mustGet has a member of g get the record.
func mustGet(t *testing.T, r share.Ref, member string) {
	t.Helper()
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.MaxWaitMillis, req.MaxBytes, req.MaxRecords = kmsg.StringPtr("g"), &member, 1<<30, 1<<20, 500
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: orders.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	resp := ask[*kmsg.ShareFetchResponse](r, req)
	if resp.ErrorCode != 0 || len(resp.Topics) != 1 {
		t.Fatalf("%s got %+v", member, resp)
	}
	if p := resp.Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.AcquiredRecords) != 1 {
		t.Errorf("%s got %v and %+v, want the record", member, kerr.ErrorForCode(p.ErrorCode), p.AcquiredRecords)
	}
}

// begun is what a coordinator knows of a partition whose first record is next.
func begun() kmsg.Response {
	resp := kmsg.NewPtrReadShareGroupStateResponse()
	resp.Topics = []kmsg.ReadShareGroupStateResponseTopic{{TopicID: orders.ID, Partitions: []kmsg.ReadShareGroupStateResponseTopicPartition{{}}}}
	return resp
}

// Kafka's Java client ends with an error that it does not expect of a partition.
func TestMembersWaitForTheCoordinatorOfTheirGroup(t *testing.T) {
	tier.Medium(t)
	codes := []int16{kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}
	r := start(t, func(body kmsg.Request) kmsg.Response {
		if len(codes) > 0 {
			code := codes[0]
			codes = codes[1:]
			return group.Refuse(body, code)
		}
		return begun()
	})
	mustGet(t, r, "m")
}

// Else all that members have done by then is handed out again.
func TestAnAcknowledgementWaitsForTheCoordinatorOfItsGroup(t *testing.T) {
	tier.Medium(t)
	codes := []int16{kerr.NotCoordinator.Code, kerr.CoordinatorNotAvailable.Code, kerr.CoordinatorLoadInProgress.Code}
	var kept atomic.Int64
	r := start(t, func(body kmsg.Request) kmsg.Response {
		write, ok := body.(*kmsg.WriteShareGroupStateRequest)
		if !ok {
			return begun()
		}
		if len(codes) > 0 {
			code := codes[0]
			codes = codes[1:]
			return group.Refuse(body, code)
		}
		kept.Store(write.Topics[0].Partitions[0].StartOffset)
		return group.Refuse(body, 0)
	})
	mustGet(t, r, "m")
	ack := kmsg.NewPtrShareAcknowledgeRequest()
	ack.GroupID, ack.MemberID, ack.ShareSessionEpoch = kmsg.StringPtr("g"), kmsg.StringPtr("m"), 1
	ack.Topics = []kmsg.ShareAcknowledgeRequestTopic{{TopicID: orders.ID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
		AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: []int8{1}}},
	}}}}
	p := ask[*kmsg.ShareAcknowledgeResponse](r, ack).Topics[0].Partitions[0]
	if p.ErrorCode != 0 || kept.Load() != 1 {
		t.Errorf("got %v, and the group goes on at %d, want no error and 1", kerr.ErrorForCode(p.ErrorCode), kept.Load())
	}
}

// Each partition of such a group would be told of every record that comes.
func TestAGroupThatNobodyWorksForIsNotKeptInMind(t *testing.T) {
	var loads atomic.Int32
	r := start(t, func(body kmsg.Request) kmsg.Response {
		if body.Key() != int16(kmsg.ReadShareGroupState) {
			return group.Refuse(body, 0)
		}
		loads.Add(1)
		return begun()
	})
	mustGet(t, r, "m")
	leave := kmsg.NewPtrShareAcknowledgeRequest()
	leave.GroupID, leave.MemberID, leave.ShareSessionEpoch = kmsg.StringPtr("g"), kmsg.StringPtr("m"), -1
	if resp := ask[*kmsg.ShareAcknowledgeResponse](r, leave); resp.ErrorCode != 0 {
		t.Fatal(kerr.ErrorForCode(resp.ErrorCode))
	}
	mustGet(t, r, "n")
	if n := loads.Load(); n != 2 {
		t.Errorf("the partition was loaded %d times, want 2: once for each time that the group had members", n)
	}
}

func TestTheGapAtTheEndOfAnAgedLogIsNoLag(t *testing.T) {
	tier.Medium(t)
	node := partitiontest.New(t)
	ref := node.Partition(partition.ID{Topic: orders.Name}, orders.ID)
	log := agedtest.New(t, agedtest.Named)
	log.Fill(t, ref)
	stored := make(chan int64, 10)
	r := startOn(t, node, ref, func(body kmsg.Request) kmsg.Response {
		if write, ok := body.(*kmsg.WriteShareGroupStateRequest); ok {
			stored <- write.Topics[0].Partitions[0].StartOffset
			return group.Refuse(body, 0)
		}
		resp := begun().(*kmsg.ReadShareGroupStateResponse)
		resp.Topics[0].Partitions[0].StartOffset = int64(log.Last) + 1
		return resp
	})
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID = new("g"), new("m")
	req.Version, req.MaxWaitMillis, req.MaxBytes, req.MaxRecords = 1, 1<<30, 1<<20, 500
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: orders.ID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	r.Handle(share.Request{Body: req, Done: func(kmsg.Response) {}})
	select {
	case start := <-stored:
		if start != int64(log.End) {
			t.Errorf("the group goes on at %d, want %d", start, log.End)
		}
	case <-time.After(time.Minute):
		t.Error("the group's start offset stays before the gap")
	}
}

func TestAMemberGetsTheRecordsBeforeADamagedBatch(t *testing.T) {
	tier.Medium(t)
	node := partitiontest.New(t)
	log := node.Partition(partition.ID{Topic: orders.Name}, orders.ID)
	produce(t, log)
	produce(t, log)
	if err := node.Store.FindLog(partition.LogName(orders.ID, 0)).Corrupt(1); err != nil {
		t.Fatal(err)
	}
	mustGet(t, startOn(t, node, log, func(kmsg.Request) kmsg.Response { return begun() }), "m")
}
