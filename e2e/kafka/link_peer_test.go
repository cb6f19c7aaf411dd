package kafka

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/peers"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func startKafka(t *testing.T, name string) (*peers.Peer, *site) {
	tier.Full(t)
	t.Parallel()
	p := peers.Start(t, name, "KAFKA_PEER_PROPERTIES=log.cleaner.backoff.ms=500\nlog.flush.start.offset.checkpoint.interval.ms=500\nbroker.session.timeout.ms=5000")
	return p, siteAt(t, p.Values["plaintext"])
}

// crashKafka returns when topic is served again, which takes a JVM on a busy machine minutes.
func crashKafka(kafka *peers.Peer, s *site, topic string) {
	kafka.Kill(s.t, "kafka")
	kafka.Restart(s.t, "kafka")
	for began := time.Now(); time.Since(began) < 3*harness.StillMax; time.Sleep(time.Second) {
		if ends, err := s.admin.ListEndOffsets(s.t.Context(), topic); err == nil && ends.Error() == nil {
			return
		}
	}
	s.t.Fatal("Kafka does not serve after its restart")
}

// linkLoad writes to the topics plain, table and txn, through any fault.
type linkLoad struct {
	s      *site
	rounds atomic.Int64
	stop   func()
}

func startLinkLoad(s *site) *linkLoad {
	ctx, cancel := context.WithCancel(s.t.Context())
	var running sync.WaitGroup
	l := &linkLoad{s: s, stop: func() { cancel(); running.Wait() }}
	s.t.Cleanup(l.stop)
	records := func(topic string, n int) (list []*kgo.Record) {
		for i := range 10 {
			r := &kgo.Record{
				Topic: topic, Partition: int32(i % 2), Key: fmt.Append(nil, "key", (n*n+i*i)%(50+n)), Value: fmt.Append(nil, "value of round ", n),
				Headers: []kgo.RecordHeader{{Key: "n", Value: fmt.Append(nil, i)}}, Timestamp: time.Now().Add(-time.Duration(i) * time.Millisecond),
			}
			if list = append(list, r); (n+i)%17 == 0 {
				r.Value = nil
			}
		}
		return list
	}
	plain, txn := s.client(kgo.ProducerBatchCompression(kgo.Lz4Compression())), s.client(kgo.TransactionalID("load"))
	running.Go(func() {
		for n := 0; ctx.Err() == nil; n++ {
			testCtx := s.t.Context()
			plain.ProduceSync(testCtx, slices.Concat(records("plain", n), records("table", n))...) // what counts is what the source has
			err := txn.BeginTransaction()
			if err == nil {
				failed := txn.ProduceSync(testCtx, slices.Concat(records("txn", n), records("table", n+1))...).FirstErr()
				err = txn.EndTransaction(testCtx, failed == nil && n%3 > 0)
			}
			if err != nil {
				txn = s.client(kgo.TransactionalID("load"))
			} else {
				l.rounds.Add(1)
			}
			time.Sleep(10 * time.Millisecond)
		}
	})
	return l
}

func (l *linkLoad) flows() {
	l.s.t.Helper()
	from := l.rounds.Load()
	for more := range int64(40) { // each round has the whole deadline: Kafka is slow on a busy machine
		harness.Until(l.s.t, "the load goes on", func() bool { return l.rounds.Load() > from+more })
	}
}

