package upgrade

import (
	"os"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

func TestAPartitionThatIsAddedAfterAReleasesRestoreReusesNoOffset(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.ThirdRelease, func(t *testing.T, from harness.Release) {
		d := from.Data(t, "restored")
		m := d.Standalone("")
		d.Written(nil, func(released []string) {
			m.Start()
			m.C.Create("orders", 1, 1)
			harness.ProduceTo(t, m.C.NewClient(), "orders", 1, "kept")
			m.Stop()
			harness.Must(t, harness.Command(released, "backup", m.Data, m.BackupFile()).Run())
			harness.Must(t, os.RemoveAll(m.Data))
			harness.Must(t, harness.Command(released, "restore", m.BackupFile(), m.Data).Run())
			m.Start()
			harness.ProduceTo(t, m.C.NewClient(), "orders", 1, "after the gap")
			m.Stop()
		})
		m.Start()
		if from.Number < harness.FifthRelease {
			harness.Until(t, "the topic has a growth floor", func() bool { return m.Is().Said("an earlier release recovered") > 0 })
		}
		_, err := m.C.Admin().CreatePartitions(t.Context(), 1, "orders")
		harness.Must(t, err)
		client := m.C.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		if at := harness.ProduceTo(t, client, "orders", 2, "added").Offset; at < 10_000 {
			t.Errorf("the added partition begins at offset %d, want it after a gap", at)
		}
	})
}
