package kafka

import (
	"fmt"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheNewestRequestVersions(t *testing.T) { checkNewestVersions(t, startWithACLs(t)) }

func TestApacheKafkaAnswersTheNewestVersionsAlike(t *testing.T) {
	tier.Full(t)
	kafka := peers.Start(t, "kafka")
	dial := func(t *testing.T) *asker { return dialAsker(t, kafka.Values["plaintext"]) }
	checkNewestVersions(t, &aclBroker{dialAdmin: dial, dialUser: dial, apache: true})

	ours := newAPIs(served(handlers{}))
	for _, theirs := range on[*kmsg.ApiVersionsResponse](dial(t), 4, versions(4)).ApiKeys {
		if int(theirs.ApiKey) >= len(ours) || ours[theirs.ApiKey] == nil {
			t.Logf("only Kafka serves %s", kmsg.NameForKey(theirs.ApiKey))
		} else if row := ours[theirs.ApiKey]; row.max != theirs.MaxVersion {
			t.Errorf("%s is served up to v%d, by Kafka up to v%d", row.name, row.max, theirs.MaxVersion)
		}
	}
}

func TestEarlierReleasesMayAskForVersionsWithNodeZero(t *testing.T) {
	req := versions(5)
	req.NodeID = 0
	wantCode(t, "ApiVersions", ask[*kmsg.ApiVersionsResponse](startWhole(t), 5, req).ErrorCode, nil)
}

func checkNewestVersions(t *testing.T, b *aclBroker) {
	t.Run("ApiVersions v5", func(t *testing.T) { misroutedClientsRebootstrap(b.scene(t)) })
	t.Run("TxnOffsetCommit v6", func(t *testing.T) { transactionsCommitByTopicID(b.scene(t)) })
	t.Run("DeleteGroups v3", func(t *testing.T) { groupsAreDeletedWithoutMessages(b.scene(t)) })
}

func misroutedClientsRebootstrap(s *scene) {
	metadata := must[*kmsg.MetadataResponse](s, 12, kmsg.NewPtrMetadataRequest())
	cluster, node := metadata.ClusterID, metadata.Brokers[0].NodeID
	for name, c := range map[string]struct {
		cluster *string
		node    int32
		want    *kerr.Error
	}{
		"no target":       {nil, -1, nil},
		"this node":       {cluster, node, nil},
		"another node":    {cluster, node + 1, kerr.RebootstrapRequired},
		"another cluster": {new("other"), node, kerr.RebootstrapRequired},
		"only a cluster":  {cluster, -1, kerr.InvalidRequest},
		"only a node":     {nil, node, kerr.InvalidRequest},
	} {
		req := versions(5)
		req.ClusterID, req.NodeID = c.cluster, c.node
		wantCode(s.t, name, on[*kmsg.ApiVersionsResponse](s.dialAdmin(s.t), 5, req).ErrorCode, c.want)
	}
}

func transactionsCommitByTopicID(s *scene) {
	s.withTopic()
	s.withCoordinator()
	s.withProducer()
	request := func(topic [16]byte, memberEpoch int32) kmsg.Request {
		return &kmsg.TxnOffsetCommitRequest{
			TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch,
			Group: s.group, MemberID: memberID, Generation: memberEpoch,
			Topics: []kmsg.TxnOffsetCommitRequestTopic{{
				Topic: s.topic, TopicID: topic, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 2, LeaderEpoch: -1}},
			}},
		}
	}
	wantRefused := func(version int16, req kmsg.Request, want *kerr.Error) {
		s.t.Helper()
		resp := on[kmsg.Response](s.admin, version, req)
		if !slices.Equal(errorCodes(resp), codesOf(want)) {
			s.t.Errorf("v%d: got %s, want %s", version, dump(resp), want.Message)
		}
	}
	wantRefused(5, request(s.id, 1), kerr.IllegalGeneration)
	wantRefused(6, request(s.id, 1), kerr.GroupIDNotFound)

	epoch := must[*kmsg.ConsumerGroupHeartbeatResponse](s, 1, s.consumerHeartbeat()).MemberEpoch
	wantRefused(5, request(s.id, epoch+1), kerr.IllegalGeneration)
	wantRefused(6, request(s.id, epoch+1), kerr.StaleMemberEpoch)
	wantRefused(6, request([16]byte{7}, epoch), kerr.UnknownTopicID)
	wantRefused(6, request([16]byte{}, epoch), kerr.UnknownTopicID)

	if resp := must[*kmsg.TxnOffsetCommitResponse](s, 6, request(s.id, epoch)); resp.Topics[0].TopicID != s.id {
		s.t.Errorf("the response names another topic: %s", dump(resp))
	}
	must[kmsg.Response](s, 5, &kmsg.EndTxnRequest{
		TransactionalID: s.txn, ProducerID: s.producer.ProducerID, ProducerEpoch: s.producer.ProducerEpoch, Commit: true,
	})
	var offset int64
	s.until(func() string { return fmt.Sprintf("the committed offset is %d, want 2", offset) }, func() bool {
		offset = must[*kmsg.OffsetFetchResponse](s, 7, s.offsets()).Topics[0].Partitions[0].Offset
		return offset == 2
	})
}

func groupsAreDeletedWithoutMessages(s *scene) {
	s.withOffset()
	for _, want := range []*kerr.Error{nil, kerr.GroupIDNotFound} {
		result := on[*kmsg.DeleteGroupsResponse](s.admin, 3, &kmsg.DeleteGroupsRequest{Groups: []string{s.group}}).Groups[0]
		wantCode(s.t, "delete the group", result.ErrorCode, want)
		if result.ErrorMessage != nil {
			s.t.Errorf("got the message %q, want none", *result.ErrorMessage)
		}
	}
}
