package node_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/actors/broker"
	"github.com/sluicehq/sluice/actors/controller"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/internal/cluster/metacopy"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
	"github.com/sluicehq/sluice/runtime/node"
)

func TestATransactionThatARepairLeftHangingIsAborted(t *testing.T) {
	tier.Slow(t)
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	dir, quiet := filepath.Join(t.TempDir(), "data"), persistence.Options{Log: slog.New(slog.DiscardHandler)}
	one := withKafka(t, dir)
	plain := client(t, one, kgo.DefaultProduceTopic("orders"))
	_, err := kadm.NewClient(plain).CreateTopic(soon(t), 1, 1, nil, "orders")
	must(err)
	till := client(t, one, kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("till"), kgo.TransactionTimeout(10*time.Minute))
	must(till.BeginTransaction(), till.ProduceSync(soon(t), kgo.StringRecord("open")).FirstErr())
	must(plain.ProduceSync(soon(t), kgo.StringRecord("later")).FirstErr())
	topics, err := kadm.NewClient(client(t, one)).ListTopicsWithInternal(soon(t), txn.Topic)
	must(err)
	stop(t, one)

	store, err := persistence.Open(dir, quiet)
	must(err)
	for index := range topics[txn.Topic].Partitions {
		must(store.DeleteLog(partition.LogName(topics[txn.Topic].ID, index)))
	}
	must(store.Close(), os.Remove(filepath.Join(dir, "witness")))
	_, err = persistence.Repair(dir, true, quiet)
	must(err)

	two := withKafka(t, dir)
	defer stop(t, two)
	fetches := client(t, two, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted())).PollRecords(soon(t), 1)
	must(fetches.Err())
	if got := string(fetches.Records()[0].Value); got != "later" {
		t.Errorf("the first committed record is %q, want the one behind the transaction", got)
	}
}

func TestATransactionKeepsItsOutcomeWhenARepairLosesABatch(t *testing.T) {
	tier.Long(t)
	// The offsets: 0 first, 1 plain, 2 commit, 3 aborted, 4 abort, 5 committed, 6 commit, 7 last.
	for lost, want := range map[record.Offset]string{4: "first plain committed last", 1: "first committed last"} {
		for _, snapshot := range []bool{true, false} {
			for protocol, versions := range map[string]*kversion.Versions{"v1": kversion.V3_5_0(), "v2": kversion.Stable()} {
				t.Run(fmt.Sprintf("offset %d, snapshot %t, %s", lost, snapshot, protocol), func(t *testing.T) {
					t.Parallel()
					dir := t.TempDir()
					name := writeTransactions(t, dir, versions)
					changeStore(t, dir, func(s *persistence.Store) error {
						log, err := s.OpenLog(name, persistence.LogOptions{Raft: true})
						if noError(t, err); !snapshot {
							err = s.Do(&persistence.Write{Deletes: [][]byte{log.StateKey(persistence.KeySnapshot)}})
						}
						return errors.Join(err, log.Corrupt(lost))
					})
					_, err := persistence.Repair(dir, true, persistence.Options{})
					noError(t, err)
					n := withKafka(t, dir)
					defer stop(t, n)
					if got := readCommittedOrders(t, n); strings.Join(got, " ") != want {
						t.Errorf("read %q, want %q", got, want)
					}
				})
			}
		}
	}
}

