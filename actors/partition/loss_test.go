package partition_test

import (
	"slices"
	"testing"
	"time"

	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/persistence"
)

// Under a lazy policy a power cut takes the end of every log, and with it offsets
// that consumers have committed: they would pass over whatever came there next.
func TestOffsetsAreNotUsedAgainWhereAllReplicasMayHaveLostSome(t *testing.T) {
	tier.Medium(t)
	c := newCluster(t, 3)
	c.start(orders, c.nodes)
	for _, v := range []string{"a", "b", "c"} {
		c.produce(orders, batch(v))
	}
	for _, m := range c.nodes {
		r, _ := m.replica(orders)
		c.until("everyone has all", func() bool { return r.HighWatermark() == 3 })
	}
	for _, m := range c.nodes {
		c.kill(m)
		m.change = append(m.change, func(o *persistence.Options) { o.Flush = persistence.Interval(time.Second) })
	}
	for _, m := range c.nodes {
		c.revive(m)
		if err := m.store.DoubtAll("the machine stopped"); err != nil {
			t.Fatal(err)
		}
	}
	c.start(orders, c.nodes)
	o := c.produce(orders, batch("d"))
	if o < 1000 {
		t.Errorf("the next record is at %d: that may have been another one", o)
	}
	for _, m := range c.nodes {
		r, _ := m.replica(orders)
		c.until("everyone has all and serves", func() bool {
			_, err := r.Read(o, o+1, 1<<20, nil)
			return err == nil && r.HighWatermark() == o+1
		})
		if got, want := values(t, r), []string{"0 a", "1 b", "2 c", stringOf(o, "d")}; !slices.Equal(got, want) {
			t.Errorf("node %d has %q, want %q", m.id, got, want)
		}
	}
}
