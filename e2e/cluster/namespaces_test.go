package cluster

import (
	"testing"
	"time"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// Packets vanish between nodes that go on to serve clients: who is cut off
// acknowledges nothing, the others go on, and all are one again afterwards.
func TestNothingIsLostWhenPacketsVanish(t *testing.T) {
	tier.Long(t)
	for i, way := range []struct {
		name string
		cut  func(m *harness.Machines, victim, a, b int)
	}{
		{"from and to one node", func(m *harness.Machines, victim, a, b int) {
			for _, other := range []int{a, b} {
				m.Mute(victim, other)
				m.Mute(other, victim)
			}
		}},
		{"from one node", func(m *harness.Machines, victim, a, b int) {
			m.Mute(victim, a)
			m.Mute(victim, b)
		}},
		{"to one node", func(m *harness.Machines, victim, a, b int) {
			m.Mute(a, victim)
			m.Mute(b, victim)
		}},
		{"between two nodes", func(m *harness.Machines, victim, a, _ int) {
			m.Mute(a, victim)
			m.Mute(victim, a)
		}},
	} {
		t.Run(way.name, func(t *testing.T) {
			t.Parallel()
			// Half of the cases replicate over direct connections.
			c := harness.PrepareCluster(t, harness.ClusterSettings{Args: []string{"--cluster-direct", []string{"on", "off"}[i%2]}})
			m := harness.Spread(c)
			c.StartAll()
			rnd := harness.Choices(t, 2300+i)
			tr := c.Begin(rnd, "orders", 3, 3)
			for range harness.Times(1, 1, 20) {
				tr.Load.Mark()
				victim := c.Leader("orders", rnd.Int32N(3)).Number
				way.cut(m, victim, victim%3+1, (victim+1)%3+1)
				time.Sleep(2 * time.Second) // until then who leads may not have noticed
				tr.Heals()
				tr.Gap(way.name, isolationGap)
				time.Sleep(time.Duration(rnd.IntN(harness.Times(1000, 2000, 20_000))) * time.Millisecond)
				m.Unmute(3)
				t.Logf("healed: every partition acknowledges after %d ms", tr.Heals().Milliseconds())
				c.AwaitInSync("orders", 3, 3)
			}
			tr.Judge()
			c.StopAll()
		})
	}
}
