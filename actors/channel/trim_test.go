package channel_test

import (
	"testing"
	"testing/synctest"

	"github.com/sluicehq/sluice/actors/internal/channeltest"
)

func TestADrainedFileChannelKeepsNothingInItsLog(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		n := channeltest.Open(t, dir)
		defer n.Close()
		spec := file(n, "c1", 1000)
		c := n.Spawn(spec)
		if err := n.Put(t.Context(), channeltest.Numbered(0, 20), 0, c); err != nil {
			t.Fatal(err)
		}
		k := n.Sink("k1", c)
		defer k.Close()
		k.TakeAll(20, 20)
		if start, next := spec.Log.Start(), spec.Log.Next(); start != next {
			t.Errorf("the log of a drained channel holds %d to %d", start, next)
		}
	})
}
