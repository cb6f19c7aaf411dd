package kafka

import (
	"os"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/e2e/tier"
)

func TestARecoveryBetweenAShrinkAndAGrowthReusesNoOffset(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	produce := func(s *site) int64 { return harness.ProduceTo(s.t, s.client(), "orders", 2, "x").Offset }
	for name, recovered := range map[string]func(*site) *site{
		"failover": func(s *site) *site {
			standby := newSite(s.t)
			standby.sluice(0, "was created", "link create main --standby --from "+s.addr)
			standby.sluice(0, "equal", "link verify main")
			s.node.Kill()
			standby.sluice(0, "", "link failover main")
			return standby
		},
		"restore": func(s *site) *site {
			s.node.Stop()
			harness.Must(s.t, os.RemoveAll(s.node.Data()))
			s.node.Start()
			s.sluice(0, "", "restore --from-tier")
			return s
		},
		"undelete": func(s *site) *site {
			s.tool("topic delete orders --yes")
			s.sluice(0, "", "restore --from-tier --topics orders")
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, "--tier", "file://"+t.TempDir(), "--tier-backup")
			s.create("orders", 2, "scale=ordered", "scale.settle.ms=0")
			produce(s)
			s.tool("topic trim orders --partition 1 --before end --yes")
			s.tool("kafka-topics --alter --topic orders --partitions 1")
			s.until("topic describe orders", "!scale.settle.ms)", "!shrinking")
			s = recovered(s)
			s.tool("kafka-topics --alter --topic orders --partitions 2")
			if got := produce(s); got != 1 {
				t.Errorf("the partition that was added again begins at offset %d, want 1", got)
			}
		})
	}
}
