package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (s *scene) topicPage(cursor string, partition int32, topics ...string) kmsg.Request {
	type topic = kmsg.DescribeTopicPartitionsRequestTopic
	return &kmsg.DescribeTopicPartitionsRequest{
		Topics: mapped(topics, func(name string) topic { return topic{Topic: name} }),
		Cursor: &kmsg.DescribeTopicPartitionsRequestCursor{Topic: cursor, Partition: partition},
	}
}

func metadataEdges() []edgeCase {
	topic := (*scene).withTopic
	byID := func(name *string) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request {
			return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: name, TopicID: s.id}}}
		}
	}
	return []edgeCase{
		{name: "Metadata by id with an empty name", version: 12, setup: topic, request: byID(new("")), shows: `"Leader":`},
		{name: "Metadata by id before version 12", version: 11, setup: topic, request: byID(nil), want: kerr.InvalidRequest},
		{name: "Metadata of an empty name", version: 12, request: byID(new("")), want: kerr.InvalidTopicException},
		{name: "Metadata of a topic twice", version: 12, setup: topic, shows: `"Leader":`,
			request: func(s *scene) kmsg.Request { return metadataRequest(s.topic, s.topic) }},
		{name: "DescribeTopicPartitions after the cursor's topic is gone", setup: topic, want: kerr.UnknownTopicOrPartition, shows: `"LeaderID":`,
			request: func(s *scene) kmsg.Request { return s.topicPage("gone", 5, "gone", s.topic) }},
		{name: "DescribeTopicPartitions with a cursor in another topic", setup: topic, want: kerr.InvalidRequest,
			request: func(s *scene) kmsg.Request { return s.topicPage("other", 0, s.topic) }},
		{name: "DescribeTopicPartitions with a negative cursor", setup: topic, want: kerr.InvalidRequest,
			request: func(s *scene) kmsg.Request { return s.topicPage(s.topic, -1, s.topic) }},
		{name: "DescribeTopicPartitions of an empty name", want: kerr.InvalidTopicException, shows: `"AuthorizedOperations":3576`,
			request: func(s *scene) kmsg.Request { return s.topicPage("", 0, "") }},
	}
}

func topicEdges() []edgeCase {
	topic := (*scene).withTopic
	create := func(edit func(*kmsg.CreateTopicsRequestTopic)) func(*scene) kmsg.Request {
		return edited(func(s *scene) kmsg.Request { return createRequest(s.topic) }, func(b *kmsg.CreateTopicsRequest) { edit(&b.Topics[0]) })
	}
	remove := func(name *string) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request { return deleteRequest(name, s.id) }
	}
	grow := func(count int32, given []kmsg.CreatePartitionsRequestTopicAssignment) func(*scene) kmsg.Request {
		return edited(func(s *scene) kmsg.Request { return growRequest(s.topic, count) }, func(b *kmsg.CreatePartitionsRequest) { b.Topics[0].Assignment = given })
	}
	move := func(replicas []int32) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request {
			return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 10_000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
				Topic: s.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Replicas: replicas}},
			}}}
		}
	}
	logDirs := func(partitions ...int32) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request {
			return &kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{{Topic: s.topic, Partitions: partitions}}}
		}
	}
	type newTopic = kmsg.CreateTopicsRequestTopic
	none := []kmsg.CreatePartitionsRequestTopicAssignment{}
	return []edgeCase{
		{name: "CreateTopics of nothing", version: 7, request: fixed(createRequest())},
		{name: "CreateTopics of an empty name", version: 7, request: fixed(createRequest("")), want: kerr.InvalidTopicException},
		{name: "CreateTopics of the metadata log", version: 7, request: fixed(createRequest(metadataTopic)), want: kerr.InvalidRequest},
		{name: "CreateTopics of a name twice", version: 7, request: fixed(createRequest("twice", "twice")), want: kerr.InvalidRequest},
		{name: "CreateTopics with no partitions", version: 7, request: create(func(q *newTopic) { q.NumPartitions = 0 }), want: kerr.InvalidPartitions},
		{name: "CreateTopics with no replicas", version: 7, request: create(func(q *newTopic) { q.ReplicationFactor = 0 }), want: kerr.InvalidReplicationFactor},
		{name: "CreateTopics with a null config", version: 7, want: kerr.InvalidConfig,
			request: create(func(q *newTopic) { q.Configs = []kmsg.CreateTopicsRequestTopicConfig{{Name: "retention.ms"}} })},
		{name: "CreateTopics with a config twice", version: 7, shows: `"70002"`, hides: `"70001"`,
			request: create(func(q *newTopic) { q.Configs = newConfigs("retention.ms", "70001", "retention.ms", "70002") })},
		{name: "DeleteTopics of an empty name", version: 6, request: remove(new("")), want: kerr.UnknownTopicOrPartition},
		{name: "DeleteTopics of an id with an empty name", version: 6, setup: topic, request: remove(new("")), want: kerr.InvalidRequest},
		{name: "DeleteTopics of neither name nor id", version: 6, request: remove(nil), want: kerr.InvalidRequest},
		{name: "CreatePartitions with a null assignment", version: 3, setup: topic, request: grow(2, nil)},
		{name: "CreatePartitions with an empty assignment", version: 3, setup: topic, request: grow(2, none), want: kerr.InvalidReplicaAssignment},
		{name: "CreatePartitions to zero", version: 3, setup: topic, request: grow(0, none), want: kerr.InvalidPartitions},
		{name: "AlterPartitionReassignments to null", version: 1, setup: topic, request: move(nil), want: kerr.NoReassignmentInProgress},
		{name: "AlterPartitionReassignments to no replicas", version: 1, setup: topic, request: move([]int32{}), want: kerr.InvalidReplicaAssignment},
		{name: "DescribeLogDirs of a partition twice", version: 4, setup: topic, request: logDirs(0, 0), shows: `"OffsetLag"`},
		{name: "DescribeLogDirs of no partitions", version: 4, setup: topic, request: logDirs(), hides: `"OffsetLag"`},
		{name: "ElectLeaders of no topics", version: 2, setup: topic, hides: `"Partition"`,
			request: fixed(&kmsg.ElectLeadersRequest{Topics: []kmsg.ElectLeadersRequestTopic{}})},
		{name: "DescribeProducers of an empty name", want: kerr.InvalidTopicException,
			request: fixed(&kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Partitions: []int32{0}}}})},
		{name: "DescribeProducers with an entry for each partition", want: kerr.UnknownTopicOrPartition, shows: `"Partition":`, times: 6,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DescribeProducersRequest{Topics: mapped(sixPartitions, func(p int32) kmsg.DescribeProducersRequestTopic {
					return kmsg.DescribeProducersRequestTopic{Topic: s.topic, Partitions: []int32{p}}
				})}
			}},
	}
}

