package hdfs

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/client/stall/stalltest"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAPacketOutlastsTheTimeoutOnASlowLink(t *testing.T) {
	tier.Slow(t)
	f, c := startCluster(t)
	f.mu.Lock()
	f.nodes[0] = stalltest.Behind(t, f.nodes[0], 40<<10)
	f.mu.Unlock()
	c.cfg.BlockSize = 4 * packetSize
	c.cfg.Timeout = 3 * time.Second
	w, err := c.Create(t.Context(), "/f")
	if err == nil {
		err = w.Write(t.Context(), make([]byte, packetSize))
	}
	if err == nil {
		err = w.Close(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if b := f.blocks[0]; len(b.data) != packetSize || b.stamp != 1 {
		t.Errorf("the block has %d bytes and stamp %d, want %d from its first pipeline", len(b.data), b.stamp, packetSize)
	}
}
