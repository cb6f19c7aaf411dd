//go:build long

package tiered_test

import (
	"bytes"
	"testing"

	"github.com/sluicehq/sluice/internal/tiered"
	"github.com/sluicehq/sluice/internal/tiered/tiertest"
)

func TestAReleasedHistoryIsContinuedAndReadWhole(t *testing.T) {
	store := new(tiertest.Store)
	log := store.Seed(tiered.Partition{}, tiertest.Shape{Objects: 300, Batches: 3, ValueBytes: 100, BlockBytes: 400})
	node, end := store.Tier(8<<20), log.Produce(2)
	w, err := node.Writer(t.Context(), log.Partition, log)
	if err == nil {
		err = w.Upload(end, 1<<20, nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	for offset := range end {
		got, err := node.Reader(t.Context(), log.Partition, log.Head(), nil).Read(offset, end, 1, nil)
		if err != nil || !bytes.Equal(got, log.Batch(offset)) {
			t.Fatalf("read at %d: %d bytes, %v; want its batch", offset, len(got), err)
		}
	}
}
