package kafka

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/runtime/internal/security/acl"
	"github.com/sluicehq/sluice/runtime/internal/security/audit"
)

// aclRules are the rules that take more than one request to show. Like aclCases, they run
// against sluice and against Apache Kafka.
var aclRules = []struct {
	name string
	test func(*scene)
}{
	{"allowed topics are served beside denied ones", partialResults},
	{"a denied topic looks the same whether or not it exists", existenceIsHidden},
	{"a topic id with an empty name needs the ACL of its topic", describedByID},
	{"a denied produce without acks closes the connection", deniedWithoutAcks},
	{"a revoked ACL takes effect on a producer's connection", revokedForProducer},
	{"a revoked ACL takes effect in a fetch session", revokedInFetchSession},
	{"a revoked ACL takes effect in a share session", revokedInShareSession},
	{"a regular expression matches only visible topics", regexMatchesVisibleTopics},
	{"authorized operations are those of the ACLs", authorizedOperations},
	{"no transaction takes an internal topic", internalTopicInTransaction},
}

func (s *scene) wantCodes(what string, resp kmsg.Response, want ...*kerr.Error) {
	s.t.Helper()
	if got := errorCodes(resp); !slices.Equal(got, codesOf(want...)) {
		s.t.Errorf("%s: want the codes %v: %s", what, codesOf(want...), dump(resp))
	}
}

func describedByID(s *scene) {
	s.withTopic()
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(""), TopicID: s.id}}}
	denied := on[*kmsg.MetadataResponse](s.user, 12, req)
	s.wantCodes("without the ACL", denied, kerr.TopicAuthorizationFailed)
	if t := denied.Topics[0]; t.Topic != nil || t.TopicID != s.id {
		s.t.Errorf("want the id and no name: %s", dump(denied))
	}
	s.grant(topicACL(acl.Describe))
	s.wantCodes("with the ACL", on[kmsg.Response](s.user, 12, req))
}

func partialResults(s *scene) {
	s.withOffset()
	s.withProducer()
	other := s.topic + "other"
	otherID := s.createTopic(other)
	s.grant(topicACL(acl.Write), topicACL(acl.Read), groupACL(acl.Read), txnACL(acl.Write))
	denied := kerr.TopicAuthorizationFailed

	produce := produceRequest(other, otherID, 0, batchOf("denied"))
	produce.Topics = append(produce.Topics, produceRequest(s.topic, s.id, 0, batchOf("d")).Topics...)
	s.wantCodes("Produce", on[kmsg.Response](s.user, 13, produce), denied)
	for topic, want := range map[string]int64{s.topic: 4, other: 0} {
		if end := must[*kmsg.ListOffsetsResponse](s, 7, offsetRequest(topic, offsetLatest)).Topics[0].Partitions[0].Offset; end != want {
			s.t.Errorf("%s ends at %d, want %d", topic, end, want)
		}
	}

	fetch := fetchRequest(other, otherID, 0, 0)
	fetch.Topics = append(fetch.Topics, fetchRequest(s.topic, s.id, 0, 0).Topics...)
	commit := s.commitOffset(3)
	commit.Topics = append(commit.Topics, kmsg.OffsetCommitRequestTopic{Topic: other, Partitions: commit.Topics[0].Partitions})
	offsets := s.fetchOffsets(true)
	offsets.Groups = slices.Insert(offsets.Groups, 0, kmsg.OffsetFetchRequestGroup{Group: "other", MemberEpoch: -1})
	offsets.Groups[1].Topics = append(offsets.Groups[1].Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: other, Partitions: []int32{0}})
	add := s.addPartition().(*kmsg.AddPartitionsToTxnRequest)
	add.Topics = append(add.Topics, kmsg.AddPartitionsToTxnRequestTopic{Topic: other, Partitions: []int32{0}})
	for _, c := range []struct {
		version int16
		req     kmsg.Request
		shows   string
		codes   []*kerr.Error
	}{
		{12, fetch, `"RecordBatches":"AAAA`, []*kerr.Error{denied}},
		{12, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &other}, {Topic: &s.topic}}}, `"Leader":`, []*kerr.Error{denied}},
		{8, commit, `"ErrorCode":0`, []*kerr.Error{denied}},
		{8, offsets, `"Offset":3`, []*kerr.Error{denied, kerr.GroupAuthorizationFailed}},
		{3, add, s.topic, []*kerr.Error{denied, kerr.OperationNotAttempted}},
	} {
		resp, name := on[kmsg.Response](s.user, c.version, c.req), kmsg.NameForKey(c.req.Key())
		if s.wantCodes(name, resp, c.codes...); !strings.Contains(dump(resp), c.shows) {
			s.t.Errorf("%s: the allowed part is missing: %s", name, dump(resp))
		}
	}
}

