package producer_test

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"testing"
	"time"

	"github.com/sluicehq/sluice/actors/internal/partitiontest"
	"github.com/sluicehq/sluice/actors/partition"
	"github.com/sluicehq/sluice/actors/producer"
	"github.com/sluicehq/sluice/actors/txn"
	"github.com/sluicehq/sluice/persistence"
	"github.com/sluicehq/sluice/persistence/record"
)

func TestMain(m *testing.M) {
	persistence.MaybeStoreCheck()
	os.Exit(m.Run())
}

// start starts a partition that leads.
func start(t *testing.T) partition.Ref {
	t.Helper()
	return partitiontest.New(t).Partition(partition.ID{Topic: "orders"}, [16]byte{})
}

// transactional is a batch of one record in a transaction of producer 7.
func transactional(sequence int32) []byte {
	var b record.Builder
	b.At = time.Now().UnixMilli()
	b.Add(nil, []byte("x"))
	out := b.Batch()
	out[22] |= 0x10 // attributes: transactional
	binary.BigEndian.PutUint64(out[43:], 7)
	binary.BigEndian.PutUint16(out[51:], 1)
	binary.BigEndian.PutUint32(out[53:], uint32(sequence))
	binary.BigEndian.PutUint32(out[17:], crc32.Checksum(out[21:], crc32.MakeTable(crc32.Castagnoli)))
	return out
}

// A client sends batches one behind the other and does not wait. The coordinator
// may answer about a later one first.
func TestBatchesOfATransactionKeepTheirOrderWhileTheCoordinatorIsAsked(t *testing.T) {
	for _, adds := range []bool{true, false} {
		ref := start(t)
		var open []txn.Add
		p := producer.New(producer.Env{
			Partition: func(partition.ID) (partition.Ref, error) { return ref, nil },
			Add:       func(a txn.Add) { open = append(open, a) },
		})
		const batches = 4
		done := make([]chan partition.Appended, batches)
		for i := range batches {
			done[i] = make(chan partition.Appended, 1)
			p.Append([]producer.Write{{
				ID: ref.ID(), Batch: transactional(int32(i)), LeaderEpoch: -1, Done: func(a partition.Appended) { done[i] <- a },
			}}, &producer.Transaction{ID: "t", Add: adds})
		}
		for len(open) > 0 { // the latest question is answered first
			last := open[len(open)-1]
			open = open[:len(open)-1]
			last.Done(make([]int16, len(last.Partitions)))
		}
		for i := range batches {
			if a := <-done[i]; a.Err != nil || a.Base != record.Offset(i) {
				t.Errorf("adds %v: batch %d at %d: %v", adds, i, a.Base, a.Err)
			}
		}
	}
}

// The first batch is refused, as its coordinator is loading; those behind it are
// asked about anew, and none is lost on the way, whatever their sender does with
// the bytes of one that is done.
func TestABatchBehindARefusedOneIsAnswered(t *testing.T) {
	ref := start(t)
	asked := 0
	var first txn.Add
	p := producer.New(producer.Env{
		Partition: func(partition.ID) (partition.Ref, error) { return ref, nil },
		Add: func(a txn.Add) {
			if asked++; asked == 1 {
				first = a
				return
			}
			a.Done(make([]int16, len(a.Partitions)))
		},
	})
	done := make(chan partition.Appended, 3)
	for i := range 3 {
		batch := transactional(int32(i))
		p.Append([]producer.Write{{ID: ref.ID(), Batch: batch, LeaderEpoch: -1, Done: func(a partition.Appended) {
			clear(batch)
			done <- a
		}}}, &producer.Transaction{ID: "t", Add: true})
	}
	first.Done([]int16{14}) // COORDINATOR_LOAD_IN_PROGRESS
	for range 3 {
		if a := <-done; a.Err == nil {
			t.Errorf("a batch was appended at %d without the one before it", a.Base)
		}
	}
}
