package kafka

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func groupEdges() []edgeCase {
	ready := (*scene).withCoordinator
	type join = kmsg.JoinGroupRequest
	type beat = kmsg.ConsumerGroupHeartbeatRequest
	joins := func(edit func(*join)) func(*scene) kmsg.Request { return edited((*scene).join, edit) }
	beats := func(edit func(*beat)) func(*scene) kmsg.Request { return edited((*scene).consumerHeartbeat, edit) }
	sync := func(s *scene) kmsg.Request {
		return &kmsg.SyncGroupRequest{Group: s.group, MemberID: s.member, Generation: s.epoch}
	}
	leave := func(members ...kmsg.LeaveGroupRequestMember) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request { return &kmsg.LeaveGroupRequest{Group: s.group, Members: members} }
	}
	return []edgeCase{
		{name: "FindCoordinator of an empty key", version: 4, setup: ready, request: fixed(&kmsg.FindCoordinatorRequest{CoordinatorKeys: []string{""}})},
		{name: "FindCoordinator of no keys", version: 4, request: fixed(&kmsg.FindCoordinatorRequest{})},
		{name: "JoinGroup of an empty group", version: 7, setup: ready, request: joins(func(b *join) { b.Group = "" }), want: kerr.InvalidGroupID, shows: `"Protocol":null`},
		{name: "JoinGroup with no session", version: 7, setup: ready, request: joins(func(b *join) { b.SessionTimeoutMillis = 0 }), want: kerr.InvalidSessionTimeout},
		{name: "JoinGroup with no protocols", version: 7, setup: ready, request: joins(func(b *join) { b.Protocols = nil }), want: kerr.InconsistentGroupProtocol},
		{name: "JoinGroup with an empty instance id", version: 7, setup: ready, request: joins(func(b *join) { b.InstanceID = new("") }), shows: `"InstanceID":""`},
		{name: "SyncGroup without a protocol", version: 5, setup: (*scene).withMember, request: sync, want: kerr.InconsistentGroupProtocol},
		{name: "SyncGroup without assignments", version: 4, setup: (*scene).withMember, request: sync},
		{name: "LeaveGroup of nobody", version: 4, setup: (*scene).withMember, request: leave()},
		{name: "LeaveGroup of an empty member", version: 4, setup: (*scene).withMember, request: leave(kmsg.LeaveGroupRequestMember{}), want: kerr.UnknownMemberID},
		{name: "DescribeGroups of nothing", version: 5, request: fixed(&kmsg.DescribeGroupsRequest{})},
		{name: "DeleteGroups of a group twice", version: 2, setup: (*scene).withOffset, shows: `"Group":`,
			request: func(s *scene) kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: []string{s.group, s.group}} }},
		{name: "ListGroups of an empty state", version: 5, setup: (*scene).withOffset, hides: `"Group":`, request: fixed(&kmsg.ListGroupsRequest{StatesFilter: []string{""}})},
		{name: "ListGroups of a state in blanks", version: 5, setup: (*scene).withOffset, hides: `"Groups":null`,
			request: fixed(&kmsg.ListGroupsRequest{StatesFilter: []string{" empty "}})},
		{name: "ConsumerGroupHeartbeat of a blank member", version: 1, setup: ready, request: beats(func(b *beat) { b.MemberID = " " }), want: kerr.InvalidRequest},
		{name: "ConsumerGroupHeartbeat with a blank rack", version: 1, setup: ready, request: beats(func(b *beat) { b.RackID = new(" ") }), want: kerr.InvalidRequest},
		{name: "ConsumerGroupHeartbeat with an empty assignor", version: 1, setup: ready, want: kerr.UnsupportedAssignor,
			request: beats(func(b *beat) { b.ServerAssignor = new("") })},
		{name: "ConsumerGroupHeartbeat with no topics", version: 1, setup: ready, hides: `"Assignment":null`,
			request: beats(func(b *beat) { b.SubscribedTopicNames = []string{} })},
		{name: "ConsumerGroupHeartbeat with an empty pattern", version: 1, setup: ready,
			request: beats(func(b *beat) { b.SubscribedTopicNames, b.SubscribedTopicRegex = nil, new("") })},
		{name: "ConsumerGroupDescribe of an empty group", version: 1, setup: ready, want: kerr.InvalidGroupID,
			request: fixed(&kmsg.ConsumerGroupDescribeRequest{Groups: []string{""}})},
	}
}