func TestARepairWithoutBadgerAbortsTheTransactionAtTheEndOfALog(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	n := withOrders(t, dir)
	till := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("till"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	noError(t, till.BeginTransaction(), till.ProduceSync(soon(t), kgo.SliceRecord(make([]byte, 40_000))).FirstErr(), till.EndTransaction(soon(t), kgo.TryAbort))
	stop(t, n)
	noError(t, os.RemoveAll(filepath.Join(dir, "badger")))
	report, err := persistence.Repair(dir, true, persistence.Options{})
	if noError(t, err); !strings.Contains(fmt.Sprint(report.Doubts), "offsets 1 to 1: the transaction") {
		t.Errorf("the repair reports %v, want the transaction", report.Doubts)
	}
	n = withKafka(t, dir)
	both := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	noError(t, both.ProduceSync(soon(t), kgo.StringRecord("later")).FirstErr())
	fetches := both.PollRecords(soon(t), 1)
	if noError(t, fetches.Err()); string(fetches.Records()[0].Value) != "later" {
		t.Error("the aborted record is read")
	}
	stop(t, n)
	if report, err = persistence.Check(dir, persistence.Options{}); err != nil || len(report.Doubts) > 0 {
		t.Errorf("a check afterwards finds %v, %v", report.Doubts, err)
	}
}

func writeTransactions(t *testing.T, dir string, versions *kversion.Versions) (logName string) {
	n := withKafka(t, dir)
	defer stop(t, n)
	plain := client(t, n, kgo.DefaultProduceTopic("orders"))
	topic, err := kadm.NewClient(plain).CreateTopic(soon(t), 1, 1, nil, "orders")
	noError(t, err)
	till := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("till"), kgo.MaxVersions(versions))
	for _, value := range []string{"first", "aborted", "committed"} {
		noError(t, till.BeginTransaction(), till.ProduceSync(soon(t), kgo.StringRecord(value)).FirstErr())
		if value == "first" {
			noError(t, plain.ProduceSync(soon(t), kgo.StringRecord("plain")).FirstErr())
		}
		noError(t, till.EndTransaction(soon(t), value != "aborted"))
	}
	noError(t, plain.ProduceSync(soon(t), kgo.StringRecord("last")).FirstErr())
	return partition.LogName(topic.ID, 0)
}

func TestATopicKeepsItsRecordsWhenARepairLosesAMetadataChange(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		lost      string
		withCopy  bool
		retention string
	}{
		"creation": {"86400001", false, "-1"}, "creation, with the copy": {"86400001", true, "86400002"},
		"configs": {"86400002", false, "-1"}, "configs, with the copy": {"86400002", true, "86400002"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			n := withKafka(t, dir)
			admin := kadm.NewClient(client(t, n))
			created, createErr := admin.CreateTopic(soon(t), 1, 1, map[string]*string{"retention.ms": new("86400001")}, "orders")
			_, alterErr := admin.AlterTopicConfigs(soon(t), []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400002")}}, "orders")
			noError(t, createErr, alterErr, produceOrder(t, client(t, n)))
			stop(t, n)
			repairWithout(t, dir, broker.MainDiskLogs()[0], func(b record.Batch) bool { return bytes.Contains(b, []byte(c.lost)) })
			if !c.withCopy {
				removeMetadataCopy(t, dir)
			}

			for _, want := range []string{c.retention, "86400003"} { // the second start keeps what the operator has set
				n = withKafka(t, dir)
				noError(t, client(t, n, kgo.ConsumeRegex(), kgo.ConsumeTopics("^(orders|recovered-)")).PollRecords(soon(t), 1).Err())
				topic, _ := n.Cluster.Broker().Catalog.Controller().Image().TopicByID(controller.TopicID(created.ID))
				if got := topic.Configs["retention.ms"]; got != want {
					t.Errorf("%s has retention.ms=%s, want %s", topic.Name, got, want)
				}
				_, err := kadm.NewClient(client(t, n)).AlterTopicConfigs(soon(t), []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400003")}}, topic.Name)
				noError(t, err)
				stop(t, n)
			}
		})
	}
}

func removeMetadataCopy(t *testing.T, dir string) {
	t.Helper()
	noError(t, os.Remove(filepath.Join(dir, metacopy.Name)))
}

func TestAnOldCopyOfTheMetadataDeletesNoRecords(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	stop(t, withOrders(t, dir))
	old, err := os.ReadFile(filepath.Join(dir, metacopy.Name))
	n := withKafka(t, dir)
	admin := kadm.NewClient(client(t, n))
	_, alterErr := admin.AlterTopicConfigs(soon(t), []kadm.AlterConfig{{Name: "retention.ms", Value: new("86400002")}}, "orders")
	_, createErr := admin.CreateTopic(soon(t), 1, 1, nil, "later")
	noError(t, err, alterErr, createErr)
	stop(t, n)
	repairWithout(t, dir, broker.MainDiskLogs()[0], func(b record.Batch) bool { return bytes.Contains(b, []byte("86400002")) })
	noError(t, os.WriteFile(filepath.Join(dir, metacopy.Name), old, 0o600))

	n = withKafka(t, dir)
	defer stop(t, n)
	noError(t, produceOrder(t, client(t, n)))
	image := n.Cluster.Broker().Catalog.Controller().Image()
	orders, _ := image.Topic("orders")
	if _, known := image.Topic("later"); !known || orders.Configs["retention.ms"] != "-1" {
		t.Errorf("the topic that is newer than the copy is known: %t; orders has %v, want no retention", known, orders.Configs)
	}
}

