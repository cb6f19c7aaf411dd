package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/sluicehq/sluice/e2e/totals"
)

const scrubTopic = "scrubbed"

func scrubValue(offset, size int) []byte { return valueOf(fmt.Sprintf("<value %d>", offset), size) }

func scrubRange(offset int) string { return fmt.Sprintf("/0, offsets %d to %[1]d: ", offset) }

// scrubProduce writes batches of one scrubValue each.
func scrubProduce(t *testing.T, seeds []string, count, size int) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(seeds...), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i := range count {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: scrubTopic, Value: scrubValue(i, size)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func scrubConsumer(t *testing.T, seeds []string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(seeds...), kgo.ConsumeTopics(scrubTopic))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// scrubConsume expects what scrubProduce wrote.
func scrubConsume(t *testing.T, seeds []string, count, size int) {
	t.Helper()
	client := scrubConsumer(t, seeds)
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), stillMax)
	defer cancel()
	for next := 0; next < count; {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatal(err)
		}
		for _, r := range fetches.Records() {
			if !bytes.Equal(r.Value, scrubValue(next, size)) {
				t.Fatalf("record %d is not what was produced", next)
			}
			next++
		}
	}
}

// scrubFind returns the segment below data that has the value at offset, and its place.
func scrubFind(data string, offset, size int) (path string, at int) {
	segments, _ := filepath.Glob(filepath.Join(data, "segments", "*", "*.seg"))
	for _, path := range segments {
		raw, _ := os.ReadFile(path) // files come and go
		if at := bytes.Index(raw, scrubValue(offset, size)); at >= 0 {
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
	if _, err := f.WriteAt([]byte{scrubValue(offset, n+1)[n] ^ 1<<(n%8)}, int64(at+n)); err != nil {
		t.Fatal(err)
	}
	totals.Add(totals.Corruptions, 1)
}

func scrubNeedsPlaintext(t *testing.T) {
	t.Helper()
	long(t)
	if os.Getenv(keyFileVariable) != "" {
		t.Skip("skipped: it searches the files for a value")
	}
}

func TestScrubReportsDamageOnOneNodeExactly(t *testing.T) {
	scrubNeedsPlaintext(t)
	t.Parallel()
	k := newKafkaNode(t, "--scrub-interval", "1s")
	t.Cleanup(k.kill)
	k.createTopic(scrubTopic, 1)
	scrubProduce(t, []string{k.addr}, 8, framedValue)
	scrubFlip(t, k.data(), 2, 1000)
	scrubFlip(t, k.data(), 6, 60_000)
	until(t, "the scrub has found both", func() bool { return sumOfMetric(k.run, "sluice_scrub_damaged_ranges{") == 2 })
	for offset := range 8 {
		if named := strings.Contains(k.messages(), scrubRange(offset)); named != (offset == 2 || offset == 6) {
			t.Errorf("offset %d is named: %v\n%s", offset, named, k.messages())
		}
	}
}

func TestScrubRepairsDamageThatNobodyReads(t *testing.T) {
	scrubNeedsPlaintext(t)
	t.Parallel()
	const count, hit = 8, 3
	c := newCluster(t, clusterSettings{args: []string{"--scrub-interval", "1s"}})
	c.create(scrubTopic, 1, 3)
	scrubProduce(t, c.seeds(), count, framedValue)
	has := func(m *member, offset int) bool {
		path, _ := scrubFind(m.data, offset, framedValue)
		return path != ""
	}
	repaired := func(m *member) {
		t.Helper()
		until(t, m.name()+" is repaired", func() bool {
			return sumOfMetric(m.is(), "sluice_scrub_damage_found_total{") > 0 && sumOfMetric(m.is(), "sluice_scrub_damaged_ranges{") == 0
		})
	}
	leader := c.leader(scrubTopic, 0)
	follower, other := c.others(leader)[0], c.others(leader)[1]
	until(t, "all replicas have the records", func() bool { return has(follower, count-1) && has(other, count-1) })
	scrubFlip(t, leader.data, hit, 5000)
	repaired(leader)

	// While a replica is away, each of the others has the only good copy of a batch.
	other.stop()
	scrubFlip(t, follower.data, hit, 5000)
	scrubFlip(t, leader.data, hit+1, 5000)
	repaired(follower)
	until(t, "the leader has met the second damage", func() bool { return sumOfMetric(leader.is(), "sluice_scrub_damage_found_total{") > 1 })
	repaired(leader)
	for _, m := range []*member{leader, follower} {
		m.stop()
		expectExit(t, 0, "", "check", m.data)
	}
	c.startAll()
	scrubConsume(t, c.seeds(), count, framedValue)
}
