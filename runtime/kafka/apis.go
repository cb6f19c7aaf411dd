package kafka

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
)

// api is one row of what is served.
type api struct {
	key      int16
	min, max int16
	name     string
	handle   func(*request)
	// needs are the ACLs that a client must have; see access.go, which enforces them.
	needs checks
	// maxBytes bounds a request. Decoding makes more of it than it was; size
	// times that factor stays below 64 MiB.
	maxBytes int
	// waits: the handler may block, so it gets a goroutine of its own. Handlers
	// without it run where the connection reads, and must not.
	waits bool
	// viaController: an isolated node cannot serve it; see isolated.go.
	viaController bool
	// pipelined: a request may begin while earlier ones of the same API are at work. The
	// handler must keep their effects in order, and call awaitTurn before it reads state
	// for its answer. All other requests wait; see order.go.
	pipelined bool
	// pooled: the handler walks the bytes itself and frees them; there is no
	// decoded body.
	pooled bool
	// copies: nothing that the handler keeps of the body is a []byte, which
	// would be a part of the frame.
	copies bool

	times        *times
	audit        auditor // nil: it is no administrative change
	flexibleFrom int16   // the first version with tagged fields
	schema       []field
}

const (
	produceKey     = 0
	apiVersionsKey = 18

	sizeMax    = 100 << 20 // of any frame
	sizeGroup  = 1 << 20   // where members bring data of their own
	sizeClient = 512 << 10 // lists of partitions, as large clients send them
	sizeAdmin  = 256 << 10
	sizeSmall  = 16 << 10
)