func TestANodeStartsAfterARepairHasLostItsMetadataSnapshot(t *testing.T) {
	tier.Long(t)
	for want, withCopy := range map[string]bool{"^orders$": true, "^recovered-": false} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			n := withOrders(t, dir)
			admin := kadm.NewClient(client(t, n))
			for range 60 { // over the 1 MiB that makes a snapshot due
				var replicas []string
				for range 1500 {
					replicas = append(replicas, fmt.Sprintf("%d:%d", rand.Int32(), rand.Int32N(1<<30)))
				}
				change := []kadm.AlterConfig{{Name: "leader.replication.throttled.replicas", Value: new(strings.Join(replicas, ","))}}
				altered, err := admin.AlterTopicConfigs(soon(t), change, "orders")
				noError(t, err)
				noError(t, altered[0].Err)
			}
			stop(t, n)
			changeStore(t, dir, func(s *persistence.Store) error {
				log := s.FindLog(broker.MainDiskLogs()[0])
				if log.Start() == 0 {
					return errors.New("the metadata has no snapshot")
				}
				return log.Corrupt(log.Start())
			})
			_, err := persistence.Repair(dir, true, persistence.Options{})
			if noError(t, err); !withCopy {
				removeMetadataCopy(t, dir)
			}
			for range 2 {
				n = withKafka(t, dir)
				noError(t, client(t, n, kgo.ConsumeRegex(), kgo.ConsumeTopics(want)).PollRecords(soon(t), 1).Err())
				stop(t, n)
			}
		})
	}
}

// repairWithout damages a log's snapshot and its first batch that matches, and repairs the store.
func repairWithout(t *testing.T, dir, name string, matches func(record.Batch) bool) {
	t.Helper()
	changeStore(t, dir, func(s *persistence.Store) error {
		log, err := s.OpenLog(name, persistence.LogOptions{Raft: true})
		noError(t, err)
		noError(t, s.Do(&persistence.Write{Deletes: [][]byte{log.StateKey(persistence.KeySnapshot)}}))
		for at := range log.Next() {
			b, err := log.ReadBatches(at, log.Next(), 1, nil)
			if noError(t, err); matches(b) {
				return log.Corrupt(at)
			}
		}
		return errors.New("no batch matches")
	})
	_, err := persistence.Repair(dir, true, persistence.Options{})
	noError(t, err)
}

func TestARepairCommitsNoAbortedRecordWhenTheGapIsTooSmallForAllMarkers(t *testing.T) {
	tier.Long(t)
	dir := t.TempDir()
	n := withKafka(t, dir)
	plain := client(t, n, kgo.DefaultProduceTopic("orders"))
	topic, err := kadm.NewClient(plain).CreateTopic(soon(t), 1, 1, nil, "orders")
	noError(t, err)
	send := func(c *kgo.Client, value string) error {
		return c.ProduceSync(soon(t), kgo.StringRecord(value)).FirstErr()
	}
	one := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("one"), kgo.MaxVersions(kversion.V3_5_0()))
	two := client(t, n, kgo.DefaultProduceTopic("orders"), kgo.TransactionalID("two"), kgo.MaxVersions(kversion.V3_5_0()))
	noError(t, one.BeginTransaction(), send(one, "a"), two.BeginTransaction(), send(two, "aborted"), two.EndTransaction(soon(t), kgo.TryAbort))
	noError(t, two.BeginTransaction(), send(one, "b"), send(two, "c"), one.EndTransaction(soon(t), kgo.TryCommit), two.EndTransaction(soon(t), kgo.TryCommit))
	noError(t, two.BeginTransaction(), send(two, "last"), two.EndTransaction(soon(t), kgo.TryCommit))
	stop(t, n)
	repairWithout(t, dir, partition.LogName(topic.ID, 0), record.Batch.Control)

	n = withKafka(t, dir)
	defer stop(t, n)
	if got := readCommittedOrders(t, n); slices.Contains(got, "aborted") {
		t.Errorf("read %q, want no aborted record", got)
	}
}

// readCommittedOrders reads up to the value "last".
func readCommittedOrders(t *testing.T, n *node.Node) (got []string) {
	reader := client(t, n, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	for !slices.Contains(got, "last") {
		fetches := reader.PollFetches(soon(t))
		noError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	return got
}
