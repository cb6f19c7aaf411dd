package kindtest_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/sink/api"
	"github.com/sluicehq/sluice/actors/sink/internal/kindtest"
	"github.com/sluicehq/sluice/persistence/record"
)

// shortOfReplicas commits every batch, and fails acks=all appends afterwards while short is set.
type shortOfReplicas struct {
	*broker
	short bool
}

type shortTarget struct {
	producer.Target
	of *shortOfReplicas
}

func (b *shortOfReplicas) Target(id partition.ID) (producer.Target, error) {
	target, err := b.broker.Target(id)
	return shortTarget{target, b}, err
}

func (t shortTarget) Append(a partition.Append) {
	if done := a.Done; a.All && t.of.short {
		a.Done = func(partition.Appended) { done(partition.Appended{Err: partition.ErrInterrupted}) }
	}
	t.Target.Append(a)
}

func TestKafkaSinkIntoItsNodeWithAcksAllWaitsForMinISR(t *testing.T) {
	b := &shortOfReplicas{broker: newBroker(t), short: true}
	b.grow("t", 1, partition.Defaults())
	w := &feeding{t: t, state: api.State{}, make: kindtest.MakerOver(b, "kafka", map[string]string{"kafka.bootstrap.servers": "here:1", "kafka.topic": "t", "kafka.producer.acks": "all"})}
	w.open()
	s := record.NewSlab(1 << 10)
	defer s.Release()
	s.Append([]byte("x"))
	batch := &api.Batch{Channel: "c", Views: []record.View{s.View()}}
	for try := range 3 {
		if w.sink.Deliver(t.Context(), batch) == nil {
			t.Fatalf("try %d: delivered with too few replicas", try)
		}
	}
	b.short = false
	if err := w.sink.Deliver(t.Context(), batch); err != nil || len(b.read("t")) != 1 {
		t.Errorf("with all replicas back: %v and %d records, want one", err, len(b.read("t")))
	}
}
