package node_test

import (
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/chaos"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/runtime/internal/faults"
	"github.com/sluicehq/sluice/runtime/internal/security/httpauth"
)

func TestCorruptRecordDamagesTheOnlyCopyOnlyOnRequest(t *testing.T) {
	t.Parallel()
	n := localFaultBroker(t, nil)
	producer := client(t, n, kgo.DefaultProduceTopic("orders"))
	for range 2 {
		if err := producer.ProduceSync(soon(t), kgo.StringRecord("x")).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	f := chaos.Fault{Kind: chaos.CorruptRecord, Record: &chaos.Record{Topic: "orders"}}
	if _, err := n.Chaos.Inject(soon(t), httpauth.Caller{}, f); !errors.Is(err, faults.ErrConflict) {
		t.Errorf("without acceptLoss: %v, want a refusal", err)
	}
	localFaultRead(t, n, 2)

	f.AcceptLoss = true
	a, err := n.Chaos.Inject(soon(t), httpauth.Caller{}, f)
	if err != nil || *a.Fault.Record.Offset != 1 || len(n.Faults.List()) > 0 {
		t.Fatalf("injected %q, %v, and %v are active; want offset 1 and none", a.Summary, err, n.Faults.List())
	}
	ref, err := n.Cluster.Broker().Catalog.Partition(partition.ID{Topic: "orders"})
	if err != nil {
		t.Fatal(err)
	}
	_, err = ref.Read(1, 2, 1<<20, nil)
	if _, damaged := errors.AsType[*persistence.ErrDamaged](err); !damaged {
		t.Errorf("read of the record: %v, want damage", err)
	}
}
