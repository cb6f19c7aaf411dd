package node_test

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/e2e/tier"
	"github.com/sluicehq/sluice/persistence"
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
