package harness

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// StreamsJoin is the first heartbeat of a stateless application that reads one topic.
func StreamsJoin(group, member, topic string) *kmsg.StreamsGroupHeartbeatRequest {
	none := []kmsg.TaskIDs{}
	return &kmsg.StreamsGroupHeartbeatRequest{
		Group: group, MemberID: member, ProcessID: &member, RebalanceTimeoutMillis: 60_000,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{topic}},
		}},
	}
}

// AskCoordinator sends a request that kgo does not route, such as those of streams groups.
func AskCoordinator[R kmsg.Response](ctx context.Context, client *kgo.Client, group string, req kmsg.Request) (none R, err error) {
	at := kadm.NewClient(client).FindGroupCoordinators(ctx, group)[group]
	if at.Err != nil {
		return none, at.Err
	}
	resp, err := client.Broker(int(at.NodeID)).Request(ctx, req)
	if err != nil {
		return none, err
	}
	return resp.(R), nil
}
