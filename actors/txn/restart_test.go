package txn_test

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/supervise"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence/record"
)

// What was decided is finished, however often the coordinator is started anew.
func TestWhatIsDecidedIsFinishedWhileTheCoordinatorStartsAnew(t *testing.T) {
	n := start(t, t.TempDir(), 1000)
	stop := make(chan struct{})
	var killer, clients sync.WaitGroup
	killer.Go(func() {
		// The pause grows: where a restart takes longer than it, nothing would ever finish.
		for pause := 3 * time.Millisecond; ; pause += pause / 200 {
			select {
			case <-stop:
				return
			case <-time.After(pause):
				n.system.Root.Send(n.txns.PID(), supervise.Restart{})
			}
		}
	})
	ids, each := 6, 60
	if tier.Sample() {
		each = 10
	}
	for i := range ids {
		clients.Go(func() {
			id := fmt.Sprint("t", i)
			producer, epoch := n.init(id)
			for k := range each {
				at := int32((i + k) % 3)
				n.add(id, producer, epoch, at, (at+1)%3)
				for _, p := range []int32{at, (at + 1) % 3} {
					b := record.Builder{At: time.Now().UnixMilli(), Transactional: true, Producer: producer, Epoch: epoch}
					b.Add(nil, []byte("x"))
					batch := b.Batch()
					binary.BigEndian.PutUint32(batch[53:], 0)
					done := make(chan error, 1)
					n.parts[partition.ID{Topic: "orders", Index: p}].Append(partition.Append{Batch: batch, LeaderEpoch: -1, MarkerCoordinatorEpoch: -1, Done: func(a partition.Appended) { done <- a.Err }})
					if err := <-done; err != nil {
						t.Errorf("%s: %v", id, err)
						return
					}
				}
				r := n.end(id, producer, epoch, k%3 > 0)
				if r.ErrorCode != 0 {
					t.Errorf("%s: end: %d", id, r.ErrorCode)
					return
				}
				producer, epoch = r.ProducerID, r.ProducerEpoch
			}
		})
	}
	clients.Wait()
	close(stop)
	killer.Wait()
	for i := range ids {
		late := time.Now().Add(20 * time.Second)
		for !strings.HasPrefix(n.state(fmt.Sprint("t", i)), "Complete") {
			if time.Now().After(late) {
				t.Fatalf("t%d is %s", i, n.state(fmt.Sprint("t", i)))
			}
			runtimeYield()
		}
	}
}
