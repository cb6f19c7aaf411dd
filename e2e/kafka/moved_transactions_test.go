package kafka

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/kafka/txnimport"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// transactionV1 makes a client keep its epoch at the end of a transaction.
func transactionV1() kgo.Opt { return kgo.MaxVersions(kversion.V3_7_0()) }

// runTransaction returns the request that ended it. Without topics it only initializes the id.
func (s *site) runTransaction(id string, end kgo.TransactionEndTry, topics []string, opts ...kgo.Opt) kmsg.EndTxnRequest {
	s.t.Helper()
	c := s.client(append(opts, kgo.TransactionalID(id))...)
	harness.Must(s.t, c.BeginTransaction())
	for _, topic := range topics {
		s.produce(c, topic, id)
	}
	producer, epoch, err := c.ProducerID(s.t.Context())
	harness.Must(s.t, err)
	harness.Must(s.t, c.EndTransaction(s.t.Context(), end))
	return kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Commit: bool(end)}
}

func (s *site) commitV1(id string, topics ...string) kmsg.EndTxnRequest {
	s.t.Helper()
	return s.runTransaction(id, kgo.TryCommit, topics, transactionV1())
}

func endAgain(t *testing.T, c *kgo.Client, end kmsg.EndTxnRequest) (answer *kmsg.EndTxnResponse) {
	t.Helper()
	harness.Until(t, "the coordinator answers", func() bool {
		var err error
		answer, err = end.RequestWith(t.Context(), c)
		return err == nil && answer.ErrorCode != kerr.ConcurrentTransactions.Code && !kerr.IsRetriable(kerr.ErrorForCode(answer.ErrorCode))
	})
	return answer
}

func (s *site) wantRepeatedEnd(end kmsg.EndTxnRequest, want error) {
	s.t.Helper()
	if got := kerr.ErrorForCode(endAgain(s.t, s.client(transactionV1()), end).ErrorCode); got != want {
		s.t.Errorf("the repeated end of %s: got %v, want %v", end.TransactionalID, got, want)
	}
}

