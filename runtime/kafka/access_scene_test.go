package kafka

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// scene is what one ACL test works on: a topic, a group and a transactional id of its own,
// on a broker that is reached by Kafka's protocol alone.
type scene struct {
	*aclBroker
	t                 *testing.T
	admin, user       *asker
	topic, group, txn string

	id       [16]byte // of topic
	member   string
	epoch    int32 // of member
	producer *kmsg.InitProducerIDResponse
}

func (b *aclBroker) scene(t *testing.T) *scene {
	b.scenes++
	n := b.scenes
	return &scene{
		aclBroker: b, t: t, admin: b.dialAdmin(t), user: b.dialUser(t),
		topic: fmt.Sprintf("topic%d.", n), group: fmt.Sprintf("group%d.", n), txn: fmt.Sprintf("txn%d.", n),
	}
}

// until polls: Apache Kafka applies most changes after it has answered.
func (s *scene) until(what func() string, done func() bool) {
	s.t.Helper()
	for deadline, wait := time.Now().Add(30*time.Second), time.Millisecond; !done(); wait = min(2*wait, 200*time.Millisecond) {
		if time.Now().After(deadline) {
			s.t.Fatal(what())
		}
		<-time.After(wait)
	}
}

// must sends req as the administrator until it succeeds.
func must[R kmsg.Response](s *scene, version int16, req kmsg.Request) (resp R) {
	s.t.Helper()
	s.until(func() string { return fmt.Sprintf("%T: %s", req, dump(resp)) }, func() bool {
		resp = on[R](s.admin, version, req)
		return len(errorCodes(resp)) == 0
	})
	return resp
}

func dump(resp kmsg.Response) string {
	text, _ := json.Marshal(resp)
	return string(text)
}

// errorCodes are the distinct error codes anywhere in a response.
func errorCodes(resp kmsg.Response) (codes []int16) {
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		switch v = reflect.Indirect(v); v.Kind() {
		case reflect.Slice:
			for i := range v.Len() {
				walk(v.Index(i))
			}
		case reflect.Struct:
			for i := range v.NumField() {
				switch name := v.Type().Field(i).Name; name {
				case "ErrorCode", "AcknowledgeErrorCode", "ConfigErrorCode":
					if code := int16(v.Field(i).Int()); code != 0 && !slices.Contains(codes, code) {
						codes = append(codes, code)
					}
				default:
					walk(v.Field(i))
				}
			}
		}
	}
	walk(reflect.ValueOf(resp))
	slices.Sort(codes)
	return codes
}

func codesOf(errs ...*kerr.Error) (codes []int16) {
	for _, err := range errs {
		if err != nil {
			codes = append(codes, err.Code)
		}
	}
	slices.Sort(codes)
	return codes
}

// withTopic creates the topic with three records.
func (s *scene) withTopic() {
	s.id = s.createTopic(s.topic)
	must[*kmsg.ProduceResponse](s, 9, produceRequest(s.topic, s.id, 0, batchOf("a", "b", "c")))
}

func (s *scene) createTopic(name string) [16]byte {
	id := must[*kmsg.CreateTopicsResponse](s, 7, createRequest(name)).Topics[0].TopicID
	must[*kmsg.ListOffsetsResponse](s, 7, offsetRequest(name, offsetLatest))
	return id
}

func createRequest(names ...string) *kmsg.CreateTopicsRequest {
	return &kmsg.CreateTopicsRequest{TimeoutMillis: 10_000, Topics: mapped(names, func(name string) kmsg.CreateTopicsRequestTopic {
		return kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1}
	})}
}

func offsetRequest(topic string, at int64) *kmsg.ListOffsetsRequest {
	return &kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: 10_000, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: at}},
	}}}
}

func (s *scene) endOffset() kmsg.Request   { return offsetRequest(s.topic, offsetLatest) }
func (s *scene) startOffset() kmsg.Request { return offsetRequest(s.topic, offsetEarliest) }

func (s *scene) describeTopic() kmsg.Request {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &s.topic}}}
}

func (s *scene) findCoordinator(kind int8, key string) kmsg.Request {
	return &kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKey: key, CoordinatorKeys: []string{key}}
}

func (s *scene) withCoordinator() {
	must[kmsg.Response](s, 4, s.findCoordinator(groupCoordinator, s.group))
	must[kmsg.Response](s, 7, s.fetchOffsets(false))
}

// withOffset commits offset 2 of the topic for the group.
func (s *scene) withOffset() {
	s.withTopic()
	s.withCoordinator()
	must[kmsg.Response](s, 8, s.commitOffset(2))
}

func (s *scene) commitOffset(offset int64) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{Group: s.group, Generation: -1, RetentionTimeMillis: -1, Topics: []kmsg.OffsetCommitRequestTopic{{
		Topic: s.topic, TopicID: s.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1, Timestamp: -1}},
	}}}
}