// copyUnderKills is the test of a link from a real Kafka, and then of the import of its files.
func copyUnderKills(t *testing.T, kafka *peers.Peer, old, here, imported *site, from string, topics ...string) {
	topics = append(topics, "plain", "table", "txn")
	old.create("plain", 2, "message.timestamp.type=LogAppendTime")
	old.create("txn", 2)
	old.create("table", 2, "cleanup.policy=compact", "segment.ms=300", "min.cleanable.dirty.ratio=0.01")
	load := startLinkLoad(old)
	load.flows()
	old.trim("plain", 7) // within a batch
	harness.Until(t, "Kafka has compacted", func() bool {
		cleaned, _ := os.ReadFile(filepath.Join(kafka.Dir, "data", "cleaner-offset-checkpoint"))
		return strings.Count(string(cleaned), "table") == 2
	})
	// Kafka first writes this file 30 s after its start. A crash before that brings the trimmed records back.
	harness.Until(t, "Kafka has stored the trim", func() bool {
		starts, _ := os.ReadFile(filepath.Join(kafka.Dir, "data", "log-start-offset-checkpoint"))
		return strings.Contains(string(starts), "plain 0 7")
	})
	// Raw fetches can be equal only while Kafka does not compact what is copied.
	compactionLag := "kafka-configs --alter --entity-type topics --entity-name table --add-config min.compaction.lag.ms="
	old.tool(compactionLag + "86400000")
	load.flows()
	t.Log(here.sluice(0, "would copy", "link plan "+from))
	here.sluice(0, "was created", "link create old "+from)
	for kill := range 4 {
		load.flows()
		here.node.Kill()
		if here.node.Start(); kill == 1 {
			load.flows()
			crashKafka(kafka, old, "plain")
		}
	}
	here.until("link verify old", "equal on both sides")
	here.sluice(1, "producers still write", "link promote old --timeout 0s")
	load.stop()
	open := old.client(kgo.TransactionalID("open"), kgo.TransactionTimeout(10*time.Minute))
	harness.Must(t, open.BeginTransaction())
	old.produce(open, "txn", "open")
	here.until("link verify old", "equal on both sides")
	wantSameDump(t, here.dumps(topics...), old.dumps(topics...))

	harness.Must(t, open.EndTransaction(t.Context(), kgo.TryCommit))
	before := len(old.dump("table", 0))
	old.tool(compactionLag + "0")
	harness.Until(t, "Kafka has compacted again", func() bool { time.Sleep(time.Second); return len(old.dump("table", 0)) < before })
	old.tool(compactionLag + "86400000")
	here.sluice(0, "equal on both sides", "link verify old")
	old.commit("billing", "txn", 5)
	here.sluice(0, "now writable", "link promote old")
	here.wantCommitted("billing", "txn", 5)
	last := here.produce(here.client(), "txn", "new", "newer")
	here.commit("billing", "txn", last)
	here.sluice(0, "gained 2 records", "link rollback old")
	old.wantCommitted("billing", "txn", last)

	dir, want := filepath.Join(kafka.Dir, "data"), old.dumps(topics...)
	imported.sluice(1, "is in use", "import kafka-logs --brokers 1 "+dir)
	kafka.Kill(t, "kafka")
	imported.until("import kafka-logs --brokers 1 --dry-run "+dir, "would import") // the lock outlives the signal
	segment := filepath.Join(dir, "txn-1", "00000000000000000000.log")
	intact, err := os.ReadFile(segment)
	harness.Must(t, err)
	harness.WriteFile(t, segment, string(intact[:70])+string(intact[71:]))
	imported.sluice(harness.ExitDisk, segment+", byte 0", "import kafka-logs --brokers 1 "+dir)
	harness.WriteFile(t, segment, string(intact)+string(intact[:40]))
	t.Log(imported.sluice(0, "ends within a batch", "import kafka-logs --brokers 1 "+dir))
	wantSameDump(t, imported.dumps(topics...), want)
	imported.wantCommitted("billing", "txn", last)
	if at := imported.produce(imported.client(), "txn", "after"); at != last+1 {
		t.Errorf("the first record after the import is at offset %d, want %d", at, last+1)
	}
	imported.sluice(1, "exists here", "import kafka-logs --brokers 1 "+dir)
}

