package group_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/membudget"
)

func (n *node) restartWith(pool *membudget.Pool) {
	n.loaded()
	n.Stop(n.group.PID())
	n.memory = pool
	n.start()
	n.loaded()
}

func (n *node) commitTo(group string) int16 {
	req := commitRequest(8, 42)
	req.Group = group
	return ask[*kmsg.OffsetCommitResponse](n, req).Topics[0].Partitions[0].ErrorCode
}

func TestWithoutMemoryNewGroupsAreRefusedAndOldOnesGoOn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, pool := newNode(t), membudget.NewPool(30_000)
		n.restartWith(pool)
		groups := []string{"g", "h"}
		n.commitTo("g")
		for n.commitTo(groups[len(groups)-1]) == 0 && len(groups) < 100 {
			groups = append(groups, fmt.Sprint(len(groups)))
		}
		if code, s := n.commitTo("new"), pool.Stats(); code != kerr.InvalidCommitOffsetSize.Code || s.Used > s.Limit || s.Refusals != 2 {
			t.Fatalf("after %d groups a new one gets error %d: %+v", len(groups), code, s)
		}
		if code := n.heartbeat(0); code != 0 {
			t.Errorf("a member that joins an old group gets error %d", code)
		}
		n.restartWith(membudget.NewPool(1))
		if used := pool.Stats().Used; used != 0 {
			t.Errorf("a stopped coordinator holds %d bytes", used)
		}
		if beat, commit, offset := n.heartbeat(1), n.commitTo("2"), n.fetch(false).Offset; beat != 0 || commit != 0 || offset != 42 {
			t.Errorf("at a coordinator with less memory: heartbeat %d, commit %d, offset %d", beat, commit, offset)
		}
		n.restartWith(pool)
		ask[*kmsg.DeleteGroupsResponse](n, &kmsg.DeleteGroupsRequest{Groups: groups[2:]})
		<-time.After(6 * time.Second)
		if used, code := pool.Stats().Used, n.commitTo("new"); used > 5000 || code != 0 {
			t.Errorf("after the groups were deleted %d bytes are in use, and a new one gets error %d", used, code)
		}
	})
}

func TestMembersOfEveryProtocolAreBounded(t *testing.T) {
	for name, join := range map[string]func(n *node, member string) int16{
		"classic": func(n *node, _ string) int16 {
			return ask[*kmsg.JoinGroupResponse](n, &kmsg.JoinGroupRequest{
				Version: 5, Group: "g", SessionTimeoutMillis: 60_000, ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}},
			}).ErrorCode
		},
		"consumer": func(n *node, member string) int16 {
			return ask[*kmsg.ConsumerGroupHeartbeatResponse](n, &kmsg.ConsumerGroupHeartbeatRequest{
				Version: 1, Group: "g", MemberID: member, SubscribedTopicNames: []string{"orders"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
			}).ErrorCode
		},
		"streams": func(n *node, member string) int16 {
			none := []kmsg.TaskIDs{}
			return ask[*kmsg.StreamsGroupHeartbeatResponse](n, &kmsg.StreamsGroupHeartbeatRequest{
				Group: "g", MemberID: member, Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{}, ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
			}).ErrorCode
		},
		"share": func(n *node, member string) int16 {
			return ask[*kmsg.ShareGroupHeartbeatResponse](n, &kmsg.ShareGroupHeartbeatRequest{
				Version: 1, GroupID: "g", MemberID: member, SubscribedTopicNames: []string{"orders"},
			}).ErrorCode
		},
	} {
		t.Run(name, func(t *testing.T) {
			n, pool := newNode(t), membudget.NewPool(10_000)
			n.restartWith(pool)
			members := 0
			for ; members < 100 && join(n, fmt.Sprint(members)) != kerr.GroupMaxSizeReached.Code; members++ {
			}
			if s := pool.Stats(); members < 5 || members == 100 || s.Used > s.Limit {
				t.Errorf("%d members were admitted: %+v", members, s)
			}
		})
	}
}
