package partition_test

import (
	"testing"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/internal/tierstore"
	"github.com/sluicehq/sluice/persistence"
)

func TestAStoppedLogHasItsLastHead(t *testing.T) {
	n := newNode(t, t.TempDir())
	for _, refilling := range []bool{true, false} { // only the first is in a snapshot
		r := n.start(orders)
		if refilling {
			mustProduce(t, r, batch("a"))
		}
		pollUntil(t, "the leader knows its head", func() bool {
			_, err := r.Tier().Confirm(t.Context())
			return err == nil
		})
		want, err := r.Tier().Commit(t.Context(), uint32(r.LeaderEpoch())+1, tierstore.Head{Refilling: refilling})
		if err != nil {
			t.Fatal(err)
		}
		n.stop(r)
		log, err := n.store.OpenLog(partition.LogName(r.TopicID(), orders.Index), persistence.LogOptions{Raft: true})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := partition.StoredHead(log); got != want || err != nil {
			t.Errorf("got %+v, %v; want %+v", got, err, want)
		}
	}
}
