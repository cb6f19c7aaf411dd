package partition_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/partitionlog"
)

func TestNothingIsDeletedPastTheLastStableOffset(t *testing.T) {
	tier.Medium(t)
	for name, settings := range map[string]map[string]string{
		"by time":    {"retention.ms": "60000", "segment.ms": "1000"},
		"by size":    {"retention.bytes": "1"},
		"compaction": {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "max.compaction.lag.ms": "1"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(t, t.TempDir(), func(o *persistence.Options) { o.SkipChild = true })
				r := n.start(orders, withConfig(t, settings), func(e *partition.Env) { e.TendEvery = time.Second })
				expect := func(wait time.Duration, when string, kept bool) {
					t.Helper()
					<-time.After(wait)
					if got := values(t, r); (len(got) > 0 && got[0] == "2 open") != kept {
						t.Errorf("%s the log holds %q; want it to begin with the transaction: %v", when, got, kept)
					}
				}
				mustProduce(t, r, old("a", "superseded", "a", "expired"))
				b := old("b", "open")
				b[22] |= 1 << 4 // transactional
				mustProduce(t, r, by(b, 7, 0, 0))
				mustProduce(t, r, old("b", "later"))
				mustProduce(t, r, old("c", "last"))
				<-time.After(5500 * time.Millisecond)
				if _, compacts := settings["cleanup.policy"]; compacts {
					if got := values(t, r); len(got) != 4 || got[1] != "2 open" {
						t.Errorf("the log holds %q, want only the first record compacted away", got)
					}
				} else {
					expect(0, "while the transaction is open", true)
					r.Append(partition.Append{
						Batch:  partitionlog.AppendMarker(nil, 7, 1, partitionlog.Marker{Commit: true}, time.Now().UnixMilli()),
						Origin: partition.Coordinator, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(partition.Appended) {},
					})
					expect(time.Second, "one check after the commit", true)
					expect(2*time.Second, "three checks after the commit", false)
				}
				n.close()
				<-time.After(time.Minute) // the actor system's timers end
			})
		})
	}
}
