package kafka

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// aclCase is a request and the ACLs that it needs. It is written from Apache Kafka's
// behaviour, not derived from apis.go.
type aclCase struct {
	key      kmsg.Key
	variant  string
	from, to int16 // its versions, where they are not all; to 0: up to the newest
	needs    []need
	setup    func(*scene)
	request  func(*scene) kmsg.Request
	// shows is text in the JSON of an allowed response that no denied one has.
	shows string
	// effect asks for state that the allowed request changes and a denied one does not.
	effect func(*scene) kmsg.Request
	// fails are errors that an allowed request may get, for other reasons than ACLs.
	fails []*kerr.Error
}

// need is an ACL on the scene's resource of a type, and the error without it.
type need struct {
	op  acl.Operation
	on  acl.ResourceType
	err *kerr.Error   // nil: something is left out instead
	or  acl.Operation // on the same resource, would do as well
}

func topicACL(op acl.Operation) need {
	return need{op: op, on: acl.Topic, err: kerr.TopicAuthorizationFailed}
}

func groupACL(op acl.Operation) need {
	return need{op: op, on: acl.Group, err: kerr.GroupAuthorizationFailed}
}

func txnACL(op acl.Operation) need {
	return need{op: op, on: acl.TransactionalID, err: kerr.TransactionalIDAuthorizationFailed}
}

func clusterACL(op acl.Operation) need {
	return need{op: op, on: acl.Cluster, err: kerr.ClusterAuthorizationFailed}
}

func (n need) gives(err *kerr.Error) need { n.err = err; return n }
func (n need) hides() need                { return n.gives(nil) }

func all(needs ...need) []need { return needs }

func fixed(req kmsg.Request) func(*scene) kmsg.Request {
	return func(*scene) kmsg.Request { return req }
}

