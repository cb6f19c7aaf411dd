// Package coordwait waits for a group, share or transaction coordinator. franz-go does not repeat a
// failed FindCoordinator, which is how a new Kafka answers while it creates its internal topics.
package coordwait

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/backoff"
	"github.com/sluicehq/sluice/internal/task"
)

var pauses = backoff.Policy{Min: 50 * time.Millisecond, Max: 500 * time.Millisecond}

// NotReady reports whether err says that a coordinator is loading, moving or not yet elected.
func NotReady(err error) bool {
	return errors.Is(err, kerr.CoordinatorLoadInProgress) || errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, ErrNoCoordinator)
}

// For is the rule that retries while a coordinator is not ready, for up to limit.
func For(limit time.Duration) backoff.Rule { return pauses.For(limit).If(NotReady) }

// ListGroups asks each broker for the groups that match filter. With an error they may not be all.
//
// It differs from kadm's in two ways. It keeps the groups of an answer that has an error, as every
// node's has while one coordinator is offline. And it does not ask that broker again, as the missing
// groups may turn up on one that has answered before.
func ListGroups(ctx context.Context, client *kgo.Client, filter kmsg.ListGroupsRequest) (kadm.ListedGroups, error) {
	listed := kadm.ListedGroups{}
	return listed, askEachBroker(ctx, client, func() kmsg.Request { return new(filter) }, func(broker int32, answer kmsg.Response) error {
		resp := answer.(*kmsg.ListGroupsResponse)
		for _, g := range resp.Groups {
			listed[g.Group] = kadm.ListedGroup{Coordinator: broker, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// ListTransactions is ListGroups for the transactional ids in one of states, or in any.
func ListTransactions(ctx context.Context, client *kgo.Client, states ...string) (kadm.ListedTransactions, error) {
	filter := kmsg.NewListTransactionsRequest()
	filter.StateFilters = states
	listed := kadm.ListedTransactions{}
	return listed, askEachBroker(ctx, client, func() kmsg.Request { return new(filter) }, func(broker int32, answer kmsg.Response) error {
		resp := answer.(*kmsg.ListTransactionsResponse)
		for _, t := range resp.TransactionStates {
			listed[t.TransactionalID] = kadm.ListedTransaction{Coordinator: broker, TxnID: t.TransactionalID, ProducerID: t.ProducerID, State: t.TransactionState}
		}
		return kerr.ErrorForCode(resp.ErrorCode)
	})
}

// askEachBroker sends each broker a request of its own, since the client sets its version, and
// hands the answers to add, one at a time. What fails at a broker is a *kadm.ShardErrors.
func askEachBroker(ctx context.Context, client *kgo.Client, request func() kmsg.Request, add func(broker int32, answer kmsg.Response) error) error {
	noTopics := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	metadata, err := noTopics.RequestWith(ctx, client) // kadm's cache would keep a dead broker
	if err != nil {
		return err
	}
	shards := task.Map(metadata.Brokers, func(b kmsg.MetadataResponseBroker) kgo.ResponseShard {
		req, broker := request(), client.Broker(int(b.NodeID))
		// Not RetriableRequest, which dials a dead broker until ctx ends. One repeat covers a closed idle connection.
		resp, err := broker.Request(ctx, req)
		if kgo.IsRetryableBrokerErr(err) {
			resp, err = broker.Request(ctx, req)
		}
		return kgo.ResponseShard{Meta: kgo.BrokerMetadata{NodeID: b.NodeID, Host: b.Host, Port: b.Port, Rack: b.Rack}, Req: req, Resp: resp, Err: err}
	})
	var failed []kadm.ShardError
	for _, shard := range shards {
		if shard.Err == nil {
			shard.Err = add(shard.Meta.NodeID, shard.Resp)
		}
		if shard.Err != nil {
			failed = append(failed, kadm.ShardError{Req: shard.Req, Err: shard.Err, Broker: shard.Meta})
		}
	}
	if len(failed) > 0 {
		return &kadm.ShardErrors{Name: kmsg.NameForKey(failed[0].Req.Key()), AllFailed: len(failed) == len(shards), Errs: failed}
	}
	return nil
}

// ErrNoCoordinator says that a list would be incomplete.
var ErrNoCoordinator = errors.New("a coordinator is being elected")

// ListWhole calls list, and fails unless each partition of an internal topic had one leader
// meanwhile. A node lists only what it coordinates, so what has no coordinator would go unnoticed.
func ListWhole(ctx context.Context, client *kgo.Client, topic string, list func() error) error {
	return ListAllBut(ctx, client, topic, nil, list)
}

// ListAllBut is ListWhole without the partitions that are known to be offline, of which every node may complain.
func ListAllBut(ctx context.Context, client *kgo.Client, topic string, offline []int32, list func() error) error {
	before, err := leaderEpochs(ctx, client, topic, offline)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil // it is created at its first use
	}
	if err == nil {
		err = list()
	}
	if err != nil && (len(offline) == 0 || !onlyUnavailable(err)) {
		return err
	}
	after, err := leaderEpochs(ctx, client, topic, offline)
	if err == nil && !maps.Equal(before, after) {
		return ErrNoCoordinator
	}
	return err
}

// onlyUnavailable reports that all brokers have answered, and have said no more than that a coordinator is missing.
func onlyUnavailable(err error) bool {
	partial, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && !slices.ContainsFunc(partial.Errs, func(e kadm.ShardError) bool { return !errors.Is(e.Err, kerr.CoordinatorNotAvailable) })
}

func leaderEpochs(ctx context.Context, client *kgo.Client, topic string, except []int32) (map[int32]int32, error) {
	q := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	answer, err := q.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	epochs := map[int32]int32{}
	for _, t := range answer.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, err
		}
		for _, p := range t.Partitions {
			if slices.Contains(except, p.Partition) {
				continue
			}
			if p.Leader < 0 {
				return nil, ErrNoCoordinator
			}
			epochs[p.Partition] = p.LeaderEpoch
		}
	}
	return epochs, nil
}