// sixPartitions are more than repeatsKept.
var sixPartitions = []int32{0, 1, 2, 3, 4, 5}

func recordEdges() []edgeCase {
	topic := (*scene).withTopic
	type produce = kmsg.ProduceRequest
	type fetch = kmsg.FetchRequest
	type list = kmsg.ListOffsetsRequest
	write := func(s *scene) *produce { return produceRequest(s.topic, s.id, 0, batchOf("d")) }
	read := func(s *scene) *fetch {
		req := fetchRequest(s.topic, s.id, 0, 0)
		req.MaxWaitMillis = 600_000 // longer than the test waits
		return req
	}
	trim := func(offset int64) func(*scene) kmsg.Request {
		return func(s *scene) kmsg.Request {
			return &kmsg.DeleteRecordsRequest{Topics: []kmsg.DeleteRecordsRequestTopic{{
				Topic: s.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}},
			}}}
		}
	}
	const records = `"RecordBatches":"AAAA`
	return []edgeCase{
		{name: "Produce of no topics", version: 9, request: edited(write, func(b *produce) { b.Topics = nil })},
		{name: "Produce of no partitions", version: 9, setup: topic, request: edited(write, func(b *produce) { b.Topics[0].Partitions = nil })},
		{name: "Produce of empty records", version: 9, setup: topic, want: kerr.InvalidRecord,
			request: edited(write, func(b *produce) { b.Topics[0].Partitions[0].Records = []byte{} })},
		{name: "Produce with an empty transactional id", version: 12, setup: topic, shows: `"BaseOffset":3`,
			request: edited(write, func(b *produce) { b.TransactionID = new("") })},
		{name: "Produce with no timeout", version: 9, setup: topic, request: edited(write, func(b *produce) { b.TimeoutMillis = 0 })},
		{name: "Produce to the zero id", version: 13, request: edited(write, func(*produce) {}), want: kerr.UnknownTopicID},
		{name: "Fetch of no topics", version: 12, request: edited(read, func(b *fetch) { b.Topics = nil })},
		{name: "Fetch of the zero id", version: 13, request: edited(read, func(*fetch) {}), want: kerr.UnknownTopicID},
		{name: "Fetch of no bytes", version: 12, setup: topic, request: edited(read, func(b *fetch) { b.MaxBytes = 0 }), shows: records},
		{name: "Fetch of no bytes of the partition", version: 12, setup: topic, shows: records,
			request: edited(read, func(b *fetch) { b.Topics[0].Partitions[0].PartitionMaxBytes = 0 })},
		{name: "Fetch at the end with no minimum", version: 12, setup: topic, hides: records,
			request: edited(read, func(b *fetch) { b.MinBytes, b.Topics[0].Partitions[0].FetchOffset = 0, 3 })},
		{name: "Fetch at the end with a negative wait", version: 12, setup: topic, hides: records,
			request: edited(read, func(b *fetch) { b.MaxWaitMillis, b.Topics[0].Partitions[0].FetchOffset = -1, 3 })},
		{name: "Fetch at a negative offset", version: 12, setup: topic, want: kerr.OffsetOutOfRange,
			request: edited(read, func(b *fetch) { b.Topics[0].Partitions[0].FetchOffset = -1 })},
		{name: "Fetch of a partition twice in a session", version: 12, setup: topic, shows: records,
			request: edited(read, func(b *fetch) { b.SessionEpoch, b.Topics = initialEpoch, slices.Repeat(b.Topics, 2) })},
		{name: "ListOffsets at time zero", version: 7, setup: topic, shows: `"Offset":0`,
			request: edited((*scene).endOffset, func(b *list) { b.Topics[0].Partitions[0].Timestamp = 0 })},
		{name: "ListOffsets of an empty name", version: 7, want: kerr.UnknownTopicOrPartition, shows: `"Timestamp":-1,"Offset":-1,"LeaderEpoch":-1`,
			request: fixed(offsetRequest("", offsetLatest))},
		{name: "ListOffsets of a partition twice", version: 7, setup: topic, want: kerr.InvalidRequest,
			request: edited((*scene).endOffset, func(b *list) { b.Topics = slices.Repeat(b.Topics, 2) })},
		{name: "DeleteRecords below zero", version: 2, setup: topic, request: trim(0), shows: `"LowWatermark":0`},
		{name: "DeleteRecords below -2", version: 2, setup: topic, request: trim(-2), want: kerr.OffsetOutOfRange},
		{name: "OffsetForLeaderEpoch of epoch -1", version: 4, setup: topic, shows: `"LeaderEpoch":-1,"EndOffset":-1`,
			request: func(s *scene) kmsg.Request {
				return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
					Topic: s.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: -1}},
				}}}
			}},
	}
}