func topicCases() []aclCase {
	withTopic := (*scene).withTopic
	fetch := func(s *scene) kmsg.Request { return fetchRequest(s.topic, s.id, 0, 0) }
	autoCreate := func(s *scene) kmsg.Request {
		return &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &s.topic}}}
	}
	create := func(s *scene) kmsg.Request { return createRequest(s.topic) }
	remove := func(s *scene) kmsg.Request {
		return &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{s.topic}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &s.topic}}}
	}
	epochEnd := func(s *scene) kmsg.Request {
		return &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: s.topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{
				CurrentLeaderEpoch: -1, LeaderEpoch: must[*kmsg.MetadataResponse](s, 12, s.describeTopic()).Topics[0].Partitions[0].LeaderEpoch,
			}},
		}}}
	}
	forTopic := kerr.TopicAuthorizationFailed
	asReplica := all(clusterACL(acl.ClusterAction).gives(forTopic))
	noReplica := []*kerr.Error{kerr.NotLeaderForPartition} // Apache Kafka knows that 7 is none; sluice serves it as a consumer
	return []aclCase{
		{key: kmsg.Produce, needs: all(topicACL(acl.Write)), setup: withTopic, effect: (*scene).endOffset,
			request: func(s *scene) kmsg.Request { return produceRequest(s.topic, s.id, 0, batchOf("d")) }},
		{key: kmsg.Fetch, needs: all(topicACL(acl.Read)), setup: withTopic, request: fetch, shows: `"RecordBatches":"AAAA`},
		{key: kmsg.Fetch, variant: "as a replica", to: 14, needs: asReplica, setup: withTopic, fails: noReplica,
			request: func(s *scene) kmsg.Request {
				req := fetchRequest(s.topic, s.id, 0, 0)
				req.ReplicaID = 7
				return req
			}},
		{key: kmsg.Fetch, variant: "with a replica state", from: 15, needs: asReplica, setup: withTopic, fails: noReplica,
			request: func(s *scene) kmsg.Request {
				req := fetchRequest(s.topic, s.id, 0, 0)
				req.ReplicaState.ID = 7
				return req
			}},
		{key: kmsg.ListOffsets, needs: all(topicACL(acl.Describe)), setup: withTopic, request: (*scene).endOffset, shows: `"Offset":3`},
		{key: kmsg.OffsetForLeaderEpoch, needs: all(topicACL(acl.Describe)), setup: withTopic, request: epochEnd, shows: `"EndOffset":3`},
		{key: kmsg.OffsetForLeaderEpoch, variant: "as a broker", needs: all(clusterACL(acl.ClusterAction).gives(forTopic)), setup: withTopic,
			request: epochEnd, shows: `"EndOffset":3`},
		{key: kmsg.Metadata, needs: all(topicACL(acl.Describe)), setup: withTopic, request: (*scene).describeTopic, shows: `"Leader":`},
		{key: kmsg.Metadata, variant: "by id", from: 12, needs: all(topicACL(acl.Describe)), setup: withTopic, shows: `"Topic":"topic`,
			request: func(s *scene) kmsg.Request {
				return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{TopicID: s.id}}}
			}},
		{key: kmsg.Metadata, variant: "of a missing topic", from: 4, needs: all(topicACL(acl.Describe)), request: (*scene).describeTopic,
			shows: `"ErrorCode":3`, fails: []*kerr.Error{kerr.UnknownTopicOrPartition}},
		{key: kmsg.Metadata, variant: "of all topics", needs: all(topicACL(acl.Describe).hides()), setup: withTopic,
			request: fixed(&kmsg.MetadataRequest{}), shows: `"Topic":"`},
		{key: kmsg.Metadata, variant: "creating a topic", needs: all(topicACL(acl.Create), topicACL(acl.Describe)),
			request: autoCreate, effect: (*scene).describeTopic},
		{key: kmsg.Metadata, variant: "creating any topic", needs: all(clusterACL(acl.Create).gives(forTopic), need{op: acl.Describe, on: acl.Topic, err: forTopic, or: acl.Create}),
			request: autoCreate, effect: (*scene).describeTopic},
		{key: kmsg.DescribeTopicPartitions, needs: all(topicACL(acl.Describe)), setup: withTopic, shows: `"LeaderID":`,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10, Topics: []kmsg.DescribeTopicPartitionsRequestTopic{{Topic: s.topic}}}
			}},
		{key: kmsg.DescribeTopicPartitions, variant: "of all topics", needs: all(topicACL(acl.Describe).hides()), setup: withTopic,
			request: fixed(&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}), shows: `"Topic":"`},
		{key: kmsg.CreateTopics, needs: all(topicACL(acl.Create)), request: create, effect: (*scene).describeTopic, to: 4},
		{key: kmsg.CreateTopics, variant: "of any name", needs: all(clusterACL(acl.Create).gives(forTopic)), request: create, effect: (*scene).describeTopic, to: 4},
		{key: kmsg.CreateTopics, variant: "with its configs", from: 5, needs: all(topicACL(acl.Create), topicACL(acl.DescribeConfigs)), shows: "cleanup.policy",
			request: func(s *scene) kmsg.Request {
				req := createRequest(s.topic)
				req.ValidateOnly = true
				return req
			}},
		{key: kmsg.DeleteTopics, needs: all(topicACL(acl.Delete)), setup: withTopic, request: remove, effect: (*scene).describeTopic},
		{key: kmsg.DeleteTopics, variant: "of any name", needs: all(clusterACL(acl.Delete).gives(forTopic)), setup: withTopic, request: remove, effect: (*scene).describeTopic},
		{key: kmsg.DeleteTopics, variant: "by id", from: 6, needs: all(topicACL(acl.Delete)), setup: withTopic, effect: (*scene).describeTopic,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteTopicsRequestTopic{{TopicID: s.id}}}
			}},
		{key: kmsg.CreatePartitions, needs: all(topicACL(acl.Alter)), setup: withTopic, effect: (*scene).describeTopic,
			request: func(s *scene) kmsg.Request {
				return &kmsg.CreatePartitionsRequest{TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: s.topic, Count: 2}}}
			}},
		{key: kmsg.DeleteRecords, needs: all(topicACL(acl.Delete)), setup: withTopic, effect: (*scene).startOffset,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DeleteRecordsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteRecordsRequestTopic{{
					Topic: s.topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 2}},
				}}}
			}},
	}
}