func TestARepeatedEndTxnGetsKafkasAnswerAfterAPromotion(t *testing.T) {
	_, old := startKafka(t, "kafka")
	here := newSite(t)
	old.create("results", 1)
	versions := []kgo.Opt{transactionV1(), kgo.MaxVersions(kversion.Stable())}
	var ends []kmsg.EndTxnRequest
	for v, version := range versions {
		old.runTransaction(fmt.Sprint("committed-", v), kgo.TryCommit, []string{"results"}, version)
		ends = append(ends,
			old.runTransaction(fmt.Sprint("committed-", v), kgo.TryCommit, []string{"results"}, version),
			old.runTransaction(fmt.Sprint("aborted-", v), kgo.TryAbort, []string{"results"}, version),
			old.runTransaction(fmt.Sprint("empty-", v), kgo.TryCommit, nil, version))
	}
	here.sluice(0, "", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old")
	answers := map[string]int{}
	for _, version := range versions {
		theirs, ours := old.client(version), here.client(version)
		for _, end := range ends {
			for _, q := range variantsOf(end) {
				want, got := endAgain(t, theirs, q), endAgain(t, ours, q)
				if got.ErrorCode != want.ErrorCode || got.ProducerID != want.ProducerID || got.ProducerEpoch != want.ProducerEpoch {
					t.Errorf("%+v: got %+v, and from Kafka %+v", q, got, want)
				}
				answers[fmt.Sprintf("v%d code %d", want.Version, want.ErrorCode)]++
			}
		}
	}
	t.Log(answers)
}

// variantsOf returns end with another producer, and with the epochs around its own and both results.
func variantsOf(end kmsg.EndTxnRequest) []kmsg.EndTxnRequest {
	list := []kmsg.EndTxnRequest{end}
	list[0].ProducerID++
	for _, commit := range []bool{true, false} {
		for epoch := max(0, end.ProducerEpoch-1); epoch <= end.ProducerEpoch+2; epoch++ {
			variant := end
			variant.ProducerEpoch, variant.Commit = epoch, commit
			list = append(list, variant)
		}
	}
	return list
}

func TestTransactionalIDsMoveOneApplicationAtATime(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old := newSite(t)
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--acls", "--broker-configs", "super.users=User:ANONYMOUS"}})
	first, here := c.Nodes[1], siteAt(t, c.Seeds()[0])
	for _, topic := range []string{"a", "b", "unlinked"} {
		old.create(topic, 1)
	}
	a, b, split := old.commitV1("a", "a"), old.commitV1("b", "b"), old.commitV1("split", "a", "unlinked")
	old.commitV1("early")
	first.Do("link", "create", "old", "--topics", "a,b", "--from", old.addr)
	first.Do("link", "promote", "old", "--topics", "a", "--dry-run")
	c.Nodes[3].Kill()
	first.Do("link", "promote", "old", "--topics", "a")
	c.Nodes[3].Start()
	here.wantRepeatedEnd(a, nil)
	here.wantRepeatedEnd(b, kerr.InvalidProducerIDMapping)
	here.wantRepeatedEnd(split, kerr.InvalidProducerIDMapping)

	running := here.client(kgo.TransactionalID("a"), kgo.TransactionTimeout(10*harness.StillMax))
	harness.Must(t, running.BeginTransaction())
	here.produce(running, "a", "open")
	here.wantRepeatedEnd(a, kerr.ProducerFenced)
	ends := []kmsg.EndTxnRequest{b, old.commitV1("early", "b"), old.commitV1("a", "b")}
	for n := range 10 { // for coordinators on every node
		ends = append(ends, old.commitV1(fmt.Sprint("b-", n), "b"))
	}
	first.Do("link", "promote", "old")
	harness.Must(t, running.EndTransaction(t.Context(), kgo.TryCommit))
	c.Nodes[2].Kill()
	for _, end := range ends {
		here.wantRepeatedEnd(end, nil)
	}
}

func TestTransactionalIDsMoveInAgainAfterARollback(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	old.create("results", 1)
	for range 2 {
		end := old.commitV1("job", "results")
		here.sluice(0, "", "link create old --from "+old.addr)
		here.sluice(0, "now writable", "link promote old")
		here.node.Kill()
		here.node.Start()
		here.wantRepeatedEnd(end, nil)
		here.commitV1("job", "results")
		here.sluice(0, `docs/start/flink-streams.md#take-a-flink-job-back-to-kafka: "job"`, "link rollback old")
		here.sluice(0, "", "link delete old --delete-topics")
	}
}

func TestPlanNamesTransactionalIDsAndNoClientImportsOne(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	old, here := newSite(t, "--acls", "--broker-configs", "allow.everyone.if.no.acl.found=true"), newSite(t)
	old.create("results", 1)
	old.commitV1("job", "results")
	here.sluice(0, `follow docs/start/flink-streams.md#take-a-flink-job-back-to-kafka: "job"`, "link plan --from "+old.addr)
	old.tool("acl allow User:flink write --transactional-id job")
	here.sluice(0, "grant the link Describe on the transactional ids", "link plan --from "+old.addr)

	q := kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{"job"}}
	q.UnknownTags.Set(txnimport.Tag, txnimport.Encode([]txnimport.Import{{Action: txnimport.Store}}))
	answer, err := q.RequestWith(t.Context(), here.client().SeedBrokers()[0])
	harness.Must(t, err)
	if code := answer.TransactionStates[0].ErrorCode; code != kerr.ClusterAuthorizationFailed.Code {
		t.Errorf("a client's import gets error %d, want %v", code, kerr.ClusterAuthorizationFailed)
	}
}

func TestAStandbysPromotionKeepsOutcomes(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	east, west := newSite(t), newSite(t)
	east.create("results", 1)
	end := east.commitV1("job", "results")
	east.sluice(0, "", "link allow-standby User:ANONYMOUS")
	west.sluice(0, "", "link create main --standby --from "+east.addr)
	west.sluice(0, "now writable", "link promote main")
	west.wantRepeatedEnd(end, nil)
	west.commitV1("job", "results")
	west.wantRepeatedEnd(end, kerr.ProducerFenced)
}

