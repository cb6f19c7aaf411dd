package kafka

import (
	"testing"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/persistence/record"
)

// dyingActors spawns producer actors, of which the first stop before any batch.
type dyingActors struct {
	*partitiontest.Node
	doomed int
}

func (d *dyingActors) SpawnProducer(spec producer.Spec) (producer.Ref, error) {
	ref, err := producer.Spawn(d, d.Tree, producer.Env{}, spec)
	if d.doomed--; err == nil && d.doomed >= 0 {
		ref.Stop()
	}
	return ref, err
}

func TestABatchThatAStoppedActorHeldGoesToTheNextOne(t *testing.T) {
	node := partitiontest.New(t)
	log := node.Partition(partition.ID{Topic: "orders"}, [16]byte{})
	for _, doomed := range []int{resendsMax, resendsMax + 1} {
		p := &producerActor{spawner: &dyingActors{node, doomed}}
		var b record.Builder
		b.Add(nil, []byte("x"))
		done := make(chan error, 1)
		p.append(log.ID(), producer.Local(log), partition.Append{
			Batch: b.Batch(), Origin: partition.Sink, Done: func(a partition.Appended) { done <- a.Err },
		}, resendsMax)
		if err := <-done; (err == nil) != (doomed == resendsMax) || log.LogEnd() != 1 {
			t.Errorf("%d actors stop: %v; the log has %d records, want 1", doomed, err, log.LogEnd())
		}
		p.close()
	}
}