func existenceIsHidden(s *scene) {
	s.withCoordinator()
	s.grant(groupACL(acl.Read))
	answers := func() []string {
		return []string{
			dump(on[kmsg.Response](s.user, 12, s.describeTopic())),
			dump(on[kmsg.Response](s.user, 9, produceRequest(s.topic, s.id, 5, batchOf("a")))),
			dump(on[kmsg.Response](s.user, 12, fetchRequest(s.topic, s.id, 0, 0))),
			dump(on[kmsg.Response](s.user, 7, s.endOffset())),
			dump(on[kmsg.Response](s.user, 8, s.commitOffset(1))),
			dump(on[kmsg.Response](s.user, 6, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &s.topic}}})),
			dump(on[kmsg.Response](s.user, 7, createRequest(s.topic))),
		}
	}
	missing := answers()
	s.withTopic()
	for i, existing := range answers() {
		if existing != missing[i] {
			s.t.Errorf("without the topic %s\nwith it %s", missing[i], existing)
		}
	}
}

func deniedWithoutAcks(s *scene) {
	s.withTopic()
	s.grant()
	req := produceRequest(s.topic, s.id, 0, batchOf("denied"))
	req.Acks = 0
	s.user.write(9, req)
	s.user.wantClosed()
	if end := must[*kmsg.ListOffsetsResponse](s, 7, s.endOffset()).Topics[0].Partitions[0].Offset; end != 3 {
		s.t.Errorf("the topic ends at %d, want 3", end)
	}
}

func revokedForProducer(s *scene) {
	s.withTopic()
	req := produceRequest(s.topic, s.id, 0, batchOf("d"))
	s.grant(topicACL(acl.Write))
	s.wantCodes("with the ACL", on[kmsg.Response](s.user, 9, req))
	s.grant()
	s.wantCodes("without it", on[kmsg.Response](s.user, 9, req), kerr.TopicAuthorizationFailed)
}

func revokedInFetchSession(s *scene) {
	s.withTopic()
	s.grant(topicACL(acl.Read))
	open := fetchRequest(s.topic, s.id, 0, 0)
	open.SessionEpoch = 0
	session := on[*kmsg.FetchResponse](s.user, 16, open).SessionID
	s.grant()
	next := fetchRequest(s.topic, s.id, 0, 0)
	next.SessionID, next.SessionEpoch, next.Topics = session, 1, nil
	s.wantCodes("the session's next fetch", on[kmsg.Response](s.user, 16, next), kerr.TopicAuthorizationFailed)
}

func revokedInShareSession(s *scene) {
	s.withShareMember()
	s.grant(groupACL(acl.Read), topicACL(acl.Read))
	s.wantCodes("opening the session", on[kmsg.Response](s.user, 1, s.shareFetch()))
	s.grant(groupACL(acl.Read))
	next := s.shareFetch().(*kmsg.ShareFetchRequest)
	next.ShareSessionEpoch, next.Topics = 1, nil
	s.wantCodes("the session's next fetch", on[kmsg.Response](s.user, 1, next), kerr.TopicAuthorizationFailed)
}

// regexMember sends the heartbeats of a member that subscribes to all topics of the scene.
func (s *scene) regexMember() (awaitAssignment func(want ...[16]byte)) {
	req := s.consumerHeartbeat()
	req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, new(strings.TrimSuffix(s.topic, ".")+`\..*`)
	var assigned [][16]byte
	return func(want ...[16]byte) {
		s.t.Helper()
		s.until(func() string { return fmt.Sprintf("assigned %x, want %x", assigned, want) }, func() bool {
			resp := on[*kmsg.ConsumerGroupHeartbeatResponse](s.user, 1, req)
			s.wantCodes("heartbeat", resp)
			if req.MemberEpoch = resp.MemberEpoch; resp.Assignment != nil {
				assigned, req.Topics = nil, req.Topics[:0]
				for _, t := range resp.Assignment.Topics {
					assigned = append(assigned, t.TopicID)
					req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: t.TopicID, Partitions: t.Partitions})
				}
			}
			return slices.Equal(assigned, want)
		})
	}
}

func regexMatchesVisibleTopics(s *scene) {
	s.withOffset()
	s.createTopic(s.topic + "hidden")
	s.grant(groupACL(acl.Read), topicACL(acl.Describe))
	awaitAssignment := s.regexMember()
	awaitAssignment(s.id)
	if !s.apache { // it looks again after ten minutes
		s.grant(groupACL(acl.Read))
		awaitAssignment()
	}
}

