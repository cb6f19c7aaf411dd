package kafka

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluicehq/sluice/e2e/internal/harness"
	"github.com/sluicehq/sluice/internal/testing/tier"
	"github.com/sluicehq/sluice/internal/testing/totals"
)

func scrubRange(offset int) string { return fmt.Sprintf("/0, offsets %d to %[1]d: ", offset) }

// scrubFind returns the segment below data that has the value at offset, and its place.
func scrubFind(data string, offset, size int) (path string, at int) {
	segments, _ := filepath.Glob(filepath.Join(data, "segments", "*", "*.seg"))
	for _, path := range segments {
		raw, _ := os.ReadFile(path) // files come and go
		if at := bytes.Index(raw, harness.ScrubValue(offset, size)); at >= 0 {
			return path, at
		}
	}
	return "", 0
}

// scrubFlip flips a bit in byte n of the value at offset.
func scrubFlip(t *testing.T, data string, offset, n int) {
	t.Helper()
	path, at := scrubFind(data, offset, 32)
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	if _, err := f.WriteAt([]byte{harness.ScrubValue(offset, n+1)[n] ^ 1<<(n%8)}, int64(at+n)); err != nil {
		t.Fatal(err)
	}
	totals.Add(totals.Corruptions, 1)
}

func scrubNeedsPlaintext(t *testing.T) {
	t.Helper()
	tier.Long(t)
	if os.Getenv(harness.KeyFileVariable) != "" {
		t.Skip("skipped: it searches the files for a value")
	}
}

func TestScrubReportsDamageOnOneNodeExactly(t *testing.T) {
	scrubNeedsPlaintext(t)
	t.Parallel()
	k := harness.NewKafkaNode(t, "--scrub-interval", "1s")
	t.Cleanup(k.Kill)
	k.CreateTopic(harness.ScrubTopic, 1)
	harness.ScrubProduce(t, []string{k.Addr}, 8, harness.FramedValue)
	scrubFlip(t, k.Data(), 2, 1000)
	scrubFlip(t, k.Data(), 6, 60_000)
	harness.Until(t, "the scrub has found both", func() bool { return harness.SumOfMetric(k.Run, "sluice_scrub_damaged_ranges{") == 2 })
	for offset := range 8 {
		if named := strings.Contains(k.Messages(), scrubRange(offset)); named != (offset == 2 || offset == 6) {
			t.Errorf("offset %d is named: %v\n%s", offset, named, k.Messages())
		}
	}
}

func TestScrubRepairsDamageThatNobodyReads(t *testing.T) {
	scrubNeedsPlaintext(t)
	t.Parallel()
	const count, hit = 8, 3
	c := harness.NewCluster(t, harness.ClusterSettings{Args: []string{"--scrub-interval", "1s"}})
	c.Create(harness.ScrubTopic, 1, 3)
	harness.ScrubProduce(t, c.Seeds(), count, harness.FramedValue)
	has := func(m *harness.Member, offset int) bool {
		path, _ := scrubFind(m.Data, offset, harness.FramedValue)
		return path != ""
	}
	repaired := func(m *harness.Member) {
		t.Helper()
		harness.Until(t, m.Name()+" is repaired", func() bool {
			return harness.SumOfMetric(m.Is(), "sluice_scrub_damage_found_total{") > 0 && harness.SumOfMetric(m.Is(), "sluice_scrub_damaged_ranges{") == 0
		})
	}
	leader := c.Leader(harness.ScrubTopic, 0)
	follower, other := c.Others(leader)[0], c.Others(leader)[1]
	harness.Until(t, "all replicas have the records", func() bool { return has(follower, count-1) && has(other, count-1) })
	scrubFlip(t, leader.Data, hit, 5000)
	repaired(leader)

	// While a replica is away, each of the others has the only good copy of a batch.
	other.Stop()
	scrubFlip(t, follower.Data, hit, 5000)
	scrubFlip(t, leader.Data, hit+1, 5000)
	repaired(follower)
	harness.Until(t, "the leader has met the second damage", func() bool { return harness.SumOfMetric(leader.Is(), "sluice_scrub_damage_found_total{") > 1 })
	repaired(leader)
	for _, m := range []*harness.Member{leader, follower} {
		m.Stop()
		harness.ExpectExit(t, 0, "", "check", m.Data)
	}
	c.StartAll()
	harness.ScrubConsume(t, c.Seeds(), count, harness.FramedValue)
}