// served is the table of all APIs. A row is here only when the whole of it is
// served: clients do without what is not advertised, but believe what is.
func served(h handlers) []api {
	return []api{
		{key: 0, min: 3, max: 13, name: "Produce", maxBytes: sizeMax, pipelined: true, pooled: true, handle: h.produces.produce,
			needs: checks{eachRecordTopic(acl.Write), transactionalBatches(acl.Write)}},
		{key: 1, min: 4, max: 18, name: "Fetch", maxBytes: sizeClient, copies: true, handle: h.fetches.fetch,
			needs: checks{eachRecordTopic(acl.Read), followerFetch(acl.ClusterAction)}},
		{key: 2, min: 0, max: 11, name: "ListOffsets", maxBytes: sizeClient, pipelined: true, handle: h.partitions.listOffsets,
			needs: checks{eachTopic(acl.Describe)}},
		{key: 3, min: 0, max: 13, name: "Metadata", maxBytes: sizeClient, handle: h.topics.metadata,
			needs: checks{eachTopic(acl.Describe), autoCreation(acl.Create).orCluster(acl.Create), clusterOperationsField(acl.Describe)}},
		{key: 8, min: 0, max: 10, name: "OffsetCommit", maxBytes: sizeClient, pipelined: true, handle: h.groups.offsetCommit,
			needs: checks{onGroup(acl.Read), eachTopic(acl.Read)}},
		{key: 9, min: 0, max: 10, name: "OffsetFetch", maxBytes: sizeClient, handle: h.groups.offsetFetch,
			needs: checks{eachGroup(acl.Describe), eachTopic(acl.Describe)}},
		{key: 10, min: 0, max: 6, name: "FindCoordinator", maxBytes: sizeAdmin, handle: h.cluster.findCoordinator,
			needs: checks{
				eachCoordinator(groupCoordinator, acl.Describe, acl.Group).noted("for a group"),
				eachCoordinator(txnCoordinator, acl.Describe, acl.TransactionalID).noted("for a transaction"),
				eachCoordinator(shareCoordinator, acl.ClusterAction, acl.Cluster).noted("for share state"),
			}},
		{key: 11, min: 0, max: 9, name: "JoinGroup", maxBytes: sizeGroup, handle: h.groups.joinGroup,
			needs: checks{onGroup(acl.Read)}},
		{key: 12, min: 0, max: 4, name: "Heartbeat", maxBytes: sizeSmall, handle: h.groups.heartbeat,
			needs: checks{onGroup(acl.Read)}},
		{key: 13, min: 0, max: 5, name: "LeaveGroup", maxBytes: sizeAdmin, handle: h.groups.leaveGroup,
			needs: checks{onGroup(acl.Read)}},
		{key: 14, min: 0, max: 5, name: "SyncGroup", maxBytes: sizeGroup, handle: h.groups.syncGroup,
			needs: checks{onGroup(acl.Read)}},
		{key: 15, min: 0, max: 6, name: "DescribeGroups", maxBytes: sizeAdmin, handle: h.groups.describeGroups,
			needs: checks{eachGroup(acl.Describe)}},
		{key: 16, min: 0, max: 5, name: "ListGroups", maxBytes: sizeSmall, handle: h.groups.listGroups,
			needs: checks{listed(acl.Describe, acl.Group).orCluster(acl.Describe)}},
		{key: 17, min: 0, max: 1, name: "SaslHandshake", maxBytes: sizeSmall, handle: saslHandshake,
			needs: noACL},
		{key: 18, min: 0, max: 5, name: "ApiVersions", maxBytes: sizeSmall, handle: apiVersions,
			needs: noACL},
		{key: 19, min: 0, max: 7, name: "CreateTopics", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.topics.newTopics,
			needs: checks{eachTopic(acl.Create).orCluster(acl.Create), createdConfigs(acl.DescribeConfigs)}},
		{key: 20, min: 0, max: 6, name: "DeleteTopics", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.topics.deleteTopics,
			needs: checks{eachTopic(acl.Delete).orCluster(acl.Delete)}},
		{key: 21, min: 0, max: 2, name: "DeleteRecords", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.partitions.deleteRecords,
			needs: checks{eachTopic(acl.Delete)}},
		{key: 22, min: 0, max: 5, name: "InitProducerId", maxBytes: sizeSmall, handle: h.txns.initProducerID,
			needs: checks{
				onTxnID(acl.Write).when("with a transactional id", transactional),
				idempotentProducer(acl.Write).orCluster(acl.IdempotentWrite),
			}},
		{key: 23, min: 2, max: 4, name: "OffsetForLeaderEpoch", maxBytes: sizeClient, pipelined: true, handle: h.partitions.offsetForLeaderEpoch,
			needs: checks{eachTopic(acl.Describe).orCluster(acl.ClusterAction)}},
		{key: 24, min: 0, max: 5, name: "AddPartitionsToTxn", maxBytes: sizeClient, handle: h.txns.addPartitionsToTxn,
			needs: checks{
				onTxnID(acl.Write).when("up to version 3", sentByClient),
				eachTopic(acl.Write).when("up to version 3", sentByClient),
				onCluster(acl.ClusterAction).when("from version 4", sentByBroker),
			}},
		{key: 25, min: 0, max: 4, name: "AddOffsetsToTxn", maxBytes: sizeSmall, handle: h.txns.addOffsetsToTxn,
			needs: checks{onTxnID(acl.Write), onGroup(acl.Read)}},
		{key: 26, min: 0, max: 5, name: "EndTxn", maxBytes: sizeSmall, handle: h.txns.endTxn,
			needs: checks{onTxnID(acl.Write)}},
		{key: 27, min: 1, max: 2, name: "WriteTxnMarkers", maxBytes: sizeAdmin, handle: h.txns.writeTxnMarkers,
			needs: checks{onCluster(acl.ClusterAction).orCluster(acl.Alter)}},
		{key: 28, min: 0, max: 6, name: "TxnOffsetCommit", maxBytes: sizeClient, handle: h.txns.txnOffsetCommit,
			needs: checks{onTxnID(acl.Write), onGroup(acl.Read), eachTopic(acl.Read)}},
		{key: 29, min: 0, max: 3, name: "DescribeAcls", maxBytes: sizeSmall, waits: true, handle: h.security.describeACLs,
			needs: checks{onCluster(acl.Describe)}},
		{key: 30, min: 0, max: 3, name: "CreateAcls", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.security.createACLs,
			needs: checks{onCluster(acl.Alter)}},
		{key: 31, min: 0, max: 3, name: "DeleteAcls", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.security.deleteACLs,
			needs: checks{onCluster(acl.Alter)}},
		{key: 32, min: 0, max: 4, name: "DescribeConfigs", maxBytes: sizeAdmin, handle: h.configs.describeConfigs,
			needs: eachConfigResource(acl.DescribeConfigs)},
		{key: 33, min: 0, max: 2, name: "AlterConfigs", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.configs.alterConfigs,
			needs: eachConfigResource(acl.AlterConfigs)},
		{key: 34, min: 0, max: 2, name: "AlterReplicaLogDirs", maxBytes: sizeAdmin, waits: true, handle: h.partitions.alterReplicaLogDirs,
			needs: checks{onCluster(acl.Alter)}},
		{key: 35, min: 0, max: 5, name: "DescribeLogDirs", maxBytes: sizeAdmin, waits: true, handle: h.partitions.describeLogDirs,
			needs: checks{onCluster(acl.Describe)}},
		{key: 36, min: 0, max: 2, name: "SaslAuthenticate", maxBytes: sizeGroup, handle: saslAuthenticate,
			needs: noACL},
		{key: 37, min: 0, max: 3, name: "CreatePartitions", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.topics.createPartitions,
			needs: checks{eachTopic(acl.Alter)}},
		{key: 38, min: 0, max: 3, name: "CreateDelegationToken", maxBytes: sizeSmall, waits: true, viaController: true, handle: h.tokens.create,
			needs: checks{onTokenOwner(acl.CreateTokens)}},
		{key: 39, min: 0, max: 2, name: "RenewDelegationToken", maxBytes: sizeSmall, waits: true, viaController: true, handle: h.tokens.renew,
			needs: noACL},
		{key: 40, min: 0, max: 2, name: "ExpireDelegationToken", maxBytes: sizeSmall, waits: true, viaController: true, handle: h.tokens.expire,
			needs: noACL},
		{key: 41, min: 0, max: 3, name: "DescribeDelegationToken", maxBytes: sizeSmall, waits: true, handle: h.tokens.describe,
			needs: checks{describedTokens}},
		{key: 42, min: 0, max: 3, name: "DeleteGroups", maxBytes: sizeAdmin, handle: h.groups.deleteGroups,
			needs: checks{eachGroup(acl.Delete)}},
		{key: 43, min: 0, max: 2, name: "ElectLeaders", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.partitions.electLeaders,
			needs: checks{onCluster(acl.Alter)}},
		{key: 44, min: 0, max: 1, name: "IncrementalAlterConfigs", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.configs.incrementalAlterConfigs,
			needs: eachConfigResource(acl.AlterConfigs)},
		{key: 45, min: 0, max: 1, name: "AlterPartitionReassignments", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.partitions.alterReassignments,
			needs: checks{onCluster(acl.Alter)}},
		{key: 46, min: 0, max: 0, name: "ListPartitionReassignments", maxBytes: sizeAdmin, handle: h.partitions.listReassignments,
			needs: checks{onCluster(acl.Describe)}},
		{key: 47, min: 0, max: 0, name: "OffsetDelete", maxBytes: sizeClient, handle: h.groups.offsetDelete,
			needs: checks{onGroup(acl.Delete), eachTopic(acl.Read)}},
		{key: 48, min: 0, max: 1, name: "DescribeClientQuotas", maxBytes: sizeSmall, handle: h.configs.describeClientQuotas,
			needs: checks{onCluster(acl.DescribeConfigs)}},
		{key: 49, min: 0, max: 1, name: "AlterClientQuotas", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.configs.alterClientQuotas,
			needs: checks{onCluster(acl.AlterConfigs)}},
		{key: 50, min: 0, max: 0, name: "DescribeUserScramCredentials", maxBytes: sizeAdmin, waits: true, handle: h.security.describeSCRAMCredentials,
			needs: checks{onCluster(acl.Describe)}},
		{key: 51, min: 0, max: 0, name: "AlterUserScramCredentials", maxBytes: sizeAdmin, waits: true, viaController: true, handle: h.security.alterSCRAMCredentials,
			needs: checks{onCluster(acl.Alter)}},
		{key: 55, min: 0, max: 2, name: "DescribeQuorum", maxBytes: sizeSmall, waits: true, handle: h.cluster.describeQuorum,
			needs: checks{onCluster(acl.Describe)}},
		{key: 57, min: 0, max: 2, name: "UpdateFeatures", maxBytes: sizeSmall, waits: true, viaController: true, handle: h.cluster.updateFeatures,
			needs: checks{onCluster(acl.Alter)}},
		{key: 60, min: 0, max: 2, name: "DescribeCluster", maxBytes: sizeSmall, handle: h.cluster.describeCluster,
			needs: checks{clusterOperationsField(acl.Describe)}},
		{key: 61, min: 0, max: 0, name: "DescribeProducers", maxBytes: sizeAdmin, handle: h.partitions.describeProducers,
			needs: checks{eachTopic(acl.Read)}},
		{key: 64, min: 0, max: 0, name: "UnregisterBroker", maxBytes: sizeSmall, waits: true, viaController: true, handle: h.cluster.unregisterBroker,
			needs: checks{onCluster(acl.Alter)}},
		{key: 65, min: 0, max: 0, name: "DescribeTransactions", maxBytes: sizeAdmin, handle: h.txns.describeTransactions,
			needs: checks{eachTxnID(acl.Describe), listed(acl.Describe, acl.Topic)}},
		{key: 66, min: 0, max: 2, name: "ListTransactions", maxBytes: sizeSmall, handle: h.txns.listTransactions,
			needs: checks{listed(acl.Describe, acl.TransactionalID)}},
		{key: 68, min: 0, max: 1, name: "ConsumerGroupHeartbeat", maxBytes: sizeClient, handle: h.groups.consumerGroupHeartbeat,
			needs: checks{onGroup(acl.Read), subscribedTopics(acl.Describe), matchedTopics(acl.Describe)}},
		{key: 69, min: 0, max: 1, name: "ConsumerGroupDescribe", maxBytes: sizeAdmin, handle: h.groups.consumerGroupDescribe,
			needs: checks{eachGroup(acl.Describe), assignedTopics(acl.Describe)}},
		{key: 74, min: 0, max: 1, name: "ListConfigResources", maxBytes: sizeSmall, handle: h.configs.listConfigResources,
			needs: checks{onCluster(acl.DescribeConfigs)}},
		{key: 75, min: 0, max: 0, name: "DescribeTopicPartitions", maxBytes: sizeAdmin, handle: h.topics.describeTopicPartitions,
			needs: checks{eachTopic(acl.Describe)}},
		{key: 76, min: 1, max: 1, name: "ShareGroupHeartbeat", maxBytes: sizeClient, handle: h.groups.shareGroupHeartbeat,
			needs: checks{onGroup(acl.Read), subscribedTopics(acl.Describe)}},
		{key: 77, min: 1, max: 1, name: "ShareGroupDescribe", maxBytes: sizeAdmin, handle: h.groups.shareGroupDescribe,
			needs: checks{eachGroup(acl.Describe), assignedTopics(acl.Describe)}},
		{key: 78, min: 1, max: 2, name: "ShareFetch", maxBytes: sizeClient, handle: h.fetches.shareFetch,
			needs: checks{onGroup(acl.Read), eachRecordTopic(acl.Read)}},
		{key: 79, min: 1, max: 2, name: "ShareAcknowledge", maxBytes: sizeClient, handle: h.fetches.shareAcknowledge,
			needs: checks{onGroup(acl.Read), eachRecordTopic(acl.Read)}},
		{key: 88, min: 0, max: 1, name: "StreamsGroupHeartbeat", maxBytes: sizeClient, handle: h.streams.heartbeat,
			needs: checks{onGroup(acl.Read), topologyTopics(acl.Describe), internalTopicCreation}},
		{key: 89, min: 0, max: 1, name: "StreamsGroupDescribe", maxBytes: sizeAdmin, handle: h.groups.streamsGroupDescribe,
			needs: checks{eachGroup(acl.Describe), describedTopologyTopics(acl.Describe)}},
		{key: 90, min: 0, max: 1, name: "DescribeShareGroupOffsets", maxBytes: sizeAdmin, handle: h.groups.describeShareGroupOffsets,
			needs: checks{eachGroup(acl.Describe), eachTopic(acl.Describe)}},
		{key: 91, min: 0, max: 0, name: "AlterShareGroupOffsets", maxBytes: sizeAdmin, handle: h.groups.alterShareGroupOffsets,
			needs: checks{onGroup(acl.Read), eachTopic(acl.Read)}},
		{key: 92, min: 0, max: 0, name: "DeleteShareGroupOffsets", maxBytes: sizeAdmin, handle: h.groups.deleteShareGroupOffsets,
			needs: checks{onGroup(acl.Delete), eachTopic(acl.Read)}},
		{key: 93, min: 0, max: 0, name: "StreamsGroupTopologyDescriptionUpdate", maxBytes: sizeClient, handle: updateTopologyDescription,
			needs: checks{onGroup(acl.Read)}},
	}
}

