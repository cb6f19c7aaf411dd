//go:build long

package verify

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/sluicehq/sluice/cmd/sluice/internal/cli"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAMissingTopicIsCreatedAndCanBeVerifiedAgain(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	out, code := b.command("--partitions", "2")
	verifyWantOutput(t, out, code, 0, "created topic t", "2 partitions", "PASS", "(20 records)")

	out, code = b.command("-o", "json")
	var res result
	err := json.NewDecoder(strings.NewReader(out)).Decode(&res)
	if err != nil || code != 0 || res.Verdict != passed || res.Acknowledged != 20 || res.Found != 20 || res.Foreign != 0 {
		t.Errorf("the second run: exit code %d, %v:\n%s", code, err, out)
	}
}

func TestRetriesLeaderChangesAndOtherProducersAreNoViolation(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t, kfake.NumBrokers(3), kfake.SeedTopics(3, verifyTopic))
	other := b.client()
	res := b.verifyDuring(func() {
		b.must(other.ProduceSync(t.Context(), kgo.StringRecord("an order")).FirstErr())
		b.ShufflePartitionLeaders()
		// The broker stores these batches and answers with an error.
		b.must(b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.RequestTimedOut, Count: 2}).Wait(t.Context(), 2))
		b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.NotLeaderForPartition})
	})
	verifyWant(t, res, 0, "PASS", "skipped 1 record of other producers", "interrupted after")
}

func TestADroppedBatchIsLost(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	var dropped int64
	res := b.verifyDuring(func() {
		dropped = b.dropNextBatch()
		b.awaitAcks()
	})
	verifyWant(t, res, 1, "acknowledged, and not in the log", fmt.Sprintf("%d lost", dropped))
	if res.Lost != dropped || res.Duplicated != 0 {
		t.Errorf("%d lost and %d duplicated, want %d and 0", res.Lost, res.Duplicated, dropped)
	}
}

func TestABrokerThatStoresARetryTwiceIsCaught(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	b.rewriteBatches(func(batch *kmsg.RecordBatch, _ []kmsg.Record) bool {
		batch.ProducerID, batch.ProducerEpoch, batch.FirstSequence = -1, -1, -1
		return false
	})
	res := b.verifyDuring(func() {
		b.must(b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: kerr.RequestTimedOut}).Wait(t.Context(), 1))
	})
	verifyWant(t, res, 1, "duplicated: partition 0 offset")
	if stored := b.PartitionInfo(verifyTopic, 0).HighWatermark; res.Duplicated != stored-res.Acknowledged || res.Lost+res.Moved+res.OutOfOrder != 0 {
		t.Errorf("the log has %d records: %+v", stored, res)
	}
}

func TestSwappedRecordsAreOutOfOrder(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	res := b.verifyDuring(func() {
		<-b.rewriteBatches(func(_ *kmsg.RecordBatch, list []kmsg.Record) bool {
			if len(list) >= 2 {
				list[0], list[1] = list[1], list[0]
			}
			return len(list) >= 2
		})
	})
	verifyWant(t, res, 1, "comes after the later record", "FAIL: 1 out of order, 2 moved")
}

func TestAChangedValueIsCorrupt(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	res := b.verifyDuring(func() {
		<-b.rewriteBatches(func(_ *kmsg.RecordBatch, list []kmsg.Record) bool {
			list[0].Value[9] ^= 1
			return true
		})
	})
	verifyWant(t, res, 1, "FAIL: 1 lost, 1 corrupt")
}

func TestALogThatShrinksIsAViolation(t *testing.T) {
	t.Parallel()
	for want, shrink := range map[string]func(*verifyBroker){
		"the end offset":                          func(b *verifyBroker) { b.answerOffsets(1) },
		"the start offset moved to 1, which":      func(b *verifyBroker) { b.must(b.DeleteRecords(verifyTopic, 0, 1)) },
		"the topic was deleted and created again": verifyRecreate,
		"the topic was deleted\n":                 func(b *verifyBroker) { b.must(b.DeleteTopic(verifyTopic)) },
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			b := newVerifyBroker(t)
			res := b.verifyDuring(func() { shrink(b) })
			verifyWant(t, res, 1, want, "FAIL: the log shrank")
			// That broker only tells a wrong end offset, and still has the records.
			if res.Lost == 0 && want != "the end offset" || res.Unchecked != 0 {
				t.Errorf("%d lost, %d unchecked", res.Lost, res.Unchecked)
			}
		})
	}
}

