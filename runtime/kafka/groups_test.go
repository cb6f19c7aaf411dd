package kafka

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/tier"
)

// fill writes n numbered records over the partitions of a topic.
func (w *whole) fill(topic string, n int) {
	w.t.Helper()
	cl := w.kgo(kgo.DefaultProduceTopic(topic), kgo.DisableIdempotentWrite())
	for i := range n {
		if err := cl.ProduceSync(w.t.Context(), kgo.StringRecord(fmt.Sprint(i))).FirstErr(); err != nil {
			w.t.Fatal(err)
		}
	}
}

func (w *whole) kgo(o ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	cl := newKafkaClient(w.t, append(o, kgo.SeedBrokers(w.addr))...)
	w.t.Cleanup(cl.Close)
	return cl
}

// newKafkaClient returns a client that the caller must close.
func newKafkaClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(opts...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// consume polls until n records have come, commits, and returns their values.
func consume(t testing.TB, cl *kgo.Client, n int) (values []string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(values) < n {
		fetches := cl.PollFetches(ctx)
		if err := ctx.Err(); err != nil {
			t.Fatalf("%d records of %d: %v", len(values), n, err)
		}
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	for {
		err := cl.CommitUncommittedOffsets(ctx)
		if err == nil {
			return values
		}
		if dial, ok := errors.AsType[*net.OpError](err); !ok || dial.Op != "dial" || ctx.Err() != nil {
			t.Fatalf("commit: %v", err)
		} // its coordinator has just been killed: the member says it again
	}
}

// Many clients, and most tests of clients, give up when the first group of a node
// is told that its coordinator is loading.
func TestTheFirstGroupOfANodeFindsItsCoordinatorReady(t *testing.T) {
	w := startWhole(t)
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	wantCode(t, "find the coordinator", ask[*kmsg.FindCoordinatorResponse](w, 1, find).ErrorCode, nil)
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{"g"}
	if g := ask[*kmsg.DescribeGroupsResponse](w, 2, describe).Groups[0]; g.ErrorCode != 0 || g.State != "Dead" {
		t.Errorf("a group that is not there is %q, error %d", g.State, g.ErrorCode)
	}
}

// Raw clients leave the rebalance timeout out.
func TestAMemberWithoutARebalanceTimeoutHasThatOfItsSession(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	c := w.client()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.ProtocolType = "g", 6000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	on[*kmsg.FindCoordinatorResponse](c, 1, find)
	joined := on[*kmsg.JoinGroupResponse](c, 3, join)
	wantCode(t, "join", joined.ErrorCode, nil)
	w.commit(c, "other", 1) // what is due without delay has happened then
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = "g", joined.MemberID, joined.Generation
	wantCode(t, "sync", on[*kmsg.SyncGroupResponse](c, 2, sync).ErrorCode, nil)
}

// @platformatic/kafka names version 1 of what members say, and leaves out its last field.
func TestOffsetsOfATopicThatNobodyIsSubscribedToCanBeDeletedUnderMembers(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	c := w.client()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	on[*kmsg.FindCoordinatorResponse](c, 1, find)
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis, join.ProtocolType = "g", 6000, 6000, "consumer"
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: []byte{0, 1, 0, 0, 0, 0, 0, 0, 0, 0}}}
	joined := on[*kmsg.JoinGroupResponse](c, 3, join)
	wantCode(t, "join", joined.ErrorCode, nil)
	sync := kmsg.NewPtrSyncGroupRequest()
	sync.Group, sync.MemberID, sync.Generation = "g", joined.MemberID, joined.Generation
	wantCode(t, "sync", on[*kmsg.SyncGroupResponse](c, 2, sync).ErrorCode, nil)
	del := kmsg.NewPtrOffsetDeleteRequest()
	del.Group = "g"
	del.Topics = []kmsg.OffsetDeleteRequestTopic{{Topic: "orders", Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	wantCode(t, "delete", on[*kmsg.OffsetDeleteResponse](c, 0, del).Topics[0].Partitions[0].ErrorCode, nil)
	list := on[*kmsg.ListGroupsResponse](c, 5, kmsg.NewPtrListGroupsRequest())
	for _, g := range list.Groups {
		if g.GroupType != "classic" {
			t.Errorf("%s is of the type %q", g.Group, g.GroupType)
		}
	}
}

// A member that takes over goes on where the one before it has committed, with
// the classic protocol and with the newer one.
func TestAGroupGoesOnWhereItHasCommitted(t *testing.T) {
	tier.Medium(t)
	for name, opts := range map[string][]kgo.Opt{
		"cooperative": nil,
		"eager":       {kgo.Balancers(kgo.RangeBalancer())},
		"static":      {kgo.InstanceID("i")},
		"consumer":    {kgo.ServerSideBalancer()},
	} {
		t.Run(name, func(t *testing.T) {
			w := startWhole(t)
			w.topic("orders", 4)
			w.fill("orders", 20)
			member := func() *kgo.Client {
				return w.kgo(append([]kgo.Opt{
					kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
					kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.FetchMaxWait(100 * time.Millisecond),
				}, opts...)...)
			}
			first := member()
			got := consume(t, first, 20)
			first.Close()
			w.fill("orders", 5)
			second := member()
			got = append(got, consume(t, second, 5)...)
			slices.Sort(got)
			if len(got) != 25 || got[0] != "0" || got[1] != "0" || got[2] != "1" || got[3] != "1" {
				t.Errorf("read %q, want 0 to 19 and then 0 to 4", got)
			}
		})
	}
}

// A request about several groups is answered whole and in its order, whoever
// coordinates them.
func TestARequestAboutSeveralGroupsIsAnsweredInItsOrder(t *testing.T) {
	w := startWhole(t)
	w.topic("orders", 1)
	c := w.client()
	groups := []string{"a", "b", "c", "d", "e"}
	for i, g := range groups {
		w.commit(c, g, int64(i))
	}
	fetch := kmsg.NewPtrOffsetFetchRequest()
	for _, g := range append(groups, "nobody") {
		q := kmsg.NewOffsetFetchRequestGroup()
		q.Group = g
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = "orders", []int32{0}
		q.Topics = append(q.Topics, t)
		fetch.Groups = append(fetch.Groups, q)
	}
	got := on[*kmsg.OffsetFetchResponse](c, 9, fetch)
	for i, g := range got.Groups {
		want := int64(i)
		if i == len(groups) {
			want = -1
		}
		if g.Group != fetch.Groups[i].Group || g.ErrorCode != 0 || g.Topics[0].Partitions[0].Offset != want {
			t.Errorf("group %d: %+v, want offset %d of %q", i, g, want, fetch.Groups[i].Group)
		}
	}
	list := on[*kmsg.ListGroupsResponse](c, 5, kmsg.NewPtrListGroupsRequest())
	var listed []string
	for _, g := range list.Groups {
		listed = append(listed, g.Group)
	}
	slices.Sort(listed)
	if !slices.Equal(listed, groups) {
		t.Errorf("listed %q, want %q", listed, groups)
	}
	del := kmsg.NewPtrDeleteGroupsRequest()
	del.Groups = []string{"e", "nobody", "a"}
	for i, g := range on[*kmsg.DeleteGroupsResponse](c, 2, del).Groups {
		want := map[string]int16{"nobody": kerr.GroupIDNotFound.Code}[del.Groups[i]]
		if g.Group != del.Groups[i] || g.ErrorCode != want {
			t.Errorf("delete %q: %+v, want error %d", del.Groups[i], g, want)
		}
	}
	describe := kmsg.NewPtrDescribeGroupsRequest()
	describe.Groups = []string{"c", "a", "b"}
	for i, g := range on[*kmsg.DescribeGroupsResponse](c, 5, describe).Groups {
		want := map[string]string{"a": "Dead", "b": "Empty", "c": "Empty"}[describe.Groups[i]]
		if g.Group != describe.Groups[i] || g.State != want {
			t.Errorf("describe %q: %+v, want %s", describe.Groups[i], g, want)
		}
	}
}

// commit commits an offset of orders-0, as often as the coordinator is not
// ready.
func (w *whole) commit(c *asker, id string, offset int64) {
	w.t.Helper()
	for {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group = id
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic = "orders"
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Offset = offset
		t.Partitions = append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
		switch code := on[*kmsg.OffsetCommitResponse](c, 8, req).Topics[0].Partitions[0].ErrorCode; code {
		case 0:
			return
		case kerr.CoordinatorLoadInProgress.Code:
		default:
			w.t.Fatalf("commit of %s: error %d", id, code)
		}
	}
}