// This is the link from real Kafka that .ci/run has time for.
func TestAShortCutOverFromKafkaAndBack(t *testing.T) {
	tier.Long(t)
	old, here := siteAt(t, peers.Start(t, "kafka").Values["plaintext"]), newSite(t)
	asFlink := kgo.MaxVersions(kversion.V3_4_0())
	old.create("results", 1)
	sink := old.client(asFlink, kgo.TransactionalID("sink"))
	old.transact(sink, kgo.TryCommit, "results", "a", "b")
	id, epoch, err := sink.ProducerID(t.Context())
	harness.Must(t, err)
	old.commit("billing", "results", 1)

	here.sluice(0, "was created", "link create old --from "+old.addr)
	here.sluice(0, "now writable", "link promote old --copy-back")
	wantSameDump(t, here.dumps("results"), old.dumps("results"))
	here.wantCommitted("billing", "results", 1)
	lastCommit := kmsg.EndTxnRequest{TransactionalID: "sink", ProducerID: id, ProducerEpoch: epoch, Commit: true}
	repeated, err := lastCommit.RequestWith(t.Context(), here.client(asFlink))
	harness.Must(t, err)
	harness.Must(t, kerr.ErrorForCode(repeated.ErrorCode))

	producer := here.client()
	last := here.produce(producer, "results", "c", "d")
	here.commit("billing", "results", last)
	harness.Until(t, "Kafka has the group's offset before any rollback", func() bool {
		committed, err := old.admin.FetchOffsets(t.Context(), "billing")
		return err == nil && committed["results"][0].At == last
	})
	last = here.produce(producer, "results", "e")
	here.commit("billing", "results", last)
	here.sluice(0, "read-only here", "link rollback old")
	wantSameDump(t, here.dumps("results"), old.dumps("results"))
	old.wantCommitted("billing", "results", last)
}

func TestALinkCopiesASecuredKafkaExactlyUnderKills(t *testing.T) {
	kafka, old := startKafka(t, "kafka")
	audit, acls := filepath.Join(t.TempDir(), "audit"), []string{"--acls", "--broker-configs", "super.users=User:ANONYMOUS"}
	here, imported := newSite(t, append(acls, "--audit-log", audit)...), newSite(t, acls...)
	as := func(user, password string) string {
		path := filepath.Join(t.TempDir(), "client.properties")
		harness.WriteFile(t, path, fmt.Sprintf("\ufeffsecurity.protocol=SASL_SSL\r\nsasl.mechanism=SCRAM-SHA-512\r\nssl.truststore.location=%s\r\n"+
			"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;\r\n", kafka.Values["truststore"], user, password))
		return "--from " + kafka.Values["sasl_ssl"] + " --from-config " + path
	}
	old.create("guarded", 1)
	old.produce(old.client(), "guarded", "a", "b", "c")
	old.tool("kafka-acls --add --allow-principal User:alice --operation Describe --operation DescribeConfigs --topic guarded")
	setQuota(old)
	harness.Until(t, "the share group has an offset", func() bool {
		altered, err := old.admin.AlterShareGroupOffsets(t.Context(), "workers", kadm.Offsets{"guarded": {0: {At: 2}}})
		return err == nil && altered.Error() == nil
	})
	said := here.sluice(1, "refused the login", "link create old "+as("alice", "wrong-secret"))
	said += here.sluice(1, "guarded: the link may not read it", "link plan "+as("alice", "alice-secret"))
	said += here.sluice(1, "grant it Describe on the cluster", "link create denied "+as("alice", "alice-secret"))
	here.until("link status denied", "guarded-0: fetch at the source: TOPIC_AUTHORIZATION_FAILED")
	here.sluice(0, "deleted", "link delete denied --delete-topics")

	copyUnderKills(t, kafka, old, here, imported, as("admin", "admin-secret"), "guarded")
	for _, s := range []*site{here, imported} {
		s.until("acl list", "User:alice")
		wantQuota(s)
	}
	if shared, err := here.admin.DescribeShareGroupOffsets(t.Context(), "workers"); err != nil || shared["workers"].Offsets["guarded"][0].StartOffset != 2 {
		t.Errorf("the share group: got %+v (%v), want offset 2", shared, err)
	}
	said += fmt.Sprint(here.node.Run.Get("/api/v1/link?name=old"), harness.LinesOfFiles(t, audit, filepath.Join(here.node.Dir, "stderr")))
	if strings.Contains(said, "-secret") || !strings.Contains(said, "/api/v1/link/create") {
		t.Errorf("a password shows, or the link is not audited:\n%s", said)
	}

	addr := harness.FreeAddr(t)
	secured := &site{t: t, addr: addr, node: harness.NewKafkaNode(t, "--kafka", "SASL_PLAINTEXT://"+addr, "--sasl-mechanisms", "SCRAM-SHA-256")}
	secured.sluice(0, "imported 3 users", "import kafka-users "+filepath.Join(kafka.Dir, "data"))
	for password, right := range map[string]bool{"bob-secret": true, "alice-secret": false} {
		if err := secured.client(kgo.SASL(scram.Auth{User: "bob", Pass: password}.AsSha256Mechanism())).Ping(t.Context()); (err == nil) != right {
			t.Errorf("bob logs in with %s: %v", password, err)
		}
	}
}