func authorizedOperations(s *scene) {
	s.withConsumer()
	s.grant(topicACL(acl.Write), topicACL(acl.AlterConfigs), groupACL(acl.Delete), clusterACL(acl.Alter))
	topic := int32(1<<acl.Write | 1<<acl.Describe | 1<<acl.AlterConfigs | 1<<acl.DescribeConfigs)
	metadata := on[*kmsg.MetadataResponse](s.user, 12, &kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true})
	partitions := on[*kmsg.DescribeTopicPartitionsResponse](s.user, 0, &kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 10})
	consumers := on[*kmsg.ConsumerGroupDescribeResponse](s.user, 1, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{s.group}, IncludeAuthorizedOperations: true})
	cluster := on[*kmsg.DescribeClusterResponse](s.user, 0, &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true})
	got := []int32{metadata.Topics[0].AuthorizedOperations, partitions.Topics[0].AuthorizedOperations, consumers.Groups[0].AuthorizedOperations, cluster.ClusterAuthorizedOperations}
	if want := []int32{topic, topic, 1<<acl.Delete | 1<<acl.Describe, 1<<acl.Alter | 1<<acl.Describe}; !slices.Equal(got, want) {
		s.t.Errorf("operations %b, want %b", got, want)
	}
}

func internalTopicInTransaction(s *scene) {
	s.withCoordinator()
	s.withProducer()
	s.topic = groupTopic
	s.grant(txnACL(acl.Write), topicACL(acl.Write))
	s.wantCodes("AddPartitionsToTxn", on[kmsg.Response](s.user, 3, s.addPartition()), kerr.TopicAuthorizationFailed)
}

// These go beyond Apache Kafka, where a session id is good on any connection and a parked
// fetch is not checked again.
func TestSessionsAndParkedFetchesKeepToTheirClient(t *testing.T) {
	b := startWithACLs(t)
	s := b.scene(t)
	s.withShareMember()
	s.grant(topicACL(acl.Read), groupACL(acl.Read))

	fetch := fetchRequest(s.topic, s.id, 0, 0)
	fetch.SessionEpoch = 0
	fetch.SessionID, fetch.SessionEpoch = must[*kmsg.FetchResponse](s, 16, fetch).SessionID, 1
	s.wantCodes("another's fetch session", on[kmsg.Response](s.user, 16, fetch), kerr.FetchSessionIDNotFound)

	share := s.shareFetch().(*kmsg.ShareFetchRequest)
	must[kmsg.Response](s, 1, share)
	share.ShareSessionEpoch = 1
	agent := b.server.Connect()
	defer func() { _ = agent.Close() }()
	agent.(inside).SetAgent("a1")
	must[kmsg.Response](s, 3, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{allow("User:agent-a1", acl.Read, acl.Group, s.group)}})
	s.wantCodes("another's share session", on[kmsg.Response](&asker{peer: newPeer(t, agent)}, 1, share), kerr.ShareSessionNotFound)

	parked := fetchRequest(s.topic, s.id, 0, 3)
	s.user.write(16, parked)
	s.until(func() string { return "the fetch is not read" }, b.server.hasQueued)
	s.grant()
	must[kmsg.Response](s, 9, produceRequest(s.topic, s.id, 0, batchOf("after the revocation")))
	resp := read[*kmsg.FetchResponse](s.user, 16, parked)
	if s.wantCodes("a parked fetch", resp, kerr.TopicAuthorizationFailed); len(resp.Topics[0].Partitions[0].RecordBatches) > 0 {
		t.Error("a parked fetch has records")
	}
}

// hasQueued reports whether a request awaits its answer.
func (s *Server) hasQueued() (queued bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for c := range s.conns {
		c.mu.Lock()
		queued = queued || len(c.queue) > 0
		c.mu.Unlock()
	}
	return queued
}

func TestTheAuditLogNamesWhoAndWhatButNoValue(t *testing.T) {
	b := startWithACLs(t)
	s := b.scene(t)
	s.withTopic()
	s.grant(topicACL(acl.AlterConfigs))
	for _, topic := range []string{s.topic, "payroll"} {
		on[kmsg.Response](s.user, 1, setConfig(kmsg.ConfigResourceTypeTopic, topic, "retention.ms", "canary"))
	}
	change := audit.Event{Type: audit.Change, Principal: "User:ANONYMOUS", Host: "127.0.0.1", Listener: "PLAINTEXT", Request: "IncrementalAlterConfigs"}
	denial := change
	change.Resource = "Topic:" + s.topic
	intent := change.AsIntent()
	change.Detail = "set retention.ms: INVALID_CONFIG"
	denial.Type, denial.Operation, denial.Resource = audit.Denial, "AlterConfigs", "Topic:payroll"
	if got, want := b.audit.take(), []audit.Event{intent, change, denial}; !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestAnAPIWithoutADeclarationIsRefused(t *testing.T) {
	requests := make(chan *request, 1)
	_, addr := start(t, Options{Authorizer: acl.New(acl.Config{Enabled: true}, nil)}, held(requests))
	c := dial(t, addr)
	c.ask(1, kmsg.NewPtrHeartbeatRequest())
	if c.wantClosed(); len(requests) > 0 {
		t.Error("the handler has run")
	}
}
