package upgrade

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestTheObjectsOfAReleaseAreMergedAndStayReadableByTheLast(t *testing.T) {
	tier.Full(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.ThirdRelease, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "tier")
		store, m := d.Path("tier"), d.Standalone("")
		objects := func(pattern string) int {
			found, _ := filepath.Glob(filepath.Join(store, "*/*/0", pattern)) // the pattern is valid
			return len(found)
		}
		var values []string
		upload := func(count int) {
			for range count {
				offset := len(values)
				values = append(values, fmt.Sprint("record", offset))
				harness.ProduceTo(t, m.C.Client(), "orders", 1, values[offset])
				harness.Until(t, "the record is uploaded", func() bool { return objects(fmt.Sprintf("*-%d.records", offset)) > 0 })
			}
		}
		m.Args = []string{"--tier", "file://" + store, "--tier-interval", "1s"}
		d.Written(&values, func([]string) {
			harness.Must(t, os.Mkdir(store, 0o700))
			m.Start()
			m.Do("topic", "create", "orders", "--partitions", "1", "--config", "remote.storage.enable=true", "--config", "local.retention.ms=1")
			upload(4)
			if from.Number >= harness.FifthRelease {
				upload(34)
				harness.Until(t, "the release has merged objects", func() bool { return objects("*.0-0.records") == 0 })
			}
			m.Stop()
		})
		m.Start()
		upload(34)
		harness.Until(t, "the objects are merged", func() bool {
			return objects("*.0-0.records") == 0 && harness.SumOfMetric(m.Is(), "sluice_tier_merged_objects_total{") > 4
		})
		want := strings.Join(values, " ")
		harness.MustDeliver(t, m.C.ReadCommitted("orders", 1, want), []string{want})
		m.Stop()

		released := harness.Standalone(t)
		released.Args, released.Wrap = append(d.Flags(), m.Args...), harness.LastRelease(t).Wrap(t)
		released.Start()
		released.Do("restore", "--from-tier")
		harness.MustDeliver(t, released.C.ReadCommitted("orders", 1, want), []string{want})
	})
}