func TestALinkCopiesAKafkaWithZooKeeperExactlyUnderKills(t *testing.T) {
	kafka, old := startKafka(t, "kafka-zookeeper")
	for topic, version := range map[string]string{"format0": "0.9.0", "format1": "0.10.2"} {
		old.create(topic, 1, "message.format.version="+version)
		for _, codec := range []kgo.CompressionCodec{kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression()} {
			c := old.client(kgo.DisableIdempotentWrite(), kgo.ProducerBatchCompression(codec), kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(50*time.Millisecond))
			long := strings.Repeat("compressible ", 50)
			harness.Must(t, c.ProduceSync(t.Context(), kgo.StringRecord(long), kgo.KeyStringRecord("key", long), &kgo.Record{Key: []byte("null")}).FirstErr())
		}
	}
	copyUnderKills(t, kafka, old, newSite(t), newSite(t), "--from "+old.addr, "format0", "format1")
}

func TestJavaConsumersAndStreamsGoOnAfterAPromotion(t *testing.T) {
	j := &harness.Java{T: t, Jars: harness.JavaJars(t), Served: harness.Served{Dir: harness.WorkDir(t)}}
	kafka, old := startKafka(t, "kafka")
	for _, topic := range []string{"numbers", "lines", "counts"} {
		old.create(topic, 1)
	}
	here, producer := newSite(t), old.client()
	old.produce(producer, "numbers", "0")
	crashKafka(kafka, old, "numbers") // for a leader epoch above that of a new topic
	old.produce(producer, "numbers", "1", "2", "3", "4", "5")
	here.sluice(0, "was created", "link create old --from "+old.addr)

	position := filepath.Join(j.Dir, "position")
	consume := func(s *site, from int) {
		out, errs, err := j.Try("apps", "", filepath.Join(harness.Root, "e2e", "java", "Moved.java"), s.addr, position, "4")
		four := fmt.Sprintf("WHO %d\nWHO %d\nWHO %d\nWHO %d\n", from, from+1, from+2, from+3)
		if want := strings.ReplaceAll(four, "WHO", "own") + strings.ReplaceAll(four, "WHO", "group"); err != nil || out != want {
			t.Fatalf("the consumers read\n%s%s(%v), want\n%s", out, errs, err, want)
		}
	}
	// count runs Streams, without local state, until it has counted the word last, and kills it.
	count := func(s *site, last string) (words int) {
		app := j.App("apps", filepath.Join(harness.Root, "e2e", "java", "Words.java"), s.addr, t.TempDir())
		done := false
		read(j, client(j, s.addr, kgo.ConsumeTopics("counts")), "Streams has counted "+last, func(r *kgo.Record) {
			if n, _ := strconv.Atoi(string(r.Value)); string(r.Key) == "word" {
				if n <= words {
					t.Errorf("count %d follows %d", n, words)
				}
				words = n
			}
			done = done || string(r.Key) == last
		}, func() bool { return done })
		s.produce(s.client(), "lines", slices.Repeat([]string{"word"}, 50)...) // so that it dies at work
		harness.Must(t, app.Process.Kill())
		return words
	}
	consume(old, 0)
	if kept := harness.LinesOfFiles(t, position)[0]; strings.HasSuffix(strings.TrimSpace(kept), " 0") {
		t.Fatalf("the stored position %q has leader epoch 0, so nothing is tried", kept)
	}
	old.produce(producer, "lines", append(slices.Repeat([]string{"word"}, 100), "before")...)
	count(old, "before")
	old.produce(producer, "lines", "word word word")

	t.Log(here.sluice(0, "now writable", "link promote old --timeout 3m"))
	kafka.Kill(t, "kafka")
	here.produce(here.client(), "numbers", "6", "7")
	here.produce(here.client(), "lines", "word", "after")
	consume(here, 4)
	if got := count(here, "after"); got != 154 {
		t.Errorf("Streams counted %d words, want 154", got)
	}
}
