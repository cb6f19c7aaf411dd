package kafka

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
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
			standby.sluice(0, "", "link failover main --offset-gap 0")
			return standby
		},
		"promotion": func(s *site) *site {
			next := newSite(s.t)
			next.sluice(0, "was created", "link create old --from "+s.addr)
			next.sluice(0, "equal", "link verify old")
			next.sluice(0, "now writable", "link promote old")
			return next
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

func TestALakeSkipsNothingInAPartitionThatWasLostAndAddedAgain(t *testing.T) {
	for name, sinkFirst := range map[string]bool{"while the sink runs": true, "before the sink runs": false} {
		t.Run(name, func(t *testing.T) {
			s, _, await := newLakeToClone(t)
			deploy := func() { s.sluice(0, "", "deploy "+filepath.Join(s.node.Dir, "lake.yaml")) }
			grow := func(value string) {
				s.tool("kafka-topics --alter --topic orders --partitions 2")
				harness.ProduceTo(t, s.client(), "orders", 2, value)
			}
			backup := filepath.Join(t.TempDir(), "backup")
			s.sluice(0, "", "undeploy lake")
			harness.ExpectExit(t, 0, "", "backup", s.node.Data(), backup)
			deploy()
			grow("b")
			await("a b b")

			s.node.Stop()
			harness.Must(t, os.RemoveAll(s.node.Data()))
			harness.ExpectExit(t, 0, "", "restore", "--keep-offsets", backup, s.node.Data())
			s.node.Start()
			s.produce(s.client(), "orders", "c")
			if sinkFirst {
				deploy()
				await("a b b c")
			}
			grow("d")
			deploy()
			await("a b b c d d")
		})
	}
}
