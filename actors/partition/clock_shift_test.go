package partition_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/persistence"
)

func TestClockShiftNeverMakesRetentionDeleteEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true })
		n.tree.EnableFaults()
		r := n.start(orders, withConfig(t, map[string]string{"retention.ms": "10000"}), func(e *partition.Env) { e.TendEvery = time.Second })
		mustProduce(t, r, batch("a"))
		for _, step := range []struct {
			offset, wait time.Duration
			deleted      bool
		}{
			{offset: 24 * time.Hour, wait: 8 * time.Second},
			{offset: -5 * time.Second, wait: 5 * time.Second},
			{wait: 3 * time.Second, deleted: true},
		} {
			n.tree.Faults().ShiftClock(step.offset)
			<-time.After(step.wait)
			if deleted := r.LogStart() > 0; deleted != step.deleted {
				t.Errorf("with the clock shifted by %v the record is deleted: %v", step.offset, deleted)
			}
		}
		n.close()
		<-time.After(time.Minute) // the actor system's timers end
	})
}