func groupCases() []aclCase {
	read, describe := groupACL(acl.Read), groupACL(acl.Describe)
	withMember, withOffset := (*scene).withMember, (*scene).withOffset
	listGroups := fixed(&kmsg.ListGroupsRequest{})
	return []aclCase{
		{key: kmsg.FindCoordinator, needs: all(describe), shows: `"Host":"127`,
			request: func(s *scene) kmsg.Request { return s.findCoordinator(groupCoordinator, s.group) }},
		{key: kmsg.JoinGroup, needs: all(read), setup: (*scene).withCoordinator, request: (*scene).join, effect: (*scene).describeGroup},
		{key: kmsg.SyncGroup, needs: all(read), setup: withMember, effect: (*scene).describeGroup,
			request: func(s *scene) kmsg.Request {
				return &kmsg.SyncGroupRequest{Group: s.group, MemberID: s.member, Generation: s.epoch, ProtocolType: new("test"), Protocol: new("test")}
			}},
		{key: kmsg.Heartbeat, needs: all(read), setup: withMember,
			request: func(s *scene) kmsg.Request {
				return &kmsg.HeartbeatRequest{Group: s.group, MemberID: s.member, Generation: s.epoch}
			}},
		{key: kmsg.LeaveGroup, needs: all(read), setup: withMember, effect: (*scene).describeGroup,
			request: func(s *scene) kmsg.Request {
				return &kmsg.LeaveGroupRequest{Group: s.group, MemberID: s.member, Members: []kmsg.LeaveGroupRequestMember{{MemberID: s.member}}}
			}},
		{key: kmsg.DescribeGroups, needs: all(describe), setup: withMember, request: (*scene).describeGroup, shows: `"ClientID":"test"`},
		{key: kmsg.ListGroups, needs: all(describe.hides()), setup: withMember, request: listGroups, shows: `"Group":"`},
		{key: kmsg.ListGroups, variant: "of the cluster", needs: all(clusterACL(acl.Describe).hides()), setup: withMember, request: listGroups, shows: `"Group":"`},
		{key: kmsg.DeleteGroups, needs: all(groupACL(acl.Delete)), setup: withOffset, effect: (*scene).offsets,
			request: func(s *scene) kmsg.Request { return &kmsg.DeleteGroupsRequest{Groups: []string{s.group}} }},
		{key: kmsg.OffsetCommit, needs: all(read, topicACL(acl.Read)), setup: withOffset, effect: (*scene).offsets,
			request: func(s *scene) kmsg.Request { return s.commitOffset(3) }},
		{key: kmsg.OffsetFetch, needs: all(describe, topicACL(acl.Describe)), setup: withOffset, request: (*scene).offsets, shows: `"Offset":2`},
		{key: kmsg.OffsetFetch, variant: "of all topics", from: 2, needs: all(describe, topicACL(acl.Describe).hides()), setup: withOffset, shows: `"Partitions":`,
			request: func(s *scene) kmsg.Request { return s.fetchOffsets(false) }},
		{key: kmsg.OffsetDelete, needs: all(groupACL(acl.Delete), topicACL(acl.Read)), setup: withOffset, effect: (*scene).offsets,
			request: func(s *scene) kmsg.Request {
				return &kmsg.OffsetDeleteRequest{Group: s.group, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: s.topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}}
			}},
		{key: kmsg.ConsumerGroupHeartbeat, needs: all(read, topicACL(acl.Describe)), setup: (*scene).withCoordinator, effect: (*scene).describeConsumerGroup,
			request: func(s *scene) kmsg.Request { return s.consumerHeartbeat() }},
		{key: kmsg.ConsumerGroupDescribe, needs: all(describe, topicACL(acl.Describe)), setup: (*scene).withConsumer,
			request: (*scene).describeConsumerGroup, shows: memberID},
	}
}