// fetchOffsets asks for the group's offset in the topic, or for all.
func (s *scene) fetchOffsets(named bool) *kmsg.OffsetFetchRequest {
	req := &kmsg.OffsetFetchRequest{Group: s.group, RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{Group: s.group, MemberEpoch: -1}}}
	if named {
		req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: s.topic, Partitions: []int32{0}}}
		req.Groups[0].Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: s.topic, TopicID: s.id, Partitions: []int32{0}}}
	}
	return req
}

func (s *scene) offsets() kmsg.Request { return s.fetchOffsets(true) }

func (s *scene) join() kmsg.Request {
	return &kmsg.JoinGroupRequest{
		Group: s.group, InstanceID: new("instance"), SessionTimeoutMillis: 60_000, RebalanceTimeoutMillis: 60_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "test"}},
	}
}

// withMember joins the group by the classic protocol.
func (s *scene) withMember() {
	s.withCoordinator()
	resp := must[*kmsg.JoinGroupResponse](s, 7, s.join())
	s.member, s.epoch = resp.MemberID, resp.Generation
}

func (s *scene) describeGroup() kmsg.Request {
	return &kmsg.DescribeGroupsRequest{Groups: []string{s.group}}
}

func (s *scene) consumerHeartbeat() *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Group: s.group, MemberID: memberID, RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames: []string{s.topic}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

// memberID is a UUID, as Apache Kafka wants of a share group's member.
const memberID = "c2x1aWNlLWFjbC10ZXN0cw"

func (s *scene) describeConsumerGroup() kmsg.Request {
	return &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.group}}
}

func (s *scene) withConsumer() {
	s.withTopic()
	s.withCoordinator()
	must[kmsg.Response](s, 1, s.consumerHeartbeat())
}

func (s *scene) shareHeartbeat() kmsg.Request {
	return &kmsg.ShareGroupHeartbeatRequest{GroupID: s.group, MemberID: memberID, SubscribedTopicNames: []string{s.topic}}
}

func (s *scene) describeShareGroup() kmsg.Request {
	return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{s.group}}
}

// withShareOffset makes a share group without members that starts at offset 0.
func (s *scene) withShareOffset() {
	s.withTopic()
	s.withCoordinator()
	must[kmsg.Response](s, 0, s.alterShareOffset(0))
}

// withShareMember has the topic assigned to a member of a share group.
func (s *scene) withShareMember() {
	s.withShareOffset()
	req := s.shareHeartbeat().(*kmsg.ShareGroupHeartbeatRequest)
	s.until(func() string { return "the share group's member gets no assignment" }, func() bool {
		resp := must[*kmsg.ShareGroupHeartbeatResponse](s, 1, req)
		req.MemberEpoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
	})
}

func (s *scene) alterShareOffset(offset int64) kmsg.Request {
	return &kmsg.AlterShareGroupOffsetsRequest{GroupID: s.group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{
		Topic: s.topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}},
	}}}
}

func (s *scene) shareOffsets() kmsg.Request {
	return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
		GroupID: s.group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: s.topic, Partitions: []int32{0}}},
	}}}
}

// shareFetch opens a share session.
func (s *scene) shareFetch() kmsg.Request {
	req := newShareFetch(memberID, 0, 500)
	req.GroupID = &s.group
	req.Topics = []kmsg.ShareFetchRequestTopic{{TopicID: s.id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}}
	return req
}

func (s *scene) initProducer() kmsg.Request {
	return &kmsg.InitProducerIDRequest{TransactionalID: &s.txn, TransactionTimeoutMillis: 60_000, ProducerID: -1, ProducerEpoch: -1}
}

func (s *scene) withProducer() {
	must[kmsg.Response](s, 4, s.findCoordinator(txnCoordinator, s.txn))
	s.producer = must[*kmsg.InitProducerIDResponse](s, 4, s.initProducer())
}

func (s *scene) addPartition() kmsg.Request {
	id, epoch := s.producer.ProducerID, s.producer.ProducerEpoch
	return &kmsg.AddPartitionsToTxnRequest{
		TransactionalID: s.txn, ProducerID: id, ProducerEpoch: epoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: s.topic, Partitions: []int32{0}}},
		Transactions: []kmsg.AddPartitionsToTxnRequestTransaction{{
			TransactionalID: s.txn, ProducerID: id, ProducerEpoch: epoch,
			Topics: []kmsg.AddPartitionsToTxnRequestTransactionTopic{{Topic: s.topic, Partitions: []int32{0}}},
		}},
	}
}

// withTransaction begins a transaction on the topic.
func (s *scene) withTransaction() {
	s.withTopic()
	s.withProducer()
	must[kmsg.Response](s, 3, s.addPartition())
}

func (s *scene) produceInTransaction() kmsg.Request {
	batch := batchOf("in a transaction")
	batch[22] |= 0x10
	binary.BigEndian.PutUint64(batch[43:], uint64(s.producer.ProducerID))
	binary.BigEndian.PutUint16(batch[51:], uint16(s.producer.ProducerEpoch))
	binary.BigEndian.PutUint32(batch[53:], 0)
	req := produceRequest(s.topic, s.id, 0, sealed(batch))
	req.TransactionID = &s.txn
	return req
}

func (s *scene) describeTransaction() kmsg.Request {
	return &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{s.txn}}
}