// verifyRecreate replaces the topic, and hides from clients that it is missing in between.
func verifyRecreate(b *verifyBroker) {
	hidden := b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Metadata}, Topic: verifyTopic, Err: kerr.LeaderNotAvailable, Count: -1})
	defer hidden.Remove()
	b.must(b.DeleteTopic(verifyTopic))
	b.must(b.CreateTopic(verifyTopic, 1, nil))
}

func TestAnEndOffsetThatGoesBackIsBelievedUnlessItsLeaderIsStale(t *testing.T) {
	for _, c := range []struct {
		now   partition
		grace time.Duration
		want  string
	}{
		{partition{leader: 2, epoch: 5, end: 10}, time.Hour, ""},
		{partition{leader: 1, epoch: 6, end: 9}, time.Hour, "partition 0: the end offset went back from 10 to 9"},
		{partition{leader: 2, epoch: 1, end: 3}, time.Hour, "partition 0: the end offset went back from 10 to 3"},
		{partition{leader: 1, epoch: 4, end: 9}, time.Hour, ""},
		{partition{leader: 1, epoch: 4, end: 9}, 0, "partition 0: the end offset went back from 10 to 9"},
	} {
		w := newWatcher(nil, snapshot{partitions: []partition{{leader: 2, epoch: 5, end: 10}}}, nil, c.grace)
		w.compare(&c.now, 10)
		if got := strings.Join(w.findings, ""); got != c.want {
			t.Errorf("%+v with a grace of %v: got %q, want %q", c.now, c.grace, got, c.want)
		}
	}
}

func TestWhatRetentionDeletedIsUncheckedAndNoPass(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	b.must(b.CreateTopic(verifyTopic, 1, map[string]string{"retention.ms": "30000"}))
	res := b.verifyDuring(func() { b.must(b.DeleteRecords(verifyTopic, 0, 1)) })
	verifyWant(t, res, exitInconclusive, "the record at offset 0: deleted before the read-back, by retention (retention.ms=30000)", "INCONCLUSIVE")
	if res.Unchecked != 1 || res.Lost != 0 || res.Shrunk {
		t.Errorf("got %+v", res)
	}
}

func TestRetentionExplainsOnlyWhatItCanHaveDeleted(t *testing.T) {
	for _, c := range []struct {
		keep retention
		size int64
		want string
	}{
		{retention{known: true, ms: unlimited, bytes: unlimited}, math.MaxInt64, ""},
		{retention{known: true, ms: 3_600_000, bytes: 1 << 30}, 1 << 20, ""},
		{retention{known: true, ms: 600_000, bytes: unlimited}, 0, "by retention (retention.ms=600000)"},
		{retention{known: true, ms: unlimited, bytes: 1000}, 1 << 20, "by retention (retention.bytes=1000)"},
		{retention{}, 0, "possibly by retention, whose configs could not be read"},
	} {
		if got := c.keep.cause(10*time.Minute, c.size); got != c.want {
			t.Errorf("%+v, %d bytes: got %q, want %q", c.keep, c.size, got, c.want)
		}
	}
}

func TestRecordsThatCannotBeReadBackNeverPass(t *testing.T) {
	t.Parallel()
	badSum := (&kmsg.RecordBatch{Length: 49, Magic: 2, CRC: 1}).AppendTo(nil)
	for _, c := range []struct {
		want  string
		code  int
		spoil func(*verifyBroker)
	}{
		{"could not be read: ", exitInconclusive, func(b *verifyBroker) {
			b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Fetch}, Err: kerr.TopicAuthorizationFailed, Count: -1})
		}},
		{"acknowledged, and not in the log", 1, func(b *verifyBroker) { b.answerFetches(nil) }},
		{"corrupt batch", 1, func(b *verifyBroker) { b.answerFetches(badSum) }},
	} {
		t.Run(c.want, func(t *testing.T) {
			t.Parallel()
			b := newVerifyBroker(t)
			verifyWant(t, b.verifyDuring(func() { c.spoil(b) }), c.code, c.want)
		})
	}
}