func shareCases() []aclCase {
	read := groupACL(acl.Read)
	withOffset, withMember := (*scene).withShareOffset, (*scene).withShareMember
	return []aclCase{
		{key: kmsg.FindCoordinator, variant: "of share state", from: 6, needs: all(clusterACL(acl.ClusterAction)), fails: []*kerr.Error{kerr.InvalidRequest},
			request: func(s *scene) kmsg.Request { return s.findCoordinator(shareCoordinator, s.group+":"+memberID+":0") }},
		{key: kmsg.ShareGroupHeartbeat, needs: all(read, topicACL(acl.Describe)), setup: (*scene).withCoordinator,
			request: (*scene).shareHeartbeat, effect: (*scene).describeShareGroup},
		{key: kmsg.ShareGroupDescribe, needs: all(groupACL(acl.Describe), topicACL(acl.Describe)), setup: withMember,
			request: (*scene).describeShareGroup, shows: memberID},
		{key: kmsg.ShareFetch, needs: all(read, topicACL(acl.Read)), setup: withMember, request: (*scene).shareFetch, shows: `"Records":"AAAA`},
		{key: kmsg.ShareAcknowledge, needs: all(read, topicACL(acl.Read)), setup: withMember, effect: (*scene).shareOffsets,
			request: func(s *scene) kmsg.Request {
				s.until(func() string { return "the share fetch neither fails nor gets records" }, func() bool {
					resp := on[kmsg.Response](s.user, 1, s.shareFetch())
					return errorCodes(resp) != nil || strings.Contains(dump(resp), `"Records":"AAAA`)
				})
				return &kmsg.ShareAcknowledgeRequest{GroupID: &s.group, MemberID: new(memberID), ShareSessionEpoch: 1, Topics: []kmsg.ShareAcknowledgeRequestTopic{{
					TopicID: s.id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
						AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{LastOffset: 2, AcknowledgeTypes: []int8{1}}},
					}},
				}}}
			}},
		{key: kmsg.DescribeShareGroupOffsets, needs: all(groupACL(acl.Describe), topicACL(acl.Describe)), setup: withOffset,
			request: (*scene).shareOffsets, shows: `"StartOffset":0`},
		{key: kmsg.DescribeShareGroupOffsets, variant: "of all topics", needs: all(groupACL(acl.Describe), topicACL(acl.Describe).hides()), setup: withOffset,
			shows: `"Topic":"`,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.group}}}
			}},
		{key: kmsg.AlterShareGroupOffsets, needs: all(read, topicACL(acl.Read)), setup: withOffset, effect: (*scene).shareOffsets,
			request: func(s *scene) kmsg.Request { return s.alterShareOffset(2) }},
		{key: kmsg.DeleteShareGroupOffsets, needs: all(groupACL(acl.Delete), topicACL(acl.Read)), setup: withOffset, effect: (*scene).shareOffsets,
			request: func(s *scene) kmsg.Request {
				return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: s.topic}}}
			}},
	}
}

