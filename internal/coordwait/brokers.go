package coordwait

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/task"
)

// ListGroups asks each broker for the groups that match filter. With an error they may not be all.
//
// It differs from kadm's in two ways. It keeps the groups of an answer that has an error. And it does
// not ask that broker again, as the missing groups may turn up on one that has answered before.
func ListGroups(ctx context.Context, client *kgo.Client, filter kmsg.ListGroupsRequest) (kadm.ListedGroups, error) {
	listed := kadm.ListedGroups{}
	noTopics := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	metadata, err := noTopics.RequestWith(ctx, client) // kadm's cache would keep a dead broker
	if err != nil {
		return listed, err
	}
	shards := task.Map(metadata.Brokers, func(b kmsg.MetadataResponseBroker) kgo.ResponseShard {
		req := filter // the client sets its version
		broker := client.Broker(int(b.NodeID))
		// Not RetriableRequest, which dials a dead broker until ctx ends. One repeat covers a closed idle connection.
		resp, err := broker.Request(ctx, &req)
		if kgo.IsRetryableBrokerErr(err) {
			resp, err = broker.Request(ctx, &req)
		}
		return kgo.ResponseShard{Meta: kgo.BrokerMetadata{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack}, Req: &req, Resp: resp, Err: err}
	})
	var failed []kadm.ShardError
	for _, shard := range shards {
		if shard.Err == nil {
			resp := shard.Resp.(*kmsg.ListGroupsResponse)
			shard.Err = kerr.ErrorForCode(resp.ErrorCode)
			for _, g := range resp.Groups {
				listed[g.Group] = kadm.ListedGroup{Coordinator: shard.Meta.NodeID, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState}
			}
		}
		if shard.Err != nil {
			failed = append(failed, kadm.ShardError{Req: shard.Req, Err: shard.Err, Broker: shard.Meta})
		}
	}
	if len(failed) > 0 {
		return listed, &kadm.ShardErrors{Name: kmsg.ListGroups.Name(), AllFailed: len(failed) == len(shards), Errs: failed}
	}
	return listed, nil
}
