package partition_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/membudget"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

func TestWithoutMemoryNewProducersAreRefusedAndNoneIsForgotten(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		n, pool := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true }), membudget.NewPool(4000)
		limited := func(e *partition.Env) {
			e.ProducerMemory, e.TendEvery, e.ProducerExpiry = pool, 10*time.Second, time.Minute
		}
		r := n.start(orders, limited)
		var refused int64
		for ; produce(t, r, by(batch("a"), refused, 0, 0)).Err == nil; refused++ {
			if refused > 1000 {
				t.Fatalf("%d producers were admitted: %+v", refused, pool.Stats())
			}
		}
		if s := pool.Stats(); refused < 300 || s.Used > s.Limit || s.Refusals != 1 {
			t.Errorf("%d producers were admitted: %+v", refused, s)
		}
		mustProduce(t, n.start(partition.ID{Topic: "quiet"}, limited), by(batch("another partition has room"), refused, 0, 0))
		n.reopen()
		if used := pool.Stats().Used; used != 0 {
			t.Errorf("stopped partitions hold %d bytes", used)
		}

		pool.SetLimit(1000)
		r = n.start(orders, limited)
		if at := mustProduce(t, r, by(batch("a"), 5, 0, 0)); at != 5 {
			t.Errorf("a retry was put at offset %d, want 5", at)
		}
		mustProduce(t, r, by(batch("a known producer goes on"), 5, 0, 1))
		mustProduce(t, r, batch("so does one without an id"))
		<-time.After(55 * time.Second)
		if err := produce(t, r, by(batch("first"), refused, 0, 0)).Err; !errors.Is(err, partition.ErrTooManyProducers) {
			t.Errorf("a new producer gets %v", err)
		}
		<-time.After(20 * time.Second) // the others expire
		if err := produce(t, r, by(batch("second"), refused, 0, 1)).Err; !errors.Is(err, partition.ErrTooManyProducers) {
			t.Errorf("the batch behind a refused one gets %v", err)
		}
		mustProduce(t, r, by(batch("first"), refused, 0, 0))
		n.close()
		<-time.After(time.Minute) // the actor system's timers end
	})
}

func TestNoBatchOvertakesARefusedFirstOne(t *testing.T) {
	r := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true }).start(orders)
	for producer, first := range []int32{0, 40} { // a new one, and one from another cluster
		send := func(value string, epoch int16, sequence int32) error {
			return produce(t, r, by(batch(value), int64(producer), epoch, sequence)).Err
		}
		if err := send(strings.Repeat("x", r.Config().MaxMessageBytes), 0, first); !errors.Is(err, partition.ErrTooLarge) {
			t.Fatalf("the first batch gets %v", err)
		}
		for _, behind := range []int32{1, 2, 1} {
			if err := send("behind", 0, first+behind); !errors.Is(err, partition.ErrOutOfOrder) {
				t.Errorf("sequence %d gets %v after %d was refused, want it out of order", first+behind, err, first)
			}
		}
		if err := errors.Join(send("first", 0, first), send("second", 0, first+1), send("bumped", 1, 0)); err != nil {
			t.Errorf("in order, the batches get %v", err)
		}
	}
	mustProduce(t, r, by(batch("none of this producer's was refused"), 9, 0, 40))
}