func clusterEdges() []edgeCase {
	type component = kmsg.DescribeClientQuotasRequestComponent
	quotas := func(list ...component) func(*scene) kmsg.Request {
		return fixed(&kmsg.DescribeClientQuotasRequest{Components: list})
	}
	quota := func(user string, op kmsg.AlterClientQuotasRequestEntryOp) func(*scene) kmsg.Request {
		return fixed(&kmsg.AlterClientQuotasRequest{ValidateOnly: true, Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: &user}}, Ops: []kmsg.AlterClientQuotasRequestEntryOp{op},
		}}})
	}
	type op = kmsg.AlterClientQuotasRequestEntryOp
	feature := func(name string, kind int8) func(*scene) kmsg.Request {
		return fixed(&kmsg.UpdateFeaturesRequest{TimeoutMillis: 10_000, ValidateOnly: true, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{
			{Feature: name, MaxVersionLevel: 1, UpgradeType: kind},
		}})
	}
	noHost := allow("User:nobody", kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, "orders")
	noHost.Host = ""
	return []edgeCase{
		{name: "DescribeClientQuotas of the default with a name", version: 1, want: kerr.InvalidRequest,
			request: quotas(component{EntityType: "user", MatchType: 1, Match: new("")})},
		{name: "DescribeClientQuotas of ip and user", version: 1, want: kerr.InvalidRequest,
			request: quotas(component{EntityType: "user", MatchType: 2}, component{EntityType: "ip", MatchType: 2})},
		{name: "DescribeClientQuotas without a match", version: 1, shows: `"Entries":[]`, request: quotas(component{EntityType: "user", Match: new("")})},
		{name: "AlterClientQuotas of an empty name", version: 1, request: quota("", op{Key: "producer_byte_rate", Value: 1}), want: kerr.InvalidRequest},
		{name: "AlterClientQuotas to zero", version: 1, request: quota("u", op{Key: "producer_byte_rate"}), want: kerr.InvalidRequest},
		{name: "AlterClientQuotas to half a byte", version: 1, request: quota("u", op{Key: "producer_byte_rate", Value: 0.5}), want: kerr.InvalidRequest},
		{name: "AlterClientQuotas to half a percent", version: 1, request: quota("u", op{Key: "request_percentage", Value: 0.5})},
		{name: "AlterClientQuotas removing an unknown key", version: 1, request: quota("u", op{Key: "unknown", Remove: true})},
		{name: "UpdateFeatures of an empty name", version: 2, request: feature("", upgrade), want: kerr.InvalidUpdateVersion},
		{name: "UpdateFeatures of type zero", version: 2, request: feature("group.version", 0), want: kerr.InvalidUpdateVersion},
		{name: "UpdateFeatures down to the same level", version: 2, request: feature("group.version", safeDowngrade)},
		{name: "CreateAcls with an empty host", version: 3, acls: true, want: kerr.InvalidRequest,
			request: fixed(&kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{noHost}})},
		{name: "DeleteAcls of no filters", version: 3, acls: true, request: fixed(&kmsg.DeleteACLsRequest{})},
		{name: "DescribeUserScramCredentials of an empty name", want: kerr.ResourceNotFound,
			request: fixed(&kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{}}})},
		{name: "DescribeCluster of endpoint type zero", version: 1, request: fixed(&kmsg.DescribeClusterRequest{}), want: kerr.UnsupportedEndpointType},
	}
}
