package upgrade

import (
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
)

// This build restores an empty node from what a release has backed up, with or without having
// continued that backup on the release's disk.
func TestABackupOfTheReleaseInTheTierIsRestored(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	harness.ForEachReleaseFrom(t, harness.FourthRelease, func(t *testing.T, from harness.Release) {
		for name, c := range map[string]struct {
			archive              string
			encrypted, continued bool
		}{
			"plain":     {archive: "tier-backup"},
			"encrypted": {archive: "tier-backup-encrypted", encrypted: true},
			"continued": {archive: "tier-backup", continued: true},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				d := from.Data(t, c.archive)
				m := d.Standalone("")
				m.Args = []string{"--offsets-topic-num-partitions", "1", "--tier", "file://" + d.Path("tier"), "--tier-interval", "1s", "--tier-backup"}
				if c.encrypted {
					m.Args = append(m.Args, "--encryption-key-file", m.Data+".keys")
				}
				d.Written(nil, func(released []string) {
					harness.Must(t, os.Mkdir(d.Path("tier"), 0o700))
					if c.encrypted {
						harness.Must(t, harness.Command(released, "encryption", "init", m.Data+".keys").Run())
					}
					m.Start()
					m.C.Create("orders", 1, 1)
					first := harness.ProduceTo(t, m.C.Client(), "orders", 1, "released")
					harness.ProduceTo(t, m.C.Client(), "orders", 1, "unread")
					harness.Must(t, m.C.Admin().CommitAllOffsets(t.Context(), "billing", kadm.OffsetsFromRecords(*first)))
					m.Stop()
					if c.encrypted {
						harness.Must(t, os.RemoveAll(m.Data)) // nobody continues it, and it does not compress
					}
				})
				want := "released unread"
				if c.continued {
					m.Start()
					harness.ProduceTo(t, m.C.Client(), "orders", 1, "upgraded")
					want += " upgraded"
					m.Stop()
				}

				fresh := harness.Standalone(t)
				fresh.Args = append(d.Flags(), m.Args...)
				fresh.Start()
				harness.ExpectExit(t, 0, "complete: ", "restore", "--from-tier", "--server", fresh.Data)
				harness.MustDeliver(t, fresh.C.ReadCommitted("orders", 1, want), []string{want})
				awaitOffset(fresh, "billing", "orders", 1)
			})
		}
	})
}

func TestTheFirstUpgradedNodeUploadsBesideThoseOfTheRelease(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	c := startReleased(t, harness.ClusterSettings{Args: []string{"--tier", "file://" + harness.WorkDir(t), "--tier-interval", "1s"}})
	m := c.Nodes[1]
	m.Do("topic", "create", "orders", "--partitions", "3", "--replicas", "1", "--config", "remote.storage.enable=true")
	awaitUpload := func() {
		harness.ProduceTo(t, c.NewClient(kgo.RecordPartitioner(kgo.ManualPartitioner())), "orders", 3, "a")
		harness.Until(t, "the node uploads", func() bool { return !strings.Contains(m.Is().Get("/api/v1/tier"), `"uploadedBytes":0`) })
	}
	awaitUpload()
	upgrade(m)
	awaitUpload()
}
