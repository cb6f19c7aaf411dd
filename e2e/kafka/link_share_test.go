package kafka

import (
	"crypto/rand"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// shareMember reads partition 0 of the topic jobs with raw requests. A client library would fetch
// what it has just released, and so change the delivery counts.
type shareMember struct {
	*site
	conn         *kgo.Client
	leader       *kgo.Broker
	group, id    string
	topicID      [16]byte
	sessionEpoch int32
	keys         map[int64]string // of the fetched records, by offset
}

// joinShareGroup returns when the member has its assignment.
func (s *site) joinShareGroup(group string) *shareMember {
	m := &shareMember{site: s, conn: s.client(), group: group, id: rand.Text()[:22], keys: map[int64]string{}}
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: group, MemberID: m.id, SubscribedTopicNames: []string{"jobs"}}
	harness.Until(s.t, group+" has an assignment", func() bool {
		resp, err := req.RequestWith(s.t.Context(), m.conn)
		if err != nil || resp.ErrorCode != 0 {
			return false
		}
		req.MemberEpoch = resp.MemberEpoch
		return resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
	})
	topics, err := kadm.NewClient(m.conn).ListTopics(s.t.Context(), "jobs")
	harness.Must(s.t, err)
	m.topicID, m.leader = topics["jobs"].ID, m.conn.Broker(int(topics["jobs"].Partitions[0].Leader))
	return m
}

// leave also disconnects. Until then Kafka's leader keeps the group's state, even over a reset.
func (m *shareMember) leave() {
	defer m.conn.Close()
	req := kmsg.ShareGroupHeartbeatRequest{GroupID: m.group, MemberID: m.id, MemberEpoch: -1}
	_, err := req.RequestWith(m.t.Context(), m.conn)
	harness.Must(m.t, err)
}

func (m *shareMember) fetch() (acquired []kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) {
	req := kmsg.ShareFetchRequest{
		GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.sessionEpoch, MaxWaitMillis: 500, MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: 100, BatchSize: 100,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}}}},
	}
	m.sessionEpoch++
	resp, err := req.RequestWith(m.t.Context(), m.leader)
	harness.Must(m.t, err)
	harness.Must(m.t, kerr.ErrorForCode(resp.ErrorCode))
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			acquired = append(acquired, p.AcquiredRecords...)
			batches := kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}
			fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{}, &batches, kgo.DefaultDecompressor(), nil)
			fetched.EachRecord(func(r *kgo.Record) { m.keys[r.Offset] = string(r.Key) })
		}
	}
	return acquired
}

// workJobs has a new member get the records in want, each written as offset/delivery count. For each,
// a character of outcomes accepts (+), releases (-) or rejects (x) it.
func (s *site) workJobs(group, want, outcomes string) {
	s.t.Helper()
	m := s.joinShareGroup(group)
	defer m.leave()
	var got []string
	var acks []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
	harness.Until(s.t, group+" gets "+want, func() bool {
		for _, r := range m.fetch() {
			for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
				got = append(got, fmt.Sprint(offset, "/", r.DeliveryCount))
				acks = append(acks, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset})
			}
		}
		return len(got) >= len(outcomes)
	})
	if strings.Join(got, " ") != want {
		s.t.Fatalf("share group %s got %s, want %s", group, got, want)
	}
	for i, outcome := range outcomes {
		acks[i].AcknowledgeTypes = []int8{int8(1 + strings.IndexRune("+-x", outcome))}
	}
	m.acknowledge(acks)
}

// acknowledge also closes the session.
func (m *shareMember) acknowledge(acks []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch) {
	m.t.Helper()
	req := kmsg.ShareAcknowledgeRequest{GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: -1, Topics: []kmsg.ShareAcknowledgeRequestTopic{
		{TopicID: m.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{AcknowledgementBatches: acks}}},
	}}
	resp, err := req.RequestWith(m.t.Context(), m.leader)
	harness.Must(m.t, err)
	harness.Must(m.t, kerr.ErrorForCode(resp.ErrorCode))
	harness.Must(m.t, kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

// beginJobs leaves share groups in each kind of state.
func beginJobs(s *site) {
	s.create("jobs", 1)
	s.produce(s.client(), "jobs", "a", "b", "c", "d", "e")
	for group, outcomes := range map[string]string{"drained": "++x++", "half": "+++--", "holes": "+-x-+", "untouched": "+-+++"} {
		s.tool("kafka-configs --alter --add-config share.auto.offset.reset=earliest --group " + group)
		s.until("kafka-configs --describe --group "+group, "earliest")
		s.workJobs(group, "0/1 1/1 2/1 3/1 4/1", outcomes)
	}
}

// continueJobs follows beginJobs and a promotion. The group holes still has one afterwards.
func continueJobs(s *site) {
	s.produce(s.client(), "jobs", "f")
	s.workJobs("drained", "5/1", "+")
	s.workJobs("half", "3/2 4/2 5/1", "+++")
	s.workJobs("holes", "1/2 3/2 5/1", "+-+")
}

func TestAStandbysPromotionKeepsWhatShareGroupsHaveAcknowledged(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	east, west := newSite(t), newSite(t)
	beginJobs(east)
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "was created", "link create main --standby --from "+east.addr)
	west.sluice(0, "now writable", "link promote main")
	west.node.Kill()
	west.node.Start()
	continueJobs(west)
	west.sluice(0, "writable", "link promote main")
	west.workJobs("holes", "3/3", "+")
}