// apis finds the row of a key.
type apis []*api

func newAPIs(rows []api) apis {
	var a apis
	for i := range rows {
		row := &rows[i]
		for int(row.key) >= len(a) {
			a = append(a, nil)
		}
		row.flexibleFrom = flexibleFrom(row.key, row.max)
		schema, err := parseSchema(schemas[row.key])
		if err != nil {
			panic(fmt.Sprintf("kafka: the schema of %s: %v", row.name, err)) // it is a constant
		}
		row.schema, row.times, row.audit = schema, &times{}, auditors[kmsg.Key(row.key)]
		a[row.key] = row
	}
	return a
}

// flexibleFrom is the first version of key up to max that is flexible, or one
// behind max.
func flexibleFrom(key, max int16) int16 {
	req := kmsg.RequestForKey(key)
	for v := int16(0); v <= max; v++ {
		if req.SetVersion(v); req.IsFlexible() {
			return v
		}
	}
	return max + 1
}

// find returns the row for h, and in which version to answer. What is not
// served has no answer that clients would understand, except of ApiVersions.
func (a apis) find(h header) (*api, int16, error) {
	if h.key < 0 || int(h.key) >= len(a) || a[h.key] == nil {
		return nil, 0, badFrame("unsupported API key %d", h.key)
	}
	row := a[h.key]
	switch {
	case h.version >= row.min && h.version <= row.max:
		return row, h.version, nil
	case h.key == apiVersionsKey:
		return row, 0, nil
	}
	return nil, 0, badFrame("%s v%d is not supported, only v%d to v%d", row.name, h.version, row.min, row.max)
}