func transactionCases() []aclCase {
	write, state := txnACL(acl.Write), (*scene).describeTransaction
	withTransaction := (*scene).withTransaction
	withProducer := func(s *scene) { s.withOffset(); s.withProducer() }
	withRecord := func(s *scene) { s.withTransaction(); must[kmsg.Response](s, 9, s.produceInTransaction()) }
	idempotent := fixed(&kmsg.InitProducerIDRequest{ProducerID: -1, ProducerEpoch: -1})
	producers := func(s *scene) kmsg.Request {
		return &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}}
	}
	abort := func(s *scene) kmsg.Request {
		return &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{
			ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch, CoordinatorEpoch: 100,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: s.topic, Partitions: []int32{0}}},
		}}}
	}
	forCluster := kerr.ClusterAuthorizationFailed
	return []aclCase{
		{key: kmsg.FindCoordinator, variant: "of a transaction", from: 1, needs: all(txnACL(acl.Describe)), shows: `"Host":"127`,
			request: func(s *scene) kmsg.Request { return s.findCoordinator(txnCoordinator, s.txn) }},
		{key: kmsg.InitProducerID, needs: all(write), setup: (*scene).withProducer, request: (*scene).initProducer, effect: state},
		{key: kmsg.InitProducerID, variant: "for a topic's writer", needs: all(topicACL(acl.Write).gives(forCluster)), request: idempotent},
		{key: kmsg.InitProducerID, variant: "with IdempotentWrite", needs: all(clusterACL(acl.IdempotentWrite)), request: idempotent},
		{key: kmsg.Produce, variant: "in a transaction", needs: all(write, topicACL(acl.Write)), setup: withTransaction,
			request: (*scene).produceInTransaction, effect: (*scene).endOffset},
		{key: kmsg.AddPartitionsToTxn, to: 3, needs: all(write, topicACL(acl.Write)), setup: withProducer, request: (*scene).addPartition, effect: state},
		{key: kmsg.AddPartitionsToTxn, variant: "as a broker", from: 4, needs: all(clusterACL(acl.ClusterAction)), setup: withProducer,
			request: (*scene).addPartition, effect: state},
		{key: kmsg.AddOffsetsToTxn, needs: all(write, groupACL(acl.Read)), setup: withProducer, effect: state,
			request: func(s *scene) kmsg.Request {
				return &kmsg.AddOffsetsToTxnRequest{TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch, Group: s.group}
			}},
		{key: kmsg.TxnOffsetCommit, needs: all(write, groupACL(acl.Read), topicACL(acl.Read)), setup: withProducer, effect: (*scene).offsets,
			request: func(s *scene) kmsg.Request {
				return &kmsg.TxnOffsetCommitRequest{
					TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch, Group: s.group, Generation: -1,
					Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: s.topic, TopicID: s.id, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 3, LeaderEpoch: -1}}}},
				}
			}},
		{key: kmsg.EndTxn, needs: all(write), setup: withTransaction, effect: state,
			request: func(s *scene) kmsg.Request {
				return &kmsg.EndTxnRequest{TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch, Commit: true}
			}},
		{key: kmsg.WriteTxnMarkers, needs: all(need{acl.Alter, acl.Cluster, forCluster, acl.ClusterAction}), setup: withRecord, request: abort, effect: (*scene).endOffset},
		{key: kmsg.WriteTxnMarkers, variant: "as a broker", needs: all(need{acl.ClusterAction, acl.Cluster, forCluster, acl.Alter}), setup: withRecord,
			request: abort, effect: (*scene).endOffset},
		{key: kmsg.DescribeProducers, needs: all(topicACL(acl.Read)), setup: withRecord, request: producers, shows: `"ProducerID":`},
		{key: kmsg.DescribeTransactions, needs: all(txnACL(acl.Describe), topicACL(acl.Describe).hides()), setup: withTransaction, request: state, shows: `"Topic":"`},
		{key: kmsg.ListTransactions, needs: all(txnACL(acl.Describe).hides()), setup: (*scene).withProducer,
			request: fixed(&kmsg.ListTransactionsRequest{DurationFilterMillis: -1}), shows: `"TransactionalID":"`},
	}
}