func offsetEdges() []edgeCase {
	offset := (*scene).withOffset
	type commit = kmsg.OffsetCommitRequest
	type fetch = kmsg.OffsetFetchRequest
	commits := func(edit func(*commit)) func(*scene) kmsg.Request {
		return edited(func(s *scene) *commit { return s.commitOffset(1) }, edit)
	}
	metadata := func(text string) func(*scene) kmsg.Request {
		return commits(func(b *commit) { b.Topics[0].Partitions[0].Metadata = &text })
	}
	entryForEach := edited((*scene).offsets, func(b *fetch) {
		name := b.Topics[0].Topic
		b.Topics, b.Groups[0].Topics = nil, nil
		for _, p := range sixPartitions {
			b.Topics = append(b.Topics, kmsg.OffsetFetchRequestTopic{Topic: name, Partitions: []int32{p}})
			b.Groups[0].Topics = append(b.Groups[0].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: name, Partitions: []int32{p}})
		}
	})
	return []edgeCase{
		{name: "OffsetCommit to the zero id", version: 10, setup: offset, want: kerr.UnknownTopicID, request: commits(func(b *commit) { b.Topics[0].TopicID = [16]byte{} })},
		{name: "OffsetCommit to an empty name by a stranger", version: 9, setup: offset, want: kerr.UnknownTopicOrPartition,
			request: commits(func(b *commit) { b.Topics[0].Topic, b.Generation = "", 7 })},
		{name: "OffsetCommit with generation zero", version: 9, setup: offset, want: kerr.UnknownMemberID, request: commits(func(b *commit) { b.Generation = 0 })},
		{name: "OffsetCommit with the most metadata", version: 9, setup: offset, request: metadata(strings.Repeat("é", 4096))},
		{name: "OffsetCommit with more", version: 9, setup: offset, request: metadata(strings.Repeat("é", 4097)), want: kerr.OffsetMetadataTooLarge},
		{name: "OffsetFetch of null metadata", version: 9, setup: offset, request: (*scene).offsets, shows: `"Metadata":""`},
		{name: "OffsetFetch of the zero id", version: 10, setup: offset, want: kerr.UnknownTopicID,
			request: edited((*scene).offsets, func(b *fetch) { b.Groups[0].Topics[0].TopicID = [16]byte{} })},
		{name: "OffsetFetch of no topics", version: 7, setup: offset, hides: `"Offset":`,
			request: edited((*scene).offsets, func(b *fetch) { b.Topics = b.Topics[:0] })},
		{name: "OffsetFetch of no topics of a group", version: 9, setup: offset, hides: `"Offset":`,
			request: edited((*scene).offsets, func(b *fetch) { b.Groups[0].Topics = b.Groups[0].Topics[:0] })},
		{name: "OffsetFetch with an entry for each partition", version: 7, setup: offset, request: entryForEach, shows: `"Offset":`, times: 6},
		{name: "OffsetFetch with an entry for each partition of a group", version: 9, setup: offset, request: entryForEach, shows: `"Offset":`, times: 6},
		{name: "OffsetDelete of an empty group", setup: offset, request: fixed(&kmsg.OffsetDeleteRequest{}), want: kerr.InvalidGroupID},
	}
}

