package node_test

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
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
					reader := client(t, n, kgo.ConsumeTopics("orders"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
					var got []string
					for !slices.Contains(got, "last") {
						fetches := reader.PollFetches(soon(t))
						noError(t, fetches.Err())
						fetches.EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
					}
					if strings.Join(got, " ") != want {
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
	orders, _ := n.Broker().Controller().Image().Topic("orders")
	stop(t, n)
	noError(t, os.RemoveAll(filepath.Join(dir, "badger")))
	report, err := persistence.Repair(dir, true, persistence.Options{})
	if noError(t, err); !strings.Contains(fmt.Sprint(report.Doubts), "offsets 1 to 1: the transaction") {
		t.Errorf("the repair reports %v, want the transaction", report.Doubts)
	}
	n = withKafka(t, dir)
	topic := "recovered-" + orders.ID.Hex()
	both := client(t, n, kgo.DefaultProduceTopic(topic), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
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