// configCases are the three config APIs on each type of resource.
func configCases() (cases []aclCase) {
	for _, r := range []struct {
		kind         kmsg.ConfigResourceType
		acl          func(acl.Operation) need
		name         func(*scene) string
		setup        func(*scene)
		config       string
		first, other string
	}{
		{kmsg.ConfigResourceTypeTopic, topicACL, func(s *scene) string { return s.topic }, (*scene).withTopic, "retention.ms", "700000000", "800000000"},
		{kmsg.ConfigResourceTypeGroupConfig, groupACL, func(s *scene) string { return s.group }, nil, "consumer.session.timeout.ms", "50000", "55000"},
		{kmsg.ConfigResourceTypeBroker, clusterACL, func(*scene) string { return "" }, nil, "log.retention.ms", "700000000", "800000000"},
	} {
		describe := func(s *scene) kmsg.Request {
			return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name(s), ConfigNames: []string{r.config}}}}
		}
		variant := "of a " + r.kind.String()
		cases = append(cases,
			aclCase{key: kmsg.AlterConfigs, variant: variant, needs: all(r.acl(acl.AlterConfigs)), setup: r.setup, effect: describe,
				request: func(s *scene) kmsg.Request {
					configs := []kmsg.AlterConfigsRequestResourceConfig{{Name: r.config, Value: &r.first}}
					if r.kind == kmsg.ConfigResourceTypeBroker { // Apache Kafka refuses to reset this one
						configs = append(configs, kmsg.AlterConfigsRequestResourceConfig{Name: "min.insync.replicas", Value: new("1")})
					}
					return &kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{{ResourceType: r.kind, ResourceName: r.name(s), Configs: configs}}}
				}},
			aclCase{key: kmsg.IncrementalAlterConfigs, variant: variant, needs: all(r.acl(acl.AlterConfigs)), setup: r.setup, effect: describe,
				request: func(s *scene) kmsg.Request { return setConfig(r.kind, r.name(s), r.config, r.other) }},
			aclCase{key: kmsg.DescribeConfigs, variant: variant, needs: all(r.acl(acl.DescribeConfigs)), request: describe, shows: r.config,
				setup: func(s *scene) {
					if r.setup != nil {
						r.setup(s)
					}
					must[kmsg.Response](s, 1, setConfig(r.kind, r.name(s), r.config, r.other))
				}})
	}
	return cases
}

func setConfig(kind kmsg.ConfigResourceType, resource, name, value string) kmsg.Request {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}},
	}}}
}

func clusterCases() []aclCase {
	withTopic, alter, describe := (*scene).withTopic, all(clusterACL(acl.Alter)), all(clusterACL(acl.Describe))
	quota := func(s *scene) kmsg.Request {
		return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: &s.group}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1 << 20}},
		}}}
	}
	quotas := fixed(&kmsg.DescribeClientQuotasRequest{})
	return []aclCase{
		{key: kmsg.ApiVersions, request: fixed(versions(3))},
		{key: kmsg.DescribeCluster, needs: all(clusterACL(acl.Describe).hides()), shows: `"ClusterAuthorizedOperations":256`,
			request: fixed(&kmsg.DescribeClusterRequest{EndpointType: endpointBrokers, IncludeClusterAuthorizedOperations: true})},
		{key: kmsg.Metadata, variant: "with the cluster's operations", from: 8, to: 10, needs: all(clusterACL(acl.Describe).hides()), shows: `"AuthorizedOperations":256`,
			request: fixed(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}, IncludeClusterAuthorizedOperations: true})},
		{key: kmsg.DescribeLogDirs, needs: describe, request: fixed(&kmsg.DescribeLogDirsRequest{Topics: []kmsg.DescribeLogDirsRequestTopic{}}), shows: `"Dir":`},
		{key: kmsg.AlterReplicaLogDirs, needs: alter, setup: withTopic, fails: []*kerr.Error{kerr.LogDirNotFound},
			request: func(s *scene) kmsg.Request {
				return &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
					Dir: "/elsewhere", Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: s.topic, Partitions: []int32{0}}},
				}}}
			}},
		{key: kmsg.ElectLeaders, needs: alter, setup: withTopic, fails: []*kerr.Error{kerr.ElectionNotNeeded},
			request: func(s *scene) kmsg.Request {
				return &kmsg.ElectLeadersRequest{TimeoutMillis: 10_000, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}}
			}},
		{key: kmsg.AlterPartitionAssignments, needs: alter, setup: withTopic, fails: []*kerr.Error{kerr.NoReassignmentInProgress},
			request: func(s *scene) kmsg.Request {
				return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 10_000, AllowReplicationFactorChange: true, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{
					Topic: s.topic, Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{}},
				}}}
			}},
		{key: kmsg.ListPartitionReassignments, needs: describe, request: fixed(&kmsg.ListPartitionReassignmentsRequest{TimeoutMillis: 10_000})},
		{key: kmsg.DescribeQuorum, needs: describe, shows: `"LeaderID":`,
			request: fixed(&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: metadataTopic, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}})},
		{key: kmsg.UpdateFeatures, needs: alter,
			request: fixed(&kmsg.UpdateFeaturesRequest{TimeoutMillis: 10_000, FeatureUpdates: []kmsg.UpdateFeaturesRequestFeatureUpdate{{
				Feature: "group.version", MaxVersionLevel: 1, UpgradeType: upgrade,
			}}})},
		{key: kmsg.UnregisterBroker, needs: alter, request: fixed(&kmsg.UnregisterBrokerRequest{BrokerID: 99}), fails: []*kerr.Error{kerr.BrokerIDNotRegistered}},
		{key: kmsg.AlterClientQuotas, needs: all(clusterACL(acl.AlterConfigs)), request: quota, effect: quotas},
		{key: kmsg.DescribeClientQuotas, needs: all(clusterACL(acl.DescribeConfigs)), request: quotas, shows: "producer_byte_rate",
			setup: func(s *scene) { must[kmsg.Response](s, 1, quota(s)) }},
		{key: kmsg.ListConfigResources, from: 1, needs: all(clusterACL(acl.DescribeConfigs)), setup: withTopic, shows: `"Name":"topic`,
			request: fixed(&kmsg.ListConfigResourcesRequest{ResourceTypes: []int8{int8(kmsg.ConfigResourceTypeTopic)}})},
	}
}