func TestABrokerThatStaysAwayGivesNoVerdict(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newVerifyBroker(t)
	b.timeout = time.Second
	verifyWant(t, b.verifyDuring(b.Close), exitInconclusive, "could not be read within --timeout 1s", "INCONCLUSIVE")
}

func TestNothingAcknowledgedIsNoPass(t *testing.T) {
	t.Parallel()
	for _, refusal := range []*kerr.Error{kerr.TopicAuthorizationFailed, kerr.NotEnoughReplicas} {
		t.Run(refusal.Message, func(t *testing.T) {
			if refusal.Retriable {
				tier.Long(t)
			}
			b := newVerifyBroker(t)
			b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Err: refusal, Count: -1})
			out, code := b.command("--timeout", "2s")
			verifyWantOutput(t, out, code, exitInconclusive, "INCONCLUSIVE: no record was acknowledged", refusal.Message)
		})
	}
}

func TestATopicInUseIsWrittenToOnlyByForce(t *testing.T) {
	t.Parallel()
	for want, use := range map[string]func(*verifyBroker){
		"is compacted": func(b *verifyBroker) {
			b.must(b.CreateTopic(verifyTopic, 1, map[string]string{"cleanup.policy": "compact"}))
		},
		"holds records of another producer": func(b *verifyBroker) {
			b.must(b.CreateTopic(verifyTopic, 1, nil))
			b.must(b.client().ProduceSync(b.t.Context(), kgo.StringRecord("an order")).FirstErr())
		},
		`is being read by group "billing"`: func(b *verifyBroker) {
			b.must(b.CreateTopic(verifyTopic, 1, nil))
			assigned, done := context.WithCancel(b.t.Context())
			b.client(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics(verifyTopic),
				kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { done() }))
			<-assigned.Done()
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			b := newVerifyBroker(t)
			use(b)
			for range 2 { // the stamped records of a forced run do not make the topic free
				before := b.PartitionInfo(verifyTopic, 0).HighWatermark
				out, code := b.command()
				verifyWantOutput(t, out, code, exitInconclusive, want, "--force")
				if after := b.PartitionInfo(verifyTopic, 0).HighWatermark; after != before {
					t.Errorf("%d records were written", after-before)
				}
				out, code = b.command("--force")
				verifyWantOutput(t, out, code, 0, "PASS")
			}
		})
	}
}

func TestACommandConfigLogsInAndCannotWeakenTheProducer(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "alice", "secret"))
	weak := b.Fault(kfake.Fault{Keys: []kmsg.Key{kmsg.Produce}, Observe: true, Count: -1, When: func(r kmsg.Request) bool {
		req := r.(*kmsg.ProduceRequest)
		return req.Acks != -1 || req.TransactionID != nil
	}})
	file := filepath.Join(t.TempDir(), "client.properties")
	b.must(os.WriteFile(file, []byte(`security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";
acks=0
enable.idempotence=false
transactional.id=billing
`), 0o600))
	out, code := b.command("--command-config", file)
	verifyWantOutput(t, out, code, 0, "PASS")
	if weak.Hits() > 0 {
		t.Error("the file's acks or transactional.id were used")
	}
}

func TestBadFlagsAreRefused(t *testing.T) {
	t.Parallel()
	b := newVerifyBroker(t)
	for flag, want := range map[string]string{
		"--topic=": "--topic is required", "--seconds=0": "--seconds 0", "--seconds=NaN": "--seconds NaN", "--rate=0": "--rate 0",
		"--seconds=1e9": "more than 10000000 records", "--partitions=0": "--partitions 0", "--replicas=0": "--replicas 0", "--timeout=0": "--timeout 0s",
	} {
		out, code := b.command(flag)
		verifyWantOutput(t, out, code, cli.ExitUsage, want)
	}
	for flag, want := range map[string]string{"--topic=__consumer_offsets": "internal topics", "--replicas=5": "INVALID_REPLICATION_FACTOR"} {
		out, code := b.command(flag, "--force")
		verifyWantOutput(t, out, code, exitInconclusive, want)
	}
}
