package partition

import (
	"fmt"
	"testing"

	"github.com/sluicehq/sluice/persistence/record"
)

// Records that are deleted take nothing along that is known of their producers:
// not even when every replica is killed as soon as they are gone, before it has
// stored what it knows in the course of things.
func TestDeletedRecordsTakeNoSequencesAlong(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " replicas"), func(t *testing.T) {
			w := newWorld(t, 1, size, size)
			for _, id := range w.ids {
				w.nodes[id].start()
			}
			clients := []*client{w.client(idempotent, 1), w.client(idempotent, 2), w.client(transactor, 3)}
			trims := 0
			for range 20 {
				if !w.until(20*second, func() bool { return w.leader() != nil && w.leader().hw > w.truth.deleted+3 }) {
					break
				}
				lead := w.leader()
				lead.do(func() {
					lead.core.deleteRecords(lead.core.view.HW, func(low record.Offset, err error) {
						if err == nil {
							w.truth.deleted = max(w.truth.deleted, low)
							trims++
						}
					})
				})
				w.run(20*ms + w.pick(20*ms))
				for _, id := range w.ids {
					w.nodes[id].stop(false)
				}
				w.run(100 * ms)
				w.heal()
			}
			for _, c := range clients {
				c.stopped = true
			}
			w.until(60*second, func() bool { return clients[0].idle && clients[1].idle && clients[2].idle })
			w.truth.check()
			switch {
			case w.fault != "":
				t.Fatal(w.fault)
			case trims < 10:
				t.Fatalf("records were deleted %d times", trims)
			}
		})
	}
}