func securityCases() []aclCase {
	alter, describe := all(clusterACL(acl.Alter)), all(clusterACL(acl.Describe))
	const other = "User:other"
	createACL := func(s *scene) kmsg.Request {
		return &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{allow(other, acl.Read, acl.Topic, s.topic)}}
	}
	withACL := func(s *scene) {
		must[kmsg.Response](s, 3, createACL(s))
		s.until(func() string { return "the ACL does not appear" }, func() bool { return s.countACLs(other, &s.topic) == 1 })
	}
	acls := func(s *scene) kmsg.Request { return aclsOf(other, &s.topic) }
	setPassword := func(s *scene) kmsg.Request {
		return &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: s.group, Mechanism: 1, Iterations: 4096, Salt: []byte("sixteen bytes .."), SaltedPassword: bytes.Repeat([]byte{1}, 32),
		}}}
	}
	users := func(s *scene) kmsg.Request {
		return &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: s.group}}}
	}
	notNow := []*kerr.Error{kerr.IllegalSaslState}
	// Tokens need logins and a key, so e2e/secure/tokens_test.go has their ACLs.
	noTokens := []*kerr.Error{kerr.DelegationTokenRequestNotAllowed, kerr.DelegationTokenAuthDisabled}
	return []aclCase{
		{key: kmsg.CreateACLs, needs: alter, request: createACL, effect: acls},
		{key: kmsg.DescribeACLs, needs: describe, setup: withACL, request: acls, shows: other},
		{key: kmsg.DeleteACLs, needs: alter, setup: withACL, effect: acls, shows: other,
			request: func(s *scene) kmsg.Request { return deleteACLsOf(other, &s.topic) }},
		{key: kmsg.AlterUserSCRAMCredentials, needs: alter, request: setPassword, effect: users},
		{key: kmsg.DescribeUserSCRAMCredentials, needs: describe, request: users, shows: `"Iterations":4096`,
			setup: func(s *scene) { must[kmsg.Response](s, 0, setPassword(s)) }},
		{key: kmsg.CreateDelegationToken, fails: noTokens, request: fixed(&kmsg.CreateDelegationTokenRequest{})},
		{key: kmsg.RenewDelegationToken, fails: noTokens, request: fixed(&kmsg.RenewDelegationTokenRequest{})},
		{key: kmsg.ExpireDelegationToken, fails: noTokens, request: fixed(&kmsg.ExpireDelegationTokenRequest{})},
		{key: kmsg.DescribeDelegationToken, fails: noTokens, request: fixed(&kmsg.DescribeDelegationTokenRequest{})},
		{key: kmsg.SASLHandshake, fails: notNow, request: fixed(&kmsg.SASLHandshakeRequest{Mechanism: "PLAIN"})},
		{key: kmsg.SASLAuthenticate, fails: notNow, request: fixed(&kmsg.SASLAuthenticateRequest{})},
	}
}