func TestShareGroupsMoveToThreeSecuredNodes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old := newSite(t)
	beginJobs(old)
	brokers, cluster := harness.ServeSecuredCluster(t, 3)
	harness.ExpectExit(t, 0, "was created", "link", "create", "old", "--from", old.addr, "--server", cluster.Nodes[1].Data)
	harness.ExpectExit(t, 0, "now writable", "link", "promote", "old", "--topics", "jobs", "--server", cluster.Nodes[1].Data)
	seed, _, _ := strings.Cut(brokers.Values["plaintext"], ",")
	continueJobs(siteAt(t, seed))
}

func TestARollbackCountsOnlyRecordsThatAShareGroupWouldRepeat(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("jobs", 1)
	here.sluice(0, "was created", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	here.transact(here.client(kgo.TransactionalID("jobs")), kgo.TryCommit, "jobs", "a", "b")
	here.tool("kafka-configs --alter --add-config share.auto.offset.reset=earliest --group workers")
	here.workJobs("workers", "0/1 1/1 2/1", "--x") // the last is the marker
	here.sluice(0, "would go back", "link rollback old --dry-run")
	here.workJobs("workers", "0/2 1/2", "-+")
	here.sluice(1, "has acknowledged 1 record beyond", "link rollback old")
	here.sluice(0, "has acknowledged 1 record beyond", "link rollback old --allow-active-groups")
	old.workJobs("workers", "0/1 1/1", "++")
}

func TestShareGroupsMoveFromKafkaAndBackWithoutRepeats(t *testing.T) {
	kafka, old := startKafka(t, "kafka")
	here := newSite(t)
	beginJobs(old)
	old.joinShareGroup("idle").leave()
	from := aliceAt(t, kafka)
	const grant = "kafka-acls --add --allow-principal User:alice --operation "
	old.tool(grant + "All --topic * --group * --transactional-id *")
	old.tool(grant + "Describe --operation DescribeConfigs --cluster")
	stateLog := old.dump("__share_group_state", 0)

	here.until("link plan"+from, "which records share group holes", "ClusterAction", "only the start offsets", "!problem")
	here.sluice(0, "was created", "link create old"+from)
	here.until("link promote old --timeout 0s", "share group holes may get records again", "!group drained may")
	here.sluice(1, "share group half may get records again", "link promote old --dry-run")
	old.tool(grant + "ClusterAction --cluster")
	here.sluice(0, "now writable", "link promote old --copy-back")
	wantSameDump(t, old.dump("__share_group_state", 0), stateLog)
	continueJobs(here)
	here.workJobs("idle", "5/1", "+")
	here.tool("kafka-configs --alter --add-config share.auto.offset.reset=earliest --group new")
	here.workJobs("new", "0/1 1/1 2/1 3/1 4/1 5/1", "++++++")

	here.sluice(1, "share group holes has acknowledged 2 records", "link rollback old --timeout 0s")
	here.workJobs("holes", "3/3", "+")
	here.sluice(0, "", "link rollback old")
	old.produce(old.client(), "jobs", "g", "h")
	moved := []string{"drained", "half", "holes", "idle", "new"}
	for _, group := range moved {
		old.workJobs(group, "6/1 7/1", "-+")
	}
	old.workJobs("untouched", "1/2 5/1 6/1 7/1", "++-+")

	here.sluice(0, "deleted", "link delete old --delete-topics")
	here.sluice(0, "was created", "link create again"+from)
	here.sluice(0, "now writable", "link promote again")
	here.produce(here.client(), "jobs", "i")
	for _, group := range append(moved, "untouched") {
		here.workJobs(group, "6/2 8/1", "++")
	}
}

// workByKey has a new member get the records whose keys are the letters of want. It releases some and
// accepts the others. Like Kafka's client, it acknowledges an offset without a record as a gap.
func (s *site) workByKey(group, want, release string) {
	s.t.Helper()
	const gap, accepted, released = 0, 1, 2
	m := s.joinShareGroup(group)
	defer m.leave()
	var got string
	var acks []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
	harness.Until(s.t, group+" gets "+want, func() bool {
		acquired := m.fetch()
		for _, r := range acquired {
			for offset := r.FirstOffset; offset <= r.LastOffset; offset++ {
				var outcome int8 = accepted
				if m.keys[offset] == "" {
					outcome = gap
				} else if strings.Contains(release, m.keys[offset]) {
					outcome = released
				}
				got += m.keys[offset]
				acks = append(acks, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{FirstOffset: offset, LastOffset: offset, AcknowledgeTypes: []int8{outcome}})
			}
		}
		return len(acquired) == 0 && strings.Contains(got, want[len(want)-1:])
	})
	if got != want {
		s.t.Fatalf("share group %s got %s, want %s", group, got, want)
	}
	m.acknowledge(acks)
}

// addJobs commits a record for each letter of keys, and aborts one between them.
func (s *site) addJobs(keys string) {
	s.t.Helper()
	c := s.client(kgo.TransactionalID("jobs"))
	defer c.Close()
	for key := range strings.SplitSeq(keys, "") {
		s.transact(c, kgo.TryAbort, "jobs", "!")
		s.transact(c, kgo.TryCommit, "jobs", key)
	}
}

// compactJobs returns when the record at offset is gone. It writes aborted records to roll the segment.
func (s *site) compactJobs(offset int64) {
	s.t.Helper()
	c := s.client(kgo.TransactionalID("jobs"))
	defer c.Close()
	harness.Until(s.t, "jobs is compacted", func() bool {
		time.Sleep(time.Second)
		s.transact(c, kgo.TryAbort, "jobs", "!")
		return !slices.ContainsFunc(s.dump("jobs", 0), func(line string) bool { return strings.HasPrefix(line, fmt.Sprintf("0@%d ", offset)) })
	})
}

func TestShareGroupsMoveBothWaysOverTransactionsAndCompaction(t *testing.T) {
	_, old := startKafka(t, "kafka")
	for n, flags := range []string{"", " --copy-back"} {
		here := newSite(t, "--broker-configs", "log.retention.check.interval.ms=500")
		holes, untouched := fmt.Sprint("holes-", n), fmt.Sprint("untouched-", n)
		old.create("jobs", 1, "cleanup.policy=compact", "segment.ms=500", "min.cleanable.dirty.ratio=0")
		old.addJobs("ab")
		replaced := old.produce(old.client(), "jobs", "z")
		old.addJobs("cde")
		for _, group := range []string{holes, untouched} {
			old.tool("kafka-configs --alter --add-config share.auto.offset.reset=earliest,share.isolation.level=read_committed --group " + group)
			old.until("kafka-configs --describe --group "+group, "earliest")
			old.workByKey(group, "abzcde", "bzd")
		}
		old.addJobs("z")
		old.compactJobs(replaced)

		here.sluice(0, "was created", "link create old --from "+old.addr)
		here.sluice(0, "now writable", "link promote old --topics jobs"+flags)
		replaced = here.produce(here.client(), "jobs", "f")
		if flags != "" {
			old.until("kafka-get-offsets --topic jobs", fmt.Sprint("jobs:0:", replaced+1))
		}
		here.addJobs("fgh")
		here.compactJobs(replaced)
		here.workByKey(holes, "bdzfgh", "dgh")
		here.sluice(1, holes+" has acknowledged 3 records", "link rollback old --topics jobs --timeout 5s")
		here.workByKey(holes, "dgh", "gh")
		here.sluice(0, "", "link rollback old --topics jobs")

		old.addJobs("ij")
		if flags != "" { // Kafka has got both records with that key
			old.compactJobs(replaced)
		}
		old.workByKey(holes, "ghij", "gi")
		old.workByKey(untouched, "bdzfghij", "dh")

		here.tool("kafka-topics --delete --topic jobs")
		here.until("kafka-topics --list", "jobs")
		here.sluice(0, "now writable", "link promote old")
		here.addJobs("k")
		here.workByKey(holes, "gik", "")
		here.workByKey(untouched, "dhk", "")
		here.node.Stop()
		old.tool("kafka-topics --delete --topic jobs")
	}
}