func TestARestoreKeepsOutcomesOnlyAfterACleanStop(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	for _, crash := range []bool{false, true} {
		backup := []string{"--tier", "file://" + t.TempDir(), "--tier-backup"}
		source := newSite(t, backup...)
		source.create("results", 1)
		end := source.commitV1("job", "results")
		source.wantRepeatedEnd(end, nil)
		source.node.Stop()
		var want error
		if crash {
			source.node.Start()
			source.sluice(0, "", "cluster health --wait 60s")
			source.node.Kill()
			want = kerr.InvalidProducerIDMapping
		}
		restored := newSite(t, backup...)
		restored.sluice(0, "", "restore --from-tier")
		restored.until("kafka-get-offsets --topic results", "results:0:")
		restored.wantRepeatedEnd(end, want)
	}
}

// aliceAt returns the flags of a link that logs in to Kafka as a user without ACLs.
func aliceAt(t *testing.T, kafka *peers.Peer) string {
	properties := filepath.Join(t.TempDir(), "client.properties")
	harness.WriteFile(t, properties, "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="alice-secret";`)
	return " --from " + kafka.Values["sasl_plaintext"] + " --from-config " + properties
}

func TestARepeatedPromoteCopiesTheTransactionalIDsThatWereHidden(t *testing.T) {
	kafka, old := startKafka(t, "kafka")
	here, from := newSite(t), aliceAt(t, kafka)
	const grant = "kafka-acls --add --allow-principal User:alice --operation "
	old.tool(grant + "All --topic * --group * --cluster --transactional-id listed")
	old.tool("kafka-acls --add --allow-principal User:flink --operation Write --transactional-id *")
	old.create("results", 1)
	old.commitV1("listed", "results")
	hidden := old.commitV1("hidden", "results")
	here.sluice(0, "", "link create old"+from)
	here.sluice(0, "grant the link Describe", "link promote old --copy-back")
	here.wantRepeatedEnd(hidden, kerr.InvalidProducerIDMapping)
	here.commitV1("listed", "results")
	old.until("kafka-get-offsets --topic results", "results:0:5")

	old.tool(grant + "Describe --transactional-id *")
	here.until("link promote old", "now writable", "!grant the link", "!not copied again")
	here.wantRepeatedEnd(hidden, nil)
	kafka.Kill(t, "kafka")
	here.sluice(0, "transactional ids are not copied again", "link promote old")
}

func TestNoCopiedOutcomeConfirmsACommitWhoseRecordsAreMissing(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	old, here := newSite(t), newSite(t)
	for _, topic := range []string{"a", "b", "deleted"} {
		old.create(topic, 1)
	}
	a, both := old.commitV1("a", "a"), old.commitV1("both", "a", "b")
	job := old.client(kgo.TransactionalID("b"), transactionV1())
	old.transact(job, kgo.TryCommit, "deleted", "no topic remembers this")
	producer, epoch, err := job.ProducerID(t.Context())
	harness.Must(t, err)
	b := kmsg.EndTxnRequest{TransactionalID: "b", ProducerID: producer, ProducerEpoch: epoch, Commit: true}
	old.wantRepeatedEnd(b, nil)
	old.tool("kafka-topics --delete --topic deleted")
	here.sluice(0, "", "link create old --from "+old.addr)
	here.until("kafka-get-offsets --topic b", "b:0:2")
	here.sluice(0, "now writable", "link promote old --topics a")
	here.node.Kill()
	here.node.Start()
	here.wantRepeatedEnd(b, nil)
	here.wantRepeatedEnd(both, nil)

	here.sluice(0, "now writable", "link failover old --topics b")
	here.wantRepeatedEnd(both, kerr.InvalidProducerIDMapping)
	old.transact(job, kgo.TryCommit, "b", "lost")
	here.wantRepeatedEnd(b, kerr.InvalidProducerIDMapping)
	here.wantRepeatedEnd(a, nil)

	late := old.commitV1("late", "a")
	here.until("link promote old", `the last commit of "late" does not move`)
	here.wantRepeatedEnd(late, kerr.InvalidProducerIDMapping)
	here.wantRepeatedEnd(b, kerr.InvalidProducerIDMapping)
	here.wantRepeatedEnd(a, nil)
}