func shareEdges() []edgeCase {
	share := (*scene).withShareOffset
	type describe = kmsg.DescribeShareGroupOffsetsRequest
	all := edited((*scene).shareOffsets, func(b *describe) { b.Groups[0].Topics = nil })
	const none = `"StartOffset":-1`
	return []edgeCase{
		{name: "ShareGroupHeartbeat with a blank rack", version: 1, setup: share, want: kerr.InvalidRequest,
			request: edited((*scene).shareHeartbeat, func(b *kmsg.ShareGroupHeartbeatRequest) { b.RackID = new(" ") })},
		{name: "ShareFetch of a null group", version: 1, setup: share, want: kerr.InvalidRequest,
			request: edited((*scene).shareFetch, func(b *kmsg.ShareFetchRequest) { b.GroupID = nil })},
		{name: "DescribeShareGroupOffsets of no group", version: 1, setup: (*scene).withCoordinator, request: all, hides: `"StartOffset"`},
		{name: "DescribeShareGroupOffsets of a classic group", version: 1, setup: (*scene).withOffset, request: (*scene).shareOffsets, shows: none},
		{name: "DescribeShareGroupOffsets of no topics", version: 1, setup: share, hides: `"StartOffset"`,
			request: edited((*scene).shareOffsets, func(b *describe) { b.Groups[0].Topics = b.Groups[0].Topics[:0] })},
		{name: "DescribeShareGroupOffsets of an empty name", version: 1, setup: share, shows: none,
			request: edited((*scene).shareOffsets, func(b *describe) { b.Groups[0].Topics[0].Topic = "" })},
		{name: "DescribeShareGroupOffsets beyond the last partition", version: 1, setup: share, shows: none,
			request: edited((*scene).shareOffsets, func(b *describe) { b.Groups[0].Topics[0].Partitions[0] = 1 })},
		{name: "DeleteShareGroupOffsets of a topic without any", setup: share, want: kerr.UnknownTopicOrPartition,
			request: func(s *scene) kmsg.Request {
				s.createTopic(s.topic + "unread")
				return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: s.topic + "unread"}}}
			}},
	}
}

func txnEdges() []edgeCase {
	producer := (*scene).withProducer
	type start = kmsg.InitProducerIDRequest
	inits := func(edit func(*start)) func(*scene) kmsg.Request { return edited((*scene).initProducer, edit) }
	return []edgeCase{
		{name: "InitProducerId of an empty id", version: 4, setup: producer, request: inits(func(b *start) { b.TransactionalID = new("") }), want: kerr.InvalidRequest},
		{name: "InitProducerId with no timeout", version: 4, setup: producer, want: kerr.InvalidTransactionTimeout,
			request: inits(func(b *start) { b.TransactionTimeoutMillis = 0 })},
		{name: "InitProducerId with an epoch alone", version: 4, want: kerr.InvalidRequest, shows: `"ProducerEpoch":-1`,
			request: inits(func(b *start) { b.TransactionalID, b.ProducerEpoch = nil, 0 })},
		{name: "AddPartitionsToTxn of an empty id", version: 3, setup: (*scene).withTransaction, want: kerr.InvalidRequest,
			request: edited((*scene).addPartition, func(b *kmsg.AddPartitionsToTxnRequest) { b.TransactionalID = "" })},
		{name: "AddPartitionsToTxn of no topics", version: 3, setup: (*scene).withTransaction,
			request: edited((*scene).addPartition, func(b *kmsg.AddPartitionsToTxnRequest) { b.Topics = nil })},
		{name: "TxnOffsetCommit with an instance id alone", version: 5, want: kerr.UnknownMemberID,
			setup: func(s *scene) { s.withConsumer(); s.withProducer() },
			request: func(s *scene) kmsg.Request {
				return &kmsg.TxnOffsetCommitRequest{
					TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch,
					Group: s.group, Generation: -1, InstanceID: new("instance"),
					Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: s.topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{}}}},
				}
			}},
		{name: "EndTxn of an empty id", version: 3, setup: producer, request: fixed(&kmsg.EndTxnRequest{}), want: kerr.InvalidRequest},
		{name: "DescribeTransactions of an empty id", setup: producer, want: kerr.InvalidRequest,
			request: fixed(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{""}})},
		{name: "ListTransactions with a bad pattern", version: 2, setup: producer, want: kerr.InvalidRegularExpression,
			request: fixed(&kmsg.ListTransactionsRequest{TransactionalIDPattern: new("a)(b")})},
		{name: "ListTransactions by age of one that never began", version: 2, setup: producer, shows: `"TransactionState":"Empty"`,
			request: func(s *scene) kmsg.Request {
				return &kmsg.ListTransactionsRequest{DurationFilterMillis: 60_000, ProducerIDFilters: []int64{s.producer.ProducerID}, TransactionalIDPattern: new("")}
			}},
	}
}
